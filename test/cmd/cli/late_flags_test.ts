/** Flags after an argument, and flags whose values match too much. */

import assert from "node:assert/strict";
import { FakeRpcPort, NOBODY, serf } from "../../tools/command.ts";
import { FakeTarget, member } from "../../tools/fake_agent.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";

const ELSEWHERE = "-rpc-addr=127.0.0.1:1";

const REFUSED: readonly (readonly [flag: string, ...args: string[]])[] = [
  ["tag", "query", "restart", "-tag=role=web"],
  ["tag", "query", "restart", "--tag", "role=web"],
  ["tag", "query", "restart", "-tag role=web"],
  ["tag", "query", "restart", "\u2013tag=role=web"],
  ["node", "query", "-tag=role=web", "restart", "-node=web2"],
  ["results", "query", "restart", "-results"],
  ["tags", "query", "-results", "restart", "-tags=role=db"],
  ["dry-run", "query", "-results", "restart", "-dry-run"],
  ["rpc-addr", "query", "restart", ELSEWHERE],
  ["rpc-addr", "event", "deploy", ELSEWHERE],
  ["file", "event", "deploy", "-file=app.tar"],
  ["rpc-auth", "event", "deploy", "-rpc-auth=secret"],
  ["rpc-addr", "event", "deploy", "-rpc-addr", "127.0.0.1:1"],
];

Deno.test("a flag that chooses the targets is refused in the place of a payload", async () => {
  for (const [flag, ...args] of REFUSED) {
    const agent = new FakeTarget();
    const { code, stdout, stderr } = await serf(args, { agent });
    assert.equal(code, 1, args.join(" "));
    assert.ok(stderr.startsWith(`-${flag} comes too late`), stderr);
    assert.doesNotMatch(stdout + stderr, /secret/);
    assert.deepEqual(agent.calls, []);
  }
});

Deno.test("serf event refuses a flag that would select members, and points to a query", async () => {
  for (
    const flags of [
      ["-node=web2"],
      ["--tag=role=web"],
      ["-where role=web"],
      ["-nodes-from", "hosts"],
    ]
  ) {
    const agent = new FakeTarget();
    const { code, stderr } = await serf(["event", "job", ...flags], { agent });
    assert.match(stderr, /goes to all members.*\n.*serf query -results -/);
    assert.deepEqual([code, agent.calls], [1, []]);
  }
});

Deno.test("a payload may look like such a flag after --, and like any other flag", async () => {
  for (
    const [payload = "", ...args] of [
      [ELSEWHERE, "--", "deploy", ELSEWHERE],
      [ELSEWHERE, "deploy", "--", ELSEWHERE],
      ["-tag=v1", "deploy", "--", "-tag=v1"],
      ["--file=x", "--", "deploy", "--file=x"],
      ...["--", "-coalesce=false", "--force", "-rpc-addr is wrong here"]
        .map((payload) => [payload, "deploy", payload]),
    ]
  ) {
    const agent = new FakeTarget();
    const { code } = await serf(["event", ...args], { agent });
    assert.equal(code, 0, args.join(" "));
    assert.ok(agent.calls[0]?.includes(payload), agent.calls[0]);
  }
});

Deno.test("a payload that is nearly a flag of its command gets a warning", async () => {
  const agent = new FakeTarget();
  const { code, stderr } = await serf(["event", "go", "-coalesc=0"], { agent });
  assert.equal(code, 0);
  assert.match(stderr, /"-coalesc" is treated as an argument/);
});

Deno.test("the help of query lists -results", async () => {
  const { stdout, stderr } = await serf(["query", "-help"]);
  assert.match(stdout + stderr, /^ +-results +Show one result/m);
});

