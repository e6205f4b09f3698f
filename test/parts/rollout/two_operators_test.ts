/** Two operators use rollouts at the same time: whole agents in virtual time. */

import assert from "node:assert/strict";
import { shellWords } from "../../../lib/kit/shell_words.ts";
import type { Outcome } from "../../tools/run.ts";
import { outcomeOf, testVirtual } from "../../tools/virtual/cluster.ts";
import type { VirtualProcess } from "../../tools/virtual/process.ts";
import { BALANCER, CHECKED, Fleet, OPERATOR, servers } from "./fleet.ts";
import { PUSHED } from "./releases.ts";

const WEB = "-where=role=web";
const OVERTAKEN = /^n\d: this rollout was overtaken by rollout \w+ of /m;

/** Starts a rollout of v2, and suspends it after its first wave until its lease has expired. */
async function suspendedRollout(
  { cluster }: Fleet,
  ...flags: string[]
): Promise<VirtualProcess> {
  const command = cluster.at("op")
    .spawn("rollout", "deploy", "v2", WEB, ...flags);
  await cluster.until("it settles", () => command.stdout.includes("next wave"));
  command.signal("SIGSTOP");
  await cluster.pause(16_000);
  return command;
}

function continued(command: VirtualProcess): Promise<Outcome> {
  command.signal("SIGCONT");
  return outcomeOf(command);
}

/** The arguments after `serf rollout` of the first command with `-resume` in a report. */
function advisedResume(
  { stdout }: Outcome,
  payload: string,
): readonly string[] {
  const [, , line = ""] = /(['`])serf rollout (-resume .*)\1/.exec(stdout) ??
    assert.fail(stdout);
  return shellWords(line.replace(/ PAYLOAD$/, ` ${payload}`)).words;
}

function releasesOf({ deployed }: Fleet): string {
  return [...deployed].map(([name, { release }]) => `${name} ${release}`)
    .sort().join(", ");
}

for (const [kind, settings] of Object.entries({ with: CHECKED, without: {} })) {
  for (const flags of [[], ["-drain"]]) {
    testVirtual(
      `a suspended rollout stops after a later one, ${kind} checks and with [${flags}]`,
      async (cluster) => {
        const members = { ...servers(3, settings), op: OPERATOR };
        const fleet = await Fleet.start(cluster, members);
        const first = await suspendedRollout(fleet, ...flags);
        assert.equal((await fleet.rollout("n0", "deploy", "v3", WEB)).code, 0);
        const { code, stdout } = await continued(first);
        assert.equal(releasesOf(fleet), "n0 v3, n1 v3, n2 v3");
        assert.equal(code, 1);
        assert.match(stdout, OVERTAKEN);
        // To resume or to go back would act on the later rollout.
        assert.match(stdout, /waiting\n'serf rollout -status' shows [^\n]+\n$/);
        assert.deepEqual(await fleet.drainsAt("op"), []);
      },
    );
  }
}

testVirtual(
  "a suspended rollout stops while a later one runs, which goes on",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { ...servers(3), op: OPERATOR });
    const first = await suspendedRollout(fleet);
    const second = cluster.at("n0").spawn("rollout", "deploy", "v3", WEB);
    await cluster.until("v3 has begun", () => fleet.log.includes("n0 v3"));
    assert.match((await continued(first)).stdout, OVERTAKEN);
    assert.equal((await outcomeOf(second)).code, 0);
    assert.deepEqual(fleet.log, ["n0 v2", "n0 v3", "n1 v3", "n2 v3"]);
  },
);

testVirtual(
  "a rollout that one of another name has overtaken can be resumed",
  async (cluster) => {
    cluster.install("tidy", () => 0);
    const op = { ...OPERATOR, event_handlers: ["query:tidy=tidy"] };
    const fleet = await Fleet.start(cluster, { ...servers(2), op });
    const first = await suspendedRollout(fleet);
    assert.equal((await fleet.rollout("n0", "tidy", "-where=name=op")).code, 0);
    assert.match((await continued(first)).stdout, OVERTAKEN);
    assert.equal(
      (await fleet.rollout("op", "-resume", "deploy", "v2")).code,
      0,
    );
    assert.deepEqual(fleet.log, ["n0 v2", "n1 v2"]);
  },
);

