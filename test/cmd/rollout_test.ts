/**
 * `serf rollout` with real agents and scripts. Its rules are in `test/parts/rollout/client/`.
 *
 * @realtime its rollouts wait for minutes in total
 */

import assert from "node:assert/strict";
import { checkEntries } from "../../lib/parts/plugins/entry.ts";
import { SerfProcess } from "../tools/process.ts";
import { PidFile } from "../agent/processes.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { rawEntry } from "../tools/plugins/harness.ts";
import { serf } from "../tools/command.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import type { Outcome } from "../tools/run.ts";
import { until } from "../tools/until.ts";

/** A cluster whose handlers write down who was deployed with what. */
class Fleet implements AsyncDisposable {
  readonly #ends = new AsyncDisposableStack();
  readonly folder: Folder = this.#ends.use(tempFolder({ log: "" }));
  readonly agents: TestAgent[] = [];

  static async start(...names: readonly string[]): Promise<Fleet> {
    const fleet = new Fleet();
    // A file named after the member makes its handler fail.
    const script = `cd ${fleet.folder.path}; read release; ` +
      'echo "$SERF_SELF_NAME $release" >> log; echo "$release runs"; ' +
      'test ! -e "$SERF_SELF_NAME"';
    for (const name of names) {
      const agent = fleet.#ends.use(
        await TestAgent.start(name, {
          tags: new Map([["role", "web"]]),
          eventHandlers: [`query:deploy=${script}`],
        }),
      );
      const [first = agent] = fleet.agents;
      await agent.agent.join([first.gossipAddress], false);
      fleet.agents.push(agent);
    }
    await until(
      "all know all",
      () =>
        fleet.agents.every(({ agent }) => agent.aliveCount === names.length),
    );
    return fleet;
  }

  /** `NAME RELEASE` for each run of a handler, in order. */
  get log(): string[] {
    return this.folder.read("log").split("\n").slice(0, -1);
  }

  /** Runs `serf rollout` at one of the agents. */
  rollout(at: number, ...args: string[]): Promise<Outcome> {
    const agent = this.agents[at] as TestAgent;
    return serf(["rollout", "-settle=0s", ...args], { agent });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ends.disposeAsync();
  }
}

/** What a rollout printed last as JSON: its error, and the state of each member. */
function reportOf(stdout: string): [string | null, Record<string, string>] {
  const { error, members } = JSON.parse(stdout) as {
    error: string | null;
    members: { name: string; state: string }[];
  };
  return [
    error,
    Object.fromEntries(members.map(({ name, state }) => [name, state])),
  ];
}

