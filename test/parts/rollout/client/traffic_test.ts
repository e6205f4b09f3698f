/** Rollouts in virtual time: which members go together, and when a rollout keeps a server. */

import assert from "node:assert/strict";
import { RolloutError } from "../../../../lib/parts/rollout/client/state.ts";
import {
  RolloutCoordinator,
  type RolloutTask,
} from "../../../../lib/parts/rollout/client/coordinator.ts";
import type { RolloutPlan } from "../../../../lib/parts/rollout/messages.ts";
import { FakeCluster } from "./fake_cluster.ts";

type Tags = Readonly<Record<string, string>>;

const WEB: Tags = { role: "web", port: "80" };
const DRAINED: Tags = { ...WEB, drain: "yes" };
const UNHEALTHY: Tags = { ...WEB, check: "critical:web" };
const DB: Tags = { role: "db" };

const PLAIN: RolloutPlan = {
  name: "deploy",
  payload: "",
  where: {},
  batch: "1",
  canary: "",
  maxFailed: 0,
  settleMs: 1_000,
  timeoutMs: 60_000,
};
const DRAINING: RolloutPlan = { ...PLAIN, drainMs: 20_000 };
const RESUME: RolloutTask = { kind: "resume", name: "deploy", retries: false };

/** The members n0, n1 and so on, with these tags. */
function clusterOf(...tags: readonly Tags[]): FakeCluster {
  const cluster = new FakeCluster(1, tags.length, 0);
  tags.forEach((each, i) => cluster.set(`n${i}`, { tags: each }));
  return cluster;
}

interface Outcome {
  /** Such as `n0 n1, n2`. */
  readonly waves: string;
  readonly error: string;
  readonly warnings: readonly string[];
  readonly steering: RolloutCoordinator;
}

/** @param onWave called when a wave begins */
async function roll(
  cluster: FakeCluster,
  task: RolloutPlan | RolloutTask,
  { isForced = false, onWave = (_count: number) => {} } = {},
): Promise<Outcome> {
  const waves: string[] = [];
  const warnings: string[] = [];
  const ignore = () => {};
  const steering = new RolloutCoordinator(cluster.connect(), {
    isForced,
    warn: (text) => warnings.push(text),
    screen: {
      begun: ignore,
      changed: ignore,
      settling: ignore,
      remark: ignore,
      revertBegun: ignore,
      waveBegun: (nodes) => onWave(waves.push(nodes.join(" "))),
    },
  });
  const work = steering.run(
    "kind" in task ? task : { kind: "new", plan: task },
  );
  await cluster.clock.run(work);
  const error = await work.then(() => "", (error) => {
    if (!(error instanceof RolloutError)) throw error;
    return error.message;
  });
  return { waves: waves.join(", "), error, warnings, steering };
}

const lastServer = (node: string) =>
  `Stopped, because ${node} is the last server of role web that gets traffic`;

interface Case {
  readonly tags: readonly Tags[];
  readonly plan: RolloutPlan;
  readonly waves: string;
  readonly error?: string;
  readonly warning?: RegExp;
}

const CASES: Readonly<Record<string, Case>> = {
  "members without traffic go first, and a wave gets smaller": {
    tags: [WEB, WEB, DRAINED, DRAINED],
    plan: { ...DRAINING, batch: "1/2" },
    waves: "n2 n3, n0, n1",
  },
  "it stops before the last server": {
    tags: [WEB, DRAINED],
    plan: DRAINING,
    waves: "n1",
    error: lastServer("n0"),
  },
  "the canary is not the last server either": {
    tags: [WEB, DRAINED],
    plan: { ...DRAINING, canary: "n0" },
    waves: "",
    error: lastServer("n0"),
  },
  "members with the weight 0 or without a port are no servers": {
    tags: [WEB, { ...WEB, weight: "0" }, { role: "web" }],
    plan: DRAINING,
    waves: "n1, n2",
    error: lastServer("n0"),
  },
  "a backup takes over, but not while it is drained itself": {
    tags: [WEB, { ...WEB, backup: "yes" }],
    plan: { ...DRAINING, batch: "2" },
    waves: "n1, n0",
  },
  "each role keeps a server": {
    tags: [DB, DB, WEB, WEB],
    plan: { ...DRAINING, batch: "1/1" },
    waves: "n0 n2, n1 n3",
  },
  "servers outside of the rollout count": {
    tags: [WEB, WEB, WEB],
    plan: { ...DRAINING, batch: "2", where: { name: "n[01]" } },
    waves: "n0 n1",
  },
  "the only member of a role causes a warning": {
    tags: [DB, WEB, WEB],
    plan: DRAINING,
    waves: "n0, n1, n2",
    warning: /^no server of role db gets traffic while n0 is drained$/,
  },
  "so does a rollout to one member": {
    tags: [WEB, DRAINED],
    plan: { ...DRAINING, where: { name: "n0" } },
    waves: "n0",
    warning: /while n0 is drained$/,
  },
  "without a drain, all go at once if the operator says so": {
    tags: [WEB, WEB],
    plan: { ...PLAIN, batch: "1/1" },
    waves: "n0 n1",
    warning: /^if the handler stops the service, /,
  },
  "without a drain, waves get smaller": {
    tags: [WEB, WEB, UNHEALTHY, UNHEALTHY],
    plan: { ...PLAIN, batch: "2" },
    waves: "n2 n3, n0, n1",
  },
  "without a drain, the last server causes a warning": {
    tags: [WEB, DRAINED],
    plan: PLAIN,
    waves: "n1, n0",
    warning: /the wave with n0 leaves no server of role web$/,
  },
  "a config keeps a server, too": {
    tags: [WEB, WEB, DB],
    plan: { ...PLAIN, name: "config:app", batch: "2" },
    waves: "n0 n2, n1",
    warning:
      /^if the file breaks the service, the wave with n2 leaves no server of role db$/,
  },
  "a member whose check stays critical is not ok": {
    tags: [WEB, UNHEALTHY],
    plan: DRAINING,
    waves: "n1",
    error: "Stopped, because 1 failed",
  },
};