testVirtual(
  "a suspended rollout goes on after a refused one, and after -status",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { ...servers(2), op: OPERATOR });
    const first = await suspendedRollout(fleet);
    assert.equal((await fleet.rollout("n0", "misspelled", WEB)).code, 1);
    assert.equal((await fleet.rollout("n0", "-status")).code, 0);
    assert.equal((await continued(first)).code, 0);
    assert.equal(releasesOf(fleet), "n0 v2, n1 v2");
  },
);

testVirtual(
  "the refusal of a second rollout advises to wait, and names -abort only for a bad release",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { ...servers(2), op: OPERATOR });
    const first = cluster.at("op").spawn("rollout", "deploy", "v2", WEB);
    await cluster.until("v2 has begun", () => fleet.log.length > 0);
    const { stdout } = await fleet.rollout("n0", "deploy", "v3", WEB);
    assert.match(
      stdout,
      /The cluster is busy with rollout \w+ of deploy\. Wait until it has/,
    );
    assert.match(
      stdout,
      /To stop a bad release, run 'serf rollout -abort deploy'/,
    );
    assert.equal((await outcomeOf(first)).code, 0);
    assert.equal((await fleet.rollout("n0", "deploy", "v3", WEB)).code, 0);
  },
);

testVirtual(
  "the advised -resume refuses a later rollout of another role",
  async (cluster) => {
    const api = { tags: { role: "api" } };
    const fleet = await Fleet.start(cluster, { ...servers(2), api });
    fleet.broken.add("n0");
    const advice = advisedResume(
      await fleet.rollout("n0", "deploy", "v2", WEB),
      "v2",
    );
    await fleet.rollout("api", "deploy", "v2", "-where=role=api");
    fleet.broken.clear();
    const { code, stdout } = await fleet.rollout("n0", ...advice);
    assert.equal(code, 1);
    assert.match(stdout, /has -where role=api, not -where role=web\n/);
    assert.match(stdout, /repeat your first command/);
    assert.deepEqual(fleet.log, ["n0 v2", "api v2"]);
  },
);

testVirtual(
  "the advised -resume works with any conditions, and hides the payload",
  async (cluster) => {
    const tags = { role: "web", note: "it's $HOME", "-odd": "a=b" };
    const fleet = await Fleet.start(cluster, servers(2, { tags }));
    const selections = [
      [],
      ["name=n0|n1", "role!=db|cache"],
      ["name=n[0-9]+", "role=web|api", "status=alive"],
      ["role=web", "role=w.*"],
      ["role=(w)eb|(a|b)pi"],
      ["role=(w|x)(eb|y)"],
      ["role=[w|]eb|api"],
      ["role=*eb|api", "role!=(d)b|(c)ache"],
      ["tag.note=it's \\$HOME", "-odd=a=b"],
    ];
    for (const [index, conditions] of selections.entries()) {
      const flags = conditions.map((each) => `-where=${each}`);
      const release = `secret${index}`;
      fleet.broken.add("n0");
      const stopped = await fleet.rollout("n0", "deploy", release, ...flags);
      assert.doesNotMatch(stopped.stdout, /secret(?!\d runs)/);
      fleet.broken.clear();
      const resumed = await fleet.rollout(
        "n0",
        ...advisedResume(stopped, release),
      );
      assert.equal(resumed.code, 0, stopped.stdout + resumed.stdout);
      assert.equal(releasesOf(fleet), `n0 ${release}, n1 ${release}`);
    }
  },
);

/** Starts four drains a second on one member, and returns their exit codes. */
async function drainTogether(
  { cluster }: Fleet,
  count: number,
): Promise<Set<number>> {
  const commands: Promise<Outcome>[] = [];
  for (let i = 0; i < count; i++) {
    commands.push(cluster.at("n0").serf("drain", "-wait", `n${1 + i % 2}`));
    await cluster.pause(250);
  }
  return new Set((await Promise.all(commands)).map(({ code }) => code));
}