Deno.test("serf rollout goes in waves, stops, and is resumed elsewhere", async () => {
  await using fleet = await Fleet.start("n1", "n2", "n3", "n4");
  fleet.folder.write("n1", "");
  const options = ["-where", "role=web", "-batch=1", "-canary=n4"];
  const first = await fleet.rollout(0, "deploy", "v42", ...options);
  assert.equal(
    first.stdout.replace(/[\da-f]{8}/, "ID").replaceAll(/[\d.]+(ms|s):/g, "T:"),
    "Rollout ID of deploy at 4 members\n" +
      "Wave 1: n4\n" +
      "  n4 ok after T: v42 runs\n" +
      "Wave 2: n1\n" +
      "  n1 failed after T: exit status 1: v42 runs\n" +
      "Output of n1:\n    v42 runs\n" +
      "Stopped, because 1 failed: 1 failed, 2 waiting, 1 ok\n" +
      "'serf rollout -resume -retry deploy' also runs it again where it has failed\n",
  );
  assert.equal(first.code, 1);
  const status = await fleet.rollout(1, "-status", "-format=json");
  assert.deepEqual(reportOf(status.stdout), [null, {
    n1: "failed",
    n2: "waiting",
    n3: "waiting",
    n4: "ok",
  }]);

  const second = await fleet.rollout(2, "-resume", "deploy", "-format=json");
  assert.equal(second.code, 1);
  assert.deepEqual(reportOf(second.stdout), ["Stopped, because 1 failed", {
    n1: "failed",
    n2: "waiting",
    n3: "waiting",
    n4: "ok",
  }]);
  const { results, sent } = JSON.parse(second.stdout);
  assert.equal(sent, false);
  assert.deepEqual(
    results.map((
      { node, state, output, stderr, error }: Record<string, string>,
    ) => [node, state, output, stderr, error]),
    [
      ["n1", "failed", "v42 runs\n", "", "exit status 1: v42 runs"],
      ["n2", "not-started", "", "", "its turn has not come"],
      ["n3", "not-started", "", "", "its turn has not come"],
      ["n4", "ok", "v42 runs", "", ""],
    ],
  );
  Deno.removeSync(fleet.folder.at("n1"));
  const retry = (...args: string[]) =>
    fleet.rollout(1, "-resume", "-retry", "deploy", ...args);
  for (const other of [["v43"], ["v42", "-where=name=n2"]]) {
    const { code, stdout } = await retry(...other, "-format=json");
    const { error, sent } = JSON.parse(stdout);
    assert.deepEqual([code, sent], [1, false]);
    assert.match(error, /^The last rollout of deploy, \w+, has .*, not /);
  }
  // The deployed canary no longer matches, as when a handler changes a tag.
  await serf(["tags", "-set=role=done"], {
    agent: fleet.agents[3] as TestAgent,
  });
  await until(
    "all know the tag",
    () =>
      fleet.agents.every(({ agent }) =>
        agent.members().some(({ tags }) => tags.get("role") === "done")
      ),
  );
  const third = await retry("v42", ...options);
  assert.equal(third.code, 0, third.stdout);
  assert.match(
    third.stdout,
    /^Rollout .* 1 ok \(payload "v42", begun \w+ ago\)\n/,
  );
  const text = (await fleet.rollout(3, "-status", "deploy")).stdout;
  assert.match(
    text,
    /^Rollout [\da-f]{8} of deploy: 4 ok \(payload "v42", begun \w+ ago\)\nn1 {2}ok {2}v42 runs\n/,
  );
  assert.deepEqual(fleet.log, [
    "n4 v42",
    "n1 v42",
    "n1 v42",
    "n2 v42",
    "n3 v42",
  ]);
});

Deno.test("a member with a long plan and a long output still answers", async () => {
  await using fleet = await Fleet.start("n1");
  const { code } = await fleet.rollout(0, "deploy", "ü".repeat(300));
  assert.equal(code, 0);
  const { stdout } = await fleet.rollout(0, "-status");
  assert.match(stdout, /^Rollout [\da-f]{8} of deploy: 1 ok .*\nn1 {2}ok/);
});

Deno.test("serf rollout -drain deploys a member when a slow load balancer has its drain", async () => {
  await using fleet = await Fleet.start("n1", "n2");
  const [, balancer] = fleet.agents as [TestAgent, TestAgent];
  const got = fleet.folder.at("got");
  for (const agent of fleet.agents) {
    await agent.reload({
      allowDrain: true,
      eventHandlers: [`query:deploy=cp ${got} ${got}.$SERF_SELF_NAME`],
    });
  }
  const script = `read -r members; sleep 1; echo "$members" > ${got}`;
  const entry = { use: "exec", command: ["/bin/sh", "-c", script] };
  await balancer.agent.services.plugins.replace(
    await checkEntries([rawEntry(entry)]),
  );
  const flags = ["-drain", "-drain-wait=0s"];
  const { code, stdout } = await fleet.rollout(0, "deploy", ...flags);
  assert.equal(code, 0, stdout);
  for (const deployed of ["n1", "n2"]) {
    const { members } = JSON.parse(fleet.folder.read(`got.${deployed}`)) as {
      members: { name: string; service: { drain: boolean } }[];
    };
    const drained = members.filter(({ service }) => service.drain);
    assert.deepEqual(drained.map(({ name }) => name), [deployed]);
  }
});

