/** People see how long a command still takes; programs never do. */

import assert from "node:assert/strict";
import { countDown, queryLimitMs } from "../../../cmd/cli/progress.ts";
import { timeLeftText } from "../../../cmd/cli/terminal.ts";
import { NO_KEY_REPORT } from "../../../lib/serf/query/key_manager.ts";
import { FakeRpcPort, serf } from "../../tools/command.ts";
import { FakeTarget, member } from "../../tools/fake_agent.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";
import { until } from "../../tools/until.ts";

/** An agent that answers nothing that takes time before the promise is fulfilled. */
function slowAgent(gate: Promise<void>): FakeTarget {
  const well = new FakeTarget();
  const slow = async <Result>(result: Result | Promise<Result>) => {
    await gate;
    return await result;
  };
  return new FakeTarget({
    memberList: [member("n1"), member("web1", { status: "failed" })],
    onJoin: () => slow(1),
    onLeave: () => slow(undefined),
    onChangeKeys: () => slow(NO_KEY_REPORT),
    onQuery: (_, listener) => slow(0).then(() => listener.onDone()),
    forceLeave: () => slow(undefined),
    changeTags: () => slow(undefined),
    reportSeeds: () => slow(well.seedsReport),
    doctor: () => slow(well.doctor(false)),
    why: () => slow(well.why("web1", false)),
  });
}

/** On a busy machine, the time may be over before it is shown. */
const WAIT = /^[A-Z].*, (about \d+ s left|still waiting)$/;

const SLOW_COMMANDS: readonly (readonly string[])[] = [
  ["doctor"],
  ["drain"],
  ["force-leave", "web1"],
  ["force-leave", "-match=web.*"],
  ["join", "10.0.0.1"],
  ["keys", "-list"],
  ["keys", "-rotate"],
  ["keys", "-status"],
  ["leave"],
  ["query", "load"],
  ["query", "-timeout=1m", "load"],
  ["reachability"],
  ["rollout", "-status", "deploy"],
  ["seeds"],
  ["tags", "-set", "a=b"],
  ["why", "web1"],
];

Deno.test("slow commands count down on a terminal, and nowhere else", async () => {
  const { promise: gate, resolve: answer } = Promise.withResolvers<void>();
  await using agent = new FakeRpcPort(slowAgent(gate));
  const start = (args: readonly string[], isTerminal: boolean) => {
    const terminal = new FakeTerminal();
    terminal.isTerminal = isTerminal;
    return { args, terminal, done: serf(args, { agent, terminal }) };
  };
  const watched = SLOW_COMMANDS.map((args) => start(args, true));
  const others = SLOW_COMMANDS.flatMap(([name = "", ...args]) => [
    start([name, ...args], false),
    start([name, "-format=json", ...args], true),
  ]);
  for (const { args, terminal } of watched) {
    await until(args.join(" "), () => terminal.isWaitShown);
    assert.match(terminal.waits[0] ?? "", WAIT);
  }
  answer();
  await Promise.all([...watched, ...others].map(({ done }) => done));
  for (const { args, terminal } of watched) {
    assert.equal(terminal.isWaitShown, false, args.join(" "));
  }
  for (const { args, terminal } of others) {
    assert.deepEqual(terminal.waits, [], args.join(" "));
  }
});

Deno.test("a command counts down while an agent does not answer at all", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const agent = { rpcAddress: `127.0.0.1:${listener.addr.port}` };
  const terminal = new FakeTerminal();
  terminal.isTerminal = true;
  const ended = serf(["members"], { agent, terminal });
  const conn = await listener.accept();
  await until("the countdown", () => terminal.isWaitShown);
  assert.match(terminal.waits[0] ?? "", /^Connecting to 127\.0\.0\.1:\d+, /);
  conn.close();
  assert.equal((await ended).code, 1);
  assert.equal(terminal.isWaitShown, false);
});

Deno.test("a step that lasts until tomorrow replaces the usual limit", async () => {
  const terminal = Object.assign(new FakeTerminal(), { isTerminal: true });
  const untilMs = (): number => Date.now() + 86_400_000;
  await countDown(
    terminal,
    { what: "Changing the key", limitMs: 33_000, untilMs },
    () => until("the countdown", () => terminal.isWaitShown),
  );
  assert.equal(terminal.waits[0], "Changing the key, about 24 h left");
});

Deno.test("timeLeftText() rounds to what people need", () => {
  assert.equal(timeLeftText(10), "about 1 s left");
  assert.equal(timeLeftText(98_200), "about 99 s left");
  assert.equal(timeLeftText(240_000), "about 4 min left");
  assert.equal(timeLeftText(-1), "still waiting");
});

Deno.test("queryLimitMs() is the time that an agent gives a query", async () => {
  const limitOf = (members: number, left: number) => {
    const serf = new Map([["members", `${members}`], ["left", `${left}`]]);
    return queryLimitMs({
      stats: () => Promise.resolve(new Map([["serf", serf]])),
    });
  };
  assert.equal(await limitOf(1, 0), 3_200);
  assert.equal(await limitOf(9, 0), 3_200);
  assert.equal(await limitOf(10, 0), 6_400);
  assert.equal(await limitOf(10, 1), 3_200);
  const refused = () => Promise.reject(new Error("Permission denied"));
  assert.equal(await queryLimitMs({ stats: refused }), 3_200);
});