const BALANCED = {
  ...servers(4, { snapshot_path: "/tmp/snapshot" }),
  lb: { ...OPERATOR, ...BALANCER },
};

testVirtual("many drains at once all succeed", async (cluster) => {
  const fleet = await Fleet.start(cluster, BALANCED);
  assert.deepEqual(await drainTogether(fleet, 30), new Set([0]));
  assert.deepEqual(fleet.drained, ["n1", "n2"]);
});

testVirtual(
  "none of many drains at once overlooks a load balancer that is stuck",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, BALANCED);
    await cluster.pause(5_000);
    fleet.balanceMs = Infinity;
    assert.deepEqual(await drainTogether(fleet, 60), new Set([1]));
  },
);

testVirtual(
  "a -resume that waits for its turn stops if a later rollout has run meanwhile",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { ...servers(2), op: OPERATOR });
    const op = cluster.at("op");
    const killed = op.spawn("rollout", "deploy", "v2", WEB);
    await cluster.until(
      "it settles",
      () => killed.stdout.includes("next wave"),
    );
    killed.signal("SIGKILL");
    const resume = op.spawn("rollout", "-resume", "deploy", "v2");
    await cluster.pause(3_000);
    // The colleague is sure to get the lease first.
    resume.signal("SIGSTOP");
    await cluster.pause(12_000);
    const later = await fleet.rollout("n0", "deploy", "v3", WEB, "-batch=2");
    assert.equal(later.code, 0, later.stdout);
    const { code, stdout } = await continued(resume);
    assert.equal(releasesOf(fleet), "n0 v3, n1 v3");
    assert.equal(code, 1);
    assert.match(stdout, /^Rollout \w+ of deploy has begun while this command/);
  },
);

testVirtual(
  "an overtaken rollout gives back a drained member whose handler has not begun",
  async (cluster) => {
    const api = { tags: { role: "api" } };
    const fleet = await Fleet.start(cluster, {
      ...servers(2),
      api,
      op: OPERATOR,
    });
    const first = cluster.at("op").spawn(
      "rollout",
      "deploy",
      "v2",
      WEB,
      "-drain",
      "-drain-wait=1m",
    );
    await cluster.until(
      "n0 is released",
      () => cluster.at("n0").log.includes("deploys this member"),
    );
    first.signal("SIGSTOP");
    await cluster.pause(16_000);
    await fleet.rollout("api", "deploy", "v7", "-where=role=api");
    assert.match((await continued(first)).stdout, OVERTAKEN);
    await cluster.pause(60_000);
    assert.deepEqual(fleet.log, ["api v7"]);
    assert.deepEqual(await fleet.drainsAt("op"), []);
  },
);

testVirtual(
  "a staged push that is overtaken at one member reverts the others in waves",
  async (cluster) => {
    const reloads: number[] = [];
    cluster.install("restart", () => (reloads.push(cluster.nowMs), 0));
    const fleet = await Fleet.start(cluster, servers(4, PUSHED));
    const [n0, n3] = [cluster.at("n0"), cluster.at("n3")];
    const push = (content: string, ...flags: string[]): VirtualProcess => {
      n0.disk.writeText("/tmp/file", content, 0o644);
      return n0.spawn("config", "push", ...flags, "app", "/tmp/file");
    };
    await outcomeOf(push("old"));
    const staged = push("new", "-batch=1", "-settle=30s");
    await cluster.until("it has begun", () => staged.stdout.includes("n0 ok"));
    const heal = cluster.system.network.cut([n3.machine.ip]);
    await cluster.pause(25_000);
    const local = await fleet.rollout("n3", "deploy", "v1", "-where=name=n3");
    assert.equal(local.code, 0, local.stdout);
    heal();
    await cluster.until(
      "the third wave",
      () => staged.stdout.includes("n2 ok"),
    );
    reloads.length = 0;
    assert.match((await outcomeOf(staged)).stdout, OVERTAKEN);
    assert.equal(reloads.length, 3);
    const gaps = reloads.slice(1).map((ms, i) => ms - (reloads[i] ?? 0));
    assert.ok(gaps.every((ms) => ms >= 30_000), `${gaps}`);
  },
);