Deno.test("serf rollout -drain keeps an operator's drain, a server, and a failed member drained", async () => {
  await using fleet = await Fleet.start("n1", "n2");
  const [n1, n2] = fleet.agents as [TestAgent, TestAgent];
  const { path } = fleet.folder;
  // Each member has its own file, or the deploy of n2 would already fail the check of n1.
  const script = `cd ${path}; test ! -e n1 || { echo seen > log; exit 2; }`;
  const check = new Map<string, string | string[]>([["name", "web"], [
    "exec",
    ["sh", "-c", script],
  ]]);
  for (const agent of fleet.agents) {
    await agent.reload({
      allowDrain: true,
      eventHandlers: [`query:deploy=cd ${path}; eval "$(cat)"`],
      checks: agent === n1 ? [check] : [],
    });
  }
  const drainOf = ({ agent }: TestAgent) =>
    agent.node.engine.localMember().tags.get("drain.reason");
  await serf(["drain", "-reason=disk"], { agent: n2 });
  await until(
    "n1 knows it",
    () => n1.agent.members().some(({ tags }) => tags.has("drain")),
  );
  const flags = ["-drain", "-drain-wait=0s", "-force"];

  // The handler succeeds, and the release is broken until the test repairs it.
  const work = fleet.rollout(0, "deploy", "touch $SERF_SELF_NAME", ...flags);
  await until("the check has run", () => fleet.log.includes("seen"));
  assert.equal(drainOf(n1), "rollout deploy");
  await fleet.rollout(1, "-abort", "deploy");
  const { code, stdout, stderr } = await work;
  assert.equal(code, 1);
  assert.match(stdout, /Wave 1: n2\n {2}n2 ok .*\n {2}n2 stays drained\n/);
  assert.doesNotMatch(stdout, /-resume/);
  assert.match(stderr, /no server of role web gets traffic while n1 is drai/);
  assert.deepEqual([n1, n2].map(drainOf), [
    "rollout deploy did not succeed",
    "disk",
  ]);

  // Going back needs no drain to end that of the failed deploy.
  assert.equal((await fleet.rollout(0, "deploy", "rm -f n1")).code, 0);
  assert.deepEqual([n1, n2].map(drainOf), [undefined, "disk"]);
});

Deno.test("serf rollout may stop the service only if all selected members are drained", async () => {
  await using fleet = await Fleet.start("n1", "n2");
  const [n1] = fleet.agents as [TestAgent];
  const { path } = fleet.folder;
  const exec = `test ! -e ${path}/stopped || exit 2`;
  await n1.reload({
    eventHandlers: [`query:deploy=cd ${path}; eval "$(cat)"`],
    checks: [new Map([["name", "web"], ["exec", exec]])],
  });
  await serf(["drain"], { agent: n1 });
  const only = "-where=name=n1";
  const stop = await fleet.rollout(0, "deploy", "touch stopped", only);
  assert.equal(stop.code, 0, stop.stdout);
  assert.match(stop.stderr, /all selected members are drained/);
  await fleet.rollout(0, "deploy", "rm stopped", only, "-canary=n1");
  await until(
    "web passes",
    () => n1.agent.services.checks?.failing().length === 0,
  );

  // n1 goes first, and the release must not get past it.
  const { code, stdout } = await fleet.rollout(0, "deploy", "touch stopped");
  assert.equal(code, 1);
  assert.match(stdout, /n1 failed after \S+: its check web fails/);
  assert.deepEqual(fleet.log, []);
});

Deno.test("serf rollout warns if a member is drained during its deploy", async () => {
  await using fleet = await Fleet.start("n1");
  const [agent] = fleet.agents as [TestAgent];
  await agent.reload({
    eventHandlers: [
      `query:deploy=cd ${fleet.folder.path}; echo begun > log; ` +
      "until [ -e drained ]; do sleep 0.05; done",
    ],
    checks: [new Map([["name", "web"], ["exec", "true"]])],
  });
  const work = fleet.rollout(0, "deploy");
  await until("the handler", () => fleet.log.includes("begun"));
  await serf(["drain"], { agent });
  fleet.folder.write("drained", "");
  const { code, stderr } = await work;
  assert.equal(code, 0);
  assert.match(stderr, /n1 was drained during its deploy, so its checks are/);
});