for (const [name, expected] of Object.entries(CASES)) {
  Deno.test(`rollout: ${name}`, async () => {
    const { tags, plan, waves, error = "", warning = /^$/ } = expected;
    const outcome = await roll(clusterOf(...tags), plan);
    assert.deepEqual([outcome.waves, outcome.error], [waves, error]);
    assert.match(outcome.warnings.join("\n"), warning);
  });
}

Deno.test("a rollout counts the servers anew before each wave, and can be forced", async () => {
  const cluster = clusterOf(WEB, WEB, WEB);
  cluster.addBalancer("b1", 100);
  const plan = { ...DRAINING, where: { name: "n[01]" } };
  const stopped = await roll(cluster, plan, {
    onWave: async () => {
      cluster.set("n0", { tags: DRAINED });
      await cluster.clock.pause(22_000);
      cluster.set("n2", { status: "failed" });
    },
  });
  assert.deepEqual([stopped.waves, stopped.error], ["n0", lastServer("n1")]);
  assert.ok(stopped.steering.needsForce);
  assert.equal((await roll(cluster, RESUME)).error, lastServer("n1"));
  const forced = await roll(cluster, RESUME, { isForced: true });
  assert.deepEqual([forced.waves, forced.error], ["n1", ""]);
});

Deno.test("a server that a load balancer has down does not hide the last one", async () => {
  for (const plan of [PLAIN, DRAINING]) {
    const cluster = clusterOf(WEB, WEB);
    const balancer = cluster.addBalancer("b1", 100);
    const one = { ...plan, where: { name: "n1" } };
    assert.deepEqual((await roll(cluster, one)).warnings, []);
    balancer.down = ["n0"];
    const { error, warnings } = await roll(cluster, one);
    assert.equal(error, "");
    assert.match(warnings.join(), /no server of role web/);
  }
});

Deno.test("a member that is away for a moment gets the last turn", async () => {
  const cluster = clusterOf(WEB, WEB, WEB);
  const { waves, error } = await roll(cluster, DRAINING, {
    onWave: (count) =>
      cluster.set("n1", { status: count === 1 ? "failed" : "alive" }),
  });
  assert.deepEqual([waves, error], ["n0, n2, n1", ""]);
});

Deno.test("a wave gives its drain back if the other servers go before it begins", async () => {
  // While the load balancer is late, and while the member finishes its work.
  for (const afterMs of [0, 15_000]) {
    const cluster = clusterOf(WEB, WEB);
    cluster.addBalancer("b1", 5_000);
    const { error } = await roll(cluster, DRAINING, {
      onWave: async () => {
        await cluster.clock.pause(afterMs);
        cluster.set("n1", { status: "left" });
      },
    });
    assert.match(error, /no other server of role web .*, so n0 is needed$/);
    await cluster.clock.run(cluster.clock.pause(60_000));
    const { isDraining, runs } = cluster.members.get("n0") ?? {};
    assert.deepEqual([isDraining, runs], [false, 0]);
  }
});

Deno.test("a rollout names members and possible balancers that are away", async () => {
  const cluster = clusterOf(WEB, WEB, WEB, WEB, WEB);
  cluster.addBalancer("b1", 100);
  cluster.set("b1", { status: "failed" });
  cluster.set("n2", { status: "failed" });
  for (const name of ["n3", "n4"]) cluster.set(name, { status: "left" });
  cluster.retired.add("n4");
  const { error, steering } = await roll(cluster, DRAINING, {
    onWave: (count) =>
      count === 2 ? cluster.set("n3", { status: "alive" }) : undefined,
  });
  assert.equal(error, "");
  assert.deepEqual([...steering.missed], [["n2", "failed"], ["n3", "alive"]]);
  assert.deepEqual([...steering.unconfirmed], [["b1", "failed"]]);
  const retry = await roll(cluster, { ...RESUME, retries: true });
  assert.equal(retry.waves, "n3");
});

Deno.test("a rollout names members that its restarted agent has not met again", async () => {
  const cluster = clusterOf(WEB, WEB);
  cluster.withUnknownTags.push("n9");
  const { error, steering } = await roll(cluster, DRAINING);
  assert.equal(error, "");
  assert.deepEqual([...steering.missed], [["n9", "unknown"]]);
});

Deno.test("a rollout stops for a balancer whose agent goes away", async () => {
  const cluster = clusterOf(WEB, WEB);
  cluster.addBalancer("b1", 100);
  const { error } = await roll(cluster, DRAINING, {
    onWave: () => cluster.set("b1", { status: "failed" }),
  });
  assert.match(error, /because b1 has plug-ins, and its agent is down$/);
  assert.equal(cluster.members.get("n0")?.runs, 0);
});