Deno.test("a late -rpc-addr that cannot be a payload chooses the agent, with a warning", async () => {
  for (
    const args of [
      ["join", "10.0.0.1"],
      ["leave", ""],
      ["drain", "-undo", "web1"],
      ["force-leave", "web1"],
      ["tags", "-set", "a=1", "b=2"],
      ["keys", "-list", "now"],
      ["reload", ""],
      ["members", "web1"],
      ["info", ""],
      ["rtt", "web1"],
      ["event", "deploy", "v1"],
      ["query", "-timeout=1ms", "deploy", "v1"],
    ]
  ) {
    const [early, late] = [new FakeTarget(), new FakeTarget()];
    const expected = await serf(args, { agent: early });
    await using port = new FakeRpcPort(late);
    const { code, stdout, stderr } = await serf(
      [...args, "-rpc-addr", port.rpcAddress],
      { agent: NOBODY },
    );
    assert.deepEqual([code, stdout], [expected.code, expected.stdout]);
    assert.deepEqual(late.calls, early.calls);
    assert.match(stderr, /^Warning: -rpc-addr follows an argument/);
  }
});

Deno.test("other late flags are obeyed, too", async () => {
  for (
    const [command = "", word = "", ...flags] of [
      ["join", "10.0.0.1", "-replay"],
      ["force-leave", "web1", "-prune"],
      ["force-leave", "web1", "-dry-run", "--older-than=1h"],
      ["tags", "", "-set", "a=1", "-delete=b"],
      ["members", "web1", "-format", "json"],
    ]
  ) {
    const [early, late] = [new FakeTarget(), new FakeTarget()];
    const expected = await serf([command, ...flags, word], { agent: early });
    const outcome = await serf([command, word, ...flags], { agent: late });
    assert.deepEqual([outcome.code, outcome.stdout], [0, expected.stdout]);
    assert.deepEqual(late.calls, early.calls);
  }
});

Deno.test("a late word is an argument after --, or if the command has no such flag", async () => {
  for (const words of [["--", "-replay"], ["-other"]]) {
    const agent = new FakeTarget();
    await serf(["join", "10.0.0.1", ...words], { agent });
    assert.ok(agent.calls[0]?.includes(words.at(-1) ?? ""), agent.calls[0]);
  }
});

Deno.test("an invalid late flag is an error, as an early one is", async () => {
  for (
    const flag of ["\u2013rpc-auth=secret", "-rpc-auth secret", "-rpc-auth"]
  ) {
    const agent = new FakeTarget();
    const outcome = await serf(["join", "10.0.0.1", flag], { agent });
    assert.equal(outcome.code, 1);
    assert.doesNotMatch(outcome.stdout + outcome.stderr, /secret/);
    assert.deepEqual(agent.calls, []);
  }
});

Deno.test("serf query says at a terminal when -tag matches a part of a value", async () => {
  const stderrOf = async (flags: readonly string[], isTerminal = true) => {
    const agent = new FakeTarget({
      memberList: [
        member("a", { tags: { role: "web", dc: "east" } }),
        member("b", { tags: { role: "webhook", dc: "west" } }),
        member("c", { tags: { role: "oldweb" }, status: "left" }),
      ],
    });
    const terminal = new FakeTerminal();
    terminal.isTerminal = isTerminal;
    const args = ["query", "-timeout=1ms", ...flags, "load"];
    const { stderr } = await serf(args, { agent, terminal });
    return stderr.replace(/No member has responded.*\n/, "");
  };
  assert.equal(
    await stderrOf(["-tag=role=web"]),
    "-tag role=web also matches webhook. For the whole value: -where 'role=web'\n",
  );
  assert.match(await stderrOf(["-tag=role=web|db"]), /-where 'role=web\|db'/);
  assert.match(await stderrOf(["-tag=role=web|a'b"]), /'role=web\|a'\\''b'/);
  assert.equal(await stderrOf(["-tag=role=web"], false), "");
  for (
    const flags of [
      ["-tag=role=^web"],
      ["-tag=role=web.*"],
      ["-tag=role=webhook"],
      ["-tag=role=web", "-tag=dc=east"],
      ["-tag=role=web", "-node=a"],
    ]
  ) assert.equal(await stderrOf(flags), "", flags.join(" "));
});