Deno.test("serf rollout keeps a server in the list of a plug-in, and names who is away", async () => {
  await using fleet = await Fleet.start("n1", "n2", "n3", "n4");
  const [n1, n2, , n4] = fleet.agents as [
    TestAgent,
    TestAgent,
    TestAgent,
    TestAgent,
  ];
  for (const agent of fleet.agents) {
    await agent.reload({
      allowDrain: true,
      eventHandlers: ["query:deploy=true"],
    });
  }
  for (const agent of [n1, n2]) await serf(["tags", "-set=dc=east"], { agent });
  const file = fleet.folder.at("servers");
  const entry = { use: "servers-file", file, where: { "tag.dc": "east" } };
  await n1.agent.services.plugins.replace(
    await checkEntries([rawEntry(entry)]),
  );
  await n4.agent.leaveCluster();
  await until(
    "n1 knows all that",
    () =>
      n1.agent.members().filter(({ status, tags }) =>
        status === "left" || tags.has("dc")
      ).length === 3,
  );
  const flags = ["-drain", "-drain-wait=0s", "-batch=2"];
  const { code, stdout } = await fleet.rollout(0, "deploy", ...flags);
  assert.equal(code, 0, stdout);
  assert.match(stdout, /Wave 1: n1, n3\n[^]*Wave 2: n2\n/);
  assert.match(stdout, /\nDone, but not at n4: 3 ok\n.*: n4 \(left\)\n/);
  // An operator has given it up.
  const status = () => fleet.rollout(0, "-status");
  assert.match((await status()).stdout, /\nAway: n4 \(left\)\n$/);
  await serf(["force-leave", "n4"], { agent: n1 });
  assert.doesNotMatch((await status()).stdout, /n4/);

  // A member that is named counts, also in a resume, however long it has been away.
  const named = ["deploy", "-where=name=n1|n4"];
  for (const args of [named, ["-resume", "-retry", "deploy"]]) {
    const { code, stdout } = await fleet.rollout(0, ...args, "-format=json");
    const { error, results } = JSON.parse(stdout);
    assert.deepEqual([code, error], [1, "Not done at n4, which -where names"]);
    assert.deepEqual(results.map(({ state }: { state: string }) => state), [
      "ok",
      "no-answer",
    ]);
  }
  assert.equal(
    (await fleet.rollout(0, ...named, "-where=status=alive")).code,
    0,
  );

  await serf(["tags", "-set=status=canary"], { agent: n1 });
  const tagged = await fleet.rollout(0, "deploy", "-where=status=canary");
  assert.match(tagged.stdout, /\nWave 1: n1\n.*\nDone: 1 ok\n$/);
  // Earlier releases had no `!=`, so it always means the status.
  const negated = await fleet.rollout(0, "deploy", "-where=status!=alive");
  assert.match(negated.stdout, /^No live member matches\n/);
});

Deno.test("serf rollout begins only if all members can take part", async () => {
  await using fleet = await Fleet.start("n1", "n2");
  const cases: [string[], RegExp][] = [
    [
      ["other"],
      /^Not all members can take part:\nn\d: it has no handler for query:other\n/,
    ],
    [
      ["deploy", "-drain"],
      /\nn2: its agent does not allow a drain; see allow_drain\n/,
    ],
    [["deploy", "-where", "role=db"], /^No live member matches\n/],
    [
      ["deploy", "-canary=n9"],
      /^The canary n9 is not among the selected members\n/,
    ],
    [["deploy", "-canary="], /^Error: -canary has no value/],
    [["deploy", "-where", "dc="], /^Error: -where dc= has no value/],
    [["deploy", "-where", "status=new"], /^Error: There is no status 'new'/],
    [["deploy", "-batch=1/0"], /^Error: '1\/0' is neither a number/],
    [["deploy", "-batch=3/2"], /^Error: '3\/2' is neither a number/],
    [["deploy", "-max-failed=-1"], /^Error: -max-failed cannot be negative/],
    [["-resume", "deploy"], /^No member remembers a rollout of deploy\n/],
    [["-status"], /^No member remembers a rollout\n/],
    [["deploy", "-retry"], /^-retry is for -resume/],
    [[], /^The name of a query must be specified/],
    [
      ["deploy", "x".repeat(1_000)],
      /exceeds limit of 1024 bytes\. Send a version/,
    ],
  ];
  for (const [args, complaint] of cases) {
    const { code, stdout } = await fleet.rollout(0, ...args);
    assert.equal(code, 1, args.join(" "));
    assert.match(stdout, complaint);
  }
  assert.deepEqual(fleet.log, []);
});

Deno.test("serf rollout -abort kills handlers that hang", async () => {
  await using file = new PidFile();
  await using fleet = await Fleet.start("n1", "n2");
  const [first] = fleet.agents as [TestAgent];
  const script = `for i in 1 2; do sleep 1000 & echo $! >> ${file.path}; done`;
  await first.reload({ eventHandlers: [`query:deploy=${script}; wait`] });
  const stopped = await fleet.rollout(1, "deploy", "v43", "-timeout=0s");
  assert.equal(stopped.code, 1);
  assert.match(
    stopped.stdout,
    /\nStopped, because 1 failed: 1 unknown, 1 waiting\nHandlers are still running on n1: 'serf rollout -resume deploy' waits for them again,\n'serf rollout -abort deploy' kills them\n$/,
  );
  await file.has(2);
  const aborted = await fleet.rollout(1, "-abort", "deploy");
  const reason = "aborted, its process group was killed";
  assert.equal(
    aborted.stdout,
    `Aborted deploy: 1 failed\nn1  failed  ${reason}\n`,
  );
  await file.allEnded();
  const lines = first.lines.join("\n");
  assert.match(
    lines,
    new RegExp(`\\[ERR\\] agent: Rollout \\w+ of deploy failed.*: ${reason}`),
  );
  assert.doesNotMatch(lines, /\[INFO\] agent: Received event: query/);
  assert.equal(
    (await fleet.rollout(1, "-abort", "deploy")).stdout,
    "No rollout of deploy is under way\n",
  );
});

Deno.test("a drained canary whose release fails late stops the rollout, and remembers that", async () => {
  await using fleet = await Fleet.start("n1", "n2");
  const [n1] = fleet.agents as [TestAgent];
  // After the deploy of the release `late`, the check passes only once.
  const script =
    `cd ${fleet.folder.path}; tail -n 1 log | grep -q late || exit 0; ` +
    "mkdir passed 2> /dev/null || exit 2";
  await n1.reload({
    eventHandlers: [`query:deploy=cat >> ${fleet.folder.at("log")}`],
    checks: [new Map([["name", "web"], ["exec", script], ["interval", "1h"]])],
  });
  await serf(["check", "run", "web"], { agent: n1 });
  await serf(["drain"], { agent: n1 });
  const { code, stdout } = await fleet.rollout(
    1,
    "deploy",
    "late",
    "-canary=n1",
  );
  assert.equal(code, 1, stdout);
  assert.match(stdout, /n1 ok after [^]*\nStopped, because the canary failed/);
  assert.match(
    (await fleet.rollout(1, "-status")).stdout,
    /\nn1 +failed +was healthy at first, but its check web fails/,
  );
  assert.deepEqual(fleet.log, ["late"]);
});

Deno.test("a rollout onto a broken site succeeds only with a fix that works", async () => {
  await using fleet = await Fleet.start("n1", "n2");
  const { path } = fleet.folder;
  for (const { agent } of fleet.agents) fleet.folder.write(agent.name, "");
  for (const agent of fleet.agents) {
    const script = `grep -q good ${path}/${agent.agent.name} || exit 2`;
    await agent.reload({
      eventHandlers: [`query:deploy=cat > ${path}/$SERF_SELF_NAME`],
      checks: [new Map([["name", "web"], ["exec", script]])],
    });
    await serf(["check", "run", "web"], { agent });
  }
  const bad = await fleet.rollout(0, "deploy", "bad", "-batch=2");
  assert.equal(bad.code, 1);
  assert.match(
    bad.stdout,
    /\nNo deployed member passes all its checks: 2 unknown\n.*repeats the checks/,
  );
  assert.match((await fleet.rollout(1, "-status")).stdout, /: 2 unknown /);
  const good = await fleet.rollout(0, "deploy", "good", "-batch=2");
  assert.equal(good.code, 0, good.stdout);
  assert.doesNotMatch(good.stderr, /may be down/);
});

Deno.test("serf rollout reports after SIGTERM, and makes way for the next rollout", async () => {
  await using fleet = await Fleet.start("n1", "n2");
  await using command = new SerfProcess([
    ...["rollout", `-rpc-addr=${fleet.agents[0]?.rpcAddress}`],
    ...["deploy", "v1", "-settle=1h"],
  ]);
  await until("the first wave", () => command.stdout.includes("next wave in"));
  command.signal("SIGTERM");
  await until("the end of the command", () => command.isOver);
  assert.equal(command.status?.code, 1);
  assert.match(command.stdout, /\nInterrupted.*: 1 ok, 1 waiting\n/);
  assert.equal((await fleet.rollout(1, "deploy", "v2")).code, 0);
});
