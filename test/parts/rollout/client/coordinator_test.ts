/**
 * Rollouts in virtual time, with lost messages, members that restart, and commands that
 * are killed and resumed. Whatever happens, no member is deployed twice.
 */

import assert from "node:assert/strict";
import { abortRollouts } from "../../../../lib/parts/rollout/client/stored_state.ts";
import { RolloutError } from "../../../../lib/parts/rollout/client/state.ts";
import { RolloutCoordinator } from "../../../../lib/parts/rollout/client/coordinator.ts";
import type { RolloutPlan } from "../../../../lib/parts/rollout/messages.ts";
import { FakeCluster, IDLE } from "./fake_cluster.ts";

const PLAN: RolloutPlan = {
  name: "deploy",
  payload: "v42",
  where: {},
  batch: "1/3",
  canary: "",
  maxFailed: 100,
  settleMs: 1_000,
  timeoutMs: 60_000,
};

const DRAINING: RolloutPlan = { ...PLAN, drainMs: 1_000 };

const begin = (plan: RolloutPlan) => ({ kind: "new", plan }) as const;
const RESUME = { kind: "resume", name: "deploy", retries: false } as const;
const RETRY = { ...RESUME, retries: true };

/**
 * Runs a command to its end.
 *
 * @returns why it has stopped, if it has
 */
async function finish(
  cluster: FakeCluster,
  task: Parameters<RolloutCoordinator["run"]>[0],
): Promise<{ steering: RolloutCoordinator; error: string }> {
  const steering = new RolloutCoordinator(cluster.connect());
  const work = steering.run(task);
  await cluster.clock.run(work);
  try {
    await work;
    return { steering, error: "" };
  } catch (error) {
    if (!(error instanceof RolloutError)) throw error;
    return { steering, error: error.message };
  }
}

/** How often each handler has run, in the order of the names. */
function runsOf(cluster: FakeCluster): number[] {
  return [...cluster.members.values()].map(({ runs }) => runs);
}

Deno.test("a rollout deploys everybody once, a third at a time", async () => {
  const cluster = new FakeCluster(1, 28, 2);
  const { error, steering } = await finish(cluster, begin(PLAN));
  assert.equal(error, "");
  assert.ok(
    [...steering.rollout?.members.values() ?? []].every(({ state }) =>
      state === "ok"
    ),
  );
  assert.ok(runsOf(cluster).every((runs) => runs === 1));
  assert.ok(cluster.busyMax <= 10, `${cluster.busyMax}`);
});

Deno.test("a rollout stops when too many have failed", async () => {
  const cluster = new FakeCluster(1, 10, 0);
  cluster.broken.add("n1").add("n4").add("n7");
  const plan = { ...PLAN, batch: "1", maxFailed: 1 };
  const { error } = await finish(cluster, begin(plan));
  assert.equal(error, "Stopped, because 2 failed");
  assert.deepEqual(runsOf(cluster), [1, 1, 1, 1, 1, 0, 0, 0, 0, 0]);
  cluster.broken.clear();
  const resumed = await finish(cluster, RETRY);
  assert.equal(resumed.error, "");
  assert.deepEqual(runsOf(cluster), [1, 2, 1, 1, 2, 1, 1, 1, 1, 1]);
});

Deno.test("a canary that fails stops the rollout in any case", async () => {
  const cluster = new FakeCluster(1, 5, 0);
  cluster.broken.add("n3");
  const plan = { ...PLAN, canary: "n3" };
  const { error } = await finish(cluster, begin(plan));
  assert.equal(error, "Stopped, because the canary failed");
  assert.equal([...cluster.members.values()].filter((m) => m.runs).length, 1);
});

Deno.test("a resumed rollout stops for what has failed before", async () => {
  const cluster = new FakeCluster(1, 5, 0);
  cluster.broken.add("n1").add("n3");
  const plan = { ...PLAN, batch: "1", canary: "n3", maxFailed: 1 };
  await finish(cluster, begin(plan));
  for (let round = 0; round < 2; round++) {
    const { error } = await finish(cluster, RESUME);
    assert.equal(error, "Stopped, because the canary failed");
    assert.deepEqual(runsOf(cluster), [0, 0, 0, 1, 0]);
  }
  cluster.broken.delete("n3");
  const { error, steering } = await finish(cluster, RETRY);
  assert.equal(error, "1 failed", "as many may fail as at first");
  assert.deepEqual(runsOf(cluster), [1, 1, 1, 2, 1]);
  assert.equal((await finish(cluster, RESUME)).error, "1 failed");
  assert.equal(steering.rollout?.members.get("n1")?.state, "failed");
  assert.deepEqual(runsOf(cluster), [1, 1, 1, 2, 1]);
});

Deno.test("a resumed rollout waits for handlers that still run", async () => {
  const cluster = new FakeCluster(1, 4, 0);
  cluster.hung.add("n0");
  const plan = { ...PLAN, batch: "1", maxFailed: 0 };
  for (const canary of ["", "n0"]) {
    const reason = canary === "" ? "1" : "the canary";
    const begun = begin({ ...plan, canary });
    for (const task of [begun, RESUME, RESUME]) {
      const { error } = await finish(cluster, task);
      assert.equal(error, `Stopped, because ${reason} failed`);
    }
    cluster.restart("n0");
  }
  assert.deepEqual(runsOf(cluster), [2, 0, 0, 0]);
});

Deno.test("a failure that no command has seen stops a resumed rollout", async () => {
  for (const foreign of [0, 2]) {
    const cluster = new FakeCluster(1, 4, foreign);
    cluster.broken.add("n0").add("g0");
    const connection = cluster.connect();
    const plan = { ...PLAN, batch: "1", maxFailed: 0 };
    new RolloutCoordinator(connection).run(begin(plan));
    const runs = () => runsOf(cluster).filter((count) => count > 0).length;
    while (runs() === 0) await cluster.clock.run(cluster.clock.pause(100));
    connection.kill();
    await cluster.clock.run(cluster.clock.pause(100_000));
    const { error } = await finish(cluster, RESUME);
    assert.equal(error, "Stopped, because 1 failed");
    assert.equal(runs(), 1);
  }
});

Deno.test("a name with a line break adds no line to a list", async () => {
  const cluster = new FakeCluster(1, 1, 0);
  cluster.members.set("g\nn0: forged", { ...IDLE });
  const { error } = await finish(cluster, begin(DRAINING));
  assert.equal(
    error,
    "Not all members can take part:\n" +
      "g\\nn0: forged: it runs HashiCorp's agent, which a rollout cannot drain",
  );
});

Deno.test("a member that is gone counts as failed until a retry", async () => {
  const cluster = new FakeCluster(1, 5, 0);
  cluster.broken.add("n0");
  const plan = { ...PLAN, batch: "1", maxFailed: 0 };
  await finish(cluster, begin(plan));
  cluster.members.delete("n0");
  const { error, steering } = await finish(cluster, RESUME);
  assert.equal(error, "Stopped, because 1 failed");
  assert.equal(steering.rollout?.gone, 1);
  assert.equal((await finish(cluster, RETRY)).error, "");
  assert.equal((await finish(cluster, RESUME)).error, "");
  assert.deepEqual(runsOf(cluster), [1, 1, 1, 1]);
});

Deno.test("a resumed rollout keeps the pause after the last wave", async () => {
  const cluster = new FakeCluster(1, 2, 0);
  const connection = cluster.connect();
  const plan = { ...PLAN, batch: "1", settleMs: 500_000 };
  const work = new RolloutCoordinator(connection)
    .run(begin(plan));
  await cluster.clock.run(work, 100_000);
  assert.deepEqual(runsOf(cluster), [1, 0]);
  connection.kill();
  const { nowMs } = cluster.clock;
  assert.equal((await finish(cluster, RESUME)).error, "");
  assert.ok(cluster.clock.nowMs - nowMs > 500_000);
});

/** A cluster whose members have health checks, and whose release works for so long. */
function checkedCluster(size: number, worksMs: number): FakeCluster {
  const cluster = new FakeCluster(1, size, 0);
  for (const name of cluster.members.keys()) cluster.worksMs.set(name, worksMs);
  return cluster;
}

const STRICT: RolloutPlan = {
  ...PLAN,
  batch: "1",
  maxFailed: 0,
  settleMs: 10_000,
};

Deno.test("a release that fails within the settle time reaches only the first wave", async () => {
  for (const plan of [STRICT, { ...STRICT, drainMs: 1_000 }]) {
    for (const size of [1, 3]) {
      const cluster = checkedCluster(size, 8_000);
      for (const task of [begin(plan), RESUME]) {
        const { error } = await finish(cluster, task);
        assert.equal(error, "Stopped, because 1 failed");
        assert.deepEqual(runsOf(cluster), [1, 0, 0].slice(0, size));
      }
      // The member has recorded its failure, so a retry deploys it again.
      cluster.worksMs.clear();
      assert.equal((await finish(cluster, RETRY)).error, "");
      assert.deepEqual(runsOf(cluster), [2, 1, 1].slice(0, size));
    }
  }
});

Deno.test("a release that fails slowly is found at the oldest live server", async () => {
  const cluster = checkedCluster(9, 40_000);
  // The first was unhealthy before, and the second is terminated after its wave.
  cluster.set("n0", { tags: { check: "critical:disk" } });
  cluster.clock.pause(35_000).then(() => cluster.set("n1", { status: "left" }));
  const { error, steering } = await finish(cluster, begin(STRICT));
  assert.equal(error, "Stopped, because 1 failed");
  assert.deepEqual(steering.rollout?.members.get("n2")?.state, "failed");
  assert.equal(runsOf(cluster).at(-1), 0);
});

Deno.test("each wave adds only one member to those that repeat their checks", async () => {
  const cluster = checkedCluster(30, Infinity);
  cluster.loss = 0.05;
  assert.equal((await finish(cluster, begin(STRICT))).error, "");
  assert.equal(cluster.rechecked.length, 2 * 30 - 1);
  // A resume has all of them do it once.
  cluster.loss = 0;
  cluster.worksMs.set("n17", 0);
  assert.equal(
    (await finish(cluster, RESUME)).error,
    "Stopped, because 1 failed",
  );
  assert.equal(cluster.rechecked.length, 3 * 30 - 1);
});

Deno.test("the last wave settles for ten seconds at most, and only if it has checks", async () => {
  const plan = { ...STRICT, batch: "1/1", settleMs: 500_000 };
  const [plain, checked] = [
    new FakeCluster(1, 2, 0),
    checkedCluster(2, Infinity),
  ];
  for (const cluster of [plain, checked]) {
    assert.equal((await finish(cluster, begin(plan))).error, "");
  }
  assert.ok(plain.clock.nowMs < 8_000);
  assert.ok(checked.clock.nowMs > 10_000 && checked.clock.nowMs < 19_000);
});

Deno.test("a member may shut down or restart its agent after the last wave", async () => {
  const cluster = checkedCluster(2, Infinity);
  cluster.clock.pause(9_000).then(() => {
    cluster.set("n0", { status: "left" });
    cluster.restart("n1");
  });
  const { error } = await finish(cluster, begin({ ...STRICT, batch: "1/1" }));
  assert.equal(error, "");
});

Deno.test("a server with checks that crashes after the last wave has failed", async () => {
  const clusters = [checkedCluster(2, Infinity), new FakeCluster(1, 1, 0)];
  const errors: string[] = [];
  for (const cluster of clusters) {
    cluster.clock.pause(9_000)
      .then(() => cluster.set("n0", { status: "failed" }));
    errors.push(
      (await finish(cluster, begin({ ...STRICT, batch: "1/1" }))).error,
    );
  }
  assert.deepEqual(errors, ["Stopped, because 1 failed", ""]);
});

Deno.test("another member goes first and alone if the canary is gone before any success", async () => {
  const cluster = checkedCluster(4, 8_000);
  await finish(cluster, begin({ ...STRICT, batch: "1/1", canary: "n0" }));
  cluster.members.delete("n0");
  assert.equal(
    (await finish(cluster, RETRY)).error,
    "Stopped, because 1 failed",
  );
  assert.deepEqual(runsOf(cluster), [1, 0, 0]);
});

Deno.test("a rollout warns if it has not required all checks of a member", async () => {
  const cluster = checkedCluster(2, Infinity);
  cluster.set("n1", { tags: { check: "critical:web" } });
  const warnings: string[] = [];
  const steering = new RolloutCoordinator(cluster.connect(), {
    warn: (text) => warnings.push(text),
  });
  await cluster.clock.run(steering.run(begin({ ...STRICT, batch: "1/1" })));
  assert.deepEqual(warnings, [
    "checks fail at n1 (unhealthy before the deploy), so the service may be down there",
  ]);
});

Deno.test("a release that no member has shown to work fails, unless it is forced", async () => {
  const unverified = "No deployed member passes all its checks";
  for (const [canary, runs] of [["", [1, 1]], ["n1", [0, 1]]] as const) {
    // Like agents of 0.2.3, these members let even a canary ignore a check.
    const cluster = checkedCluster(2, Infinity);
    cluster.set("n1", { tags: { check: "critical:web" } });
    if (canary === "") cluster.set("n0", { tags: { check: "critical:web" } });
    for (const task of [begin({ ...STRICT, canary }), RESUME, RETRY]) {
      const { error, steering } = await finish(cluster, task);
      assert.equal(error, unverified);
      assert.equal(steering.rollout?.members.get("n1")?.state, "unknown");
      assert.deepEqual(runsOf(cluster), runs);
    }
    const work = new RolloutCoordinator(cluster.connect(), { isForced: true })
      .run(RESUME);
    await cluster.clock.run(work);
    await work;
    assert.deepEqual(runsOf(cluster), [1, 1]);
  }
});

Deno.test("checks are ignored only if an operator has drained all members, also absent ones", async () => {
  const drained = { drain: "yes" };
  const broken = { ...drained, "drain.reason": "rollout old did not succeed" };
  const cases = [
    [{ tags: drained }, "", true],
    [{ tags: drained, status: "failed" }, "", true],
    [{ tags: drained }, "n0", false],
    [{ tags: broken }, "", false],
    [{ status: "failed" }, "", false],
    [{}, "", false],
  ] as const;
  for (const [other, canary, isIgnored] of cases) {
    const cluster = checkedCluster(2, Infinity);
    cluster.set("n0", { tags: drained });
    cluster.set("n1", other);
    const warnings: string[] = [];
    const steering = new RolloutCoordinator(cluster.connect(), {
      warn: (text) => warnings.push(text),
    });
    await cluster.clock.run(steering.run(begin({ ...STRICT, canary })));
    assert.equal(
      warnings.some((text) => text.includes("checks are ignored")),
      isIgnored,
      JSON.stringify([other, canary]),
    );
  }
});

Deno.test("a waiting member that has left, or no longer matches, is away", async () => {
  const cluster = checkedCluster(4, Infinity);
  const where = { name: "n." };
  cluster.clock.pause(3_000).then(() => {
    cluster.set("n1", { status: "left" });
    where.name = "n[^2]";
  });
  const { error, steering } = await finish(
    cluster,
    begin({ ...STRICT, where }),
  );
  assert.equal(error, "");
  assert.deepEqual(runsOf(cluster), [1, 0, 0, 1]);
  assert.deepEqual([...steering.missed], [["n1", "left"], ["n2", "alive"]]);
});

Deno.test("a rollout names the members that it deploys without checks", async () => {
  const cluster = new FakeCluster(1, 1, 2);
  const warnings: string[] = [];
  const steering = new RolloutCoordinator(cluster.connect(), {
    warn: (text) => warnings.push(text),
  });
  await cluster.clock.run(steering.run(begin(PLAN)));
  assert.deepEqual(warnings, [
    "deployed without checks, because HashiCorp's agent has none: g0, g1",
  ]);
});

Deno.test("a staged push that stops is reverted one wave at a time, broken members first", async () => {
  const cluster = checkedCluster(6, Infinity);
  cluster.worksMs.set("n4", 0);
  const plan = { ...STRICT, name: "config:app", batch: "2" };
  const { error } = await finish(cluster, begin(plan));
  assert.equal(error, "Stopped, because 1 failed");
  const waves = Map.groupBy(cluster.releasedMs, ([, atMs]) => atMs);
  assert.deepEqual(
    [...waves.values()].map((wave) => wave.map(([name]) => name).join(" ")),
    ["n4", "n0 n1", "n2 n3", "n5"],
  );
  const times = [...waves.keys()];
  for (const [i, atMs] of times.slice(1).entries()) {
    assert.ok(atMs >= (times[i] as number) + plan.settleMs);
  }
});

Deno.test("checks that still fail at the timeout are no success", async () => {
  const plan = { ...STRICT, timeoutMs: 9_000 };
  const { error } = await finish(checkedCluster(1, 0), begin(plan));
  assert.equal(error, "Stopped, because 1 failed");
});

Deno.test("a rollout ends when the load balancers use its last wave again", async () => {
  const cluster = new FakeCluster(1, 1, 0);
  const balancer = cluster.addBalancer("b1", 20_000);
  assert.equal((await finish(cluster, begin(DRAINING))).error, "");
  assert.deepEqual([...balancer.drained], []);
});

Deno.test("a resume refuses another payload or selection, and changes nothing", async () => {
  const cluster = new FakeCluster(1, 3, 0);
  cluster.broken.add("n0");
  await finish(cluster, begin({ ...STRICT, where: { name: "(n0|n1)" } }));
  cluster.broken.clear();
  const others = [
    [{ payload: "v43" }, /has the payload "v42", not "v43"\nNothing was/],
    [{ payload: "" }, /has the payload "v42", not ""\n/],
    [{ where: { name: "n2" } }, /name=n0\|n1, not -where tag.name=n2\n/],
  ] as const;
  for (const [expected, complaint] of others) {
    assert.match(
      (await finish(cluster, { ...RETRY, expected })).error,
      complaint,
    );
  }
  assert.equal(
    (await finish(cluster, RESUME)).error,
    "Stopped, because 1 failed",
  );
  const expected = { payload: "v42", where: { name: "n1|n0" } };
  assert.equal((await finish(cluster, { ...RETRY, expected })).error, "");
  assert.deepEqual(runsOf(cluster), [2, 1, 0]);
});

Deno.test("a canary that is gone does not prevent a resume", async () => {
  const cluster = new FakeCluster(1, 3, 0);
  cluster.broken.add("n1");
  await finish(cluster, begin({ ...STRICT, canary: "n0" }));
  cluster.broken.clear();
  cluster.members.delete("n0");
  assert.equal((await finish(cluster, RETRY)).error, "");
  assert.deepEqual(runsOf(cluster), [2, 1]);
});

Deno.test("no handler begins after an interrupt during the wait of a drain", async () => {
  const cluster = new FakeCluster(1, 3, 0);
  const steering = new RolloutCoordinator(cluster.connect());
  const work = steering.run(begin({ ...STRICT, drainMs: 30_000 }));
  await cluster.clock.run(work, 20_000);
  await cluster.clock.run(steering.end());
  await cluster.clock.run(cluster.clock.pause(100_000));
  await assert.rejects(work, RolloutError);
  assert.deepEqual(runsOf(cluster), [0, 0, 0]);
  assert.ok([...cluster.members.values()].every((each) => !each.isDraining));
});

/**
 * Runs `serf rollout -abort`.
 *
 * @returns the members that took part, with their states
 */
async function abort(cluster: FakeCluster): Promise<Record<string, string>> {
  const work = abortRollouts(cluster.connect(), "deploy");
  await cluster.clock.run(work);
  const states = [...await work].map(([name, { state }]) => [name, state]);
  return Object.fromEntries(states);
}

Deno.test("a hung handler delays only its member, and an abort ends it", async () => {
  const cluster = new FakeCluster(1, 3, 0);
  cluster.hung.add("n0");
  const plan = { ...PLAN, maxFailed: 0 };
  await finish(cluster, begin(plan));
  const others = { ...plan, where: { name: "n[^0]" } };
  assert.equal(
    (await finish(cluster, begin(others))).error,
    "",
  );
  const all = await finish(cluster, begin(plan));
  assert.match(
    all.error,
    /^Not all members can take part:\nn0: it is still busy with rollout \w+ of deploy; 'serf rollout -abort deploy' ends that$/,
  );
  assert.deepEqual(await abort(cluster), { n0: "failed" });
  assert.deepEqual(await abort(cluster), {});
  cluster.hung.clear();
  assert.equal((await finish(cluster, begin(plan))).error, "");
  assert.deepEqual(runsOf(cluster), [2, 2, 2]);
});

Deno.test("an abort does not list members outside of the rollout", async () => {
  const cluster = new FakeCluster(1, 5, 0);
  const where = { name: "n[01]" };
  const work = new RolloutCoordinator(cluster.connect())
    .run(begin({ ...DRAINING, where, drainMs: 30_000 }));
  work.catch(() => {});
  await cluster.clock.run(work, 20_000);
  assert.deepEqual(await abort(cluster), { n0: "waiting", n1: "waiting" });
});

Deno.test("an abort stops the command that steers, and ends all drains", async () => {
  for (const loss of [0, 0.05]) {
    const cluster = new FakeCluster(1, 9, 0);
    cluster.loss = loss;
    const work = new RolloutCoordinator(cluster.connect())
      .run(begin({ ...DRAINING, drainMs: 30_000 }));
    work.catch(() => {});
    // The members finish their open work.
    await cluster.clock.run(work, 20_000);
    const members = [...cluster.members.values()];
    assert.equal(members.filter((each) => each.isDraining).length, 3);
    const states = Object.values(await abort(cluster));
    assert.deepEqual(states, Array(9).fill("waiting"));
    await cluster.clock.run(work);
    await assert.rejects(work, /^RolloutError: n\d: this rollout was aborted$/);
    assert.ok(members.every((each) => !each.isDraining));
    assert.deepEqual(runsOf(cluster), Array(9).fill(0));
    cluster.loss = 0;
    assert.equal((await finish(cluster, RESUME)).error, "");
    assert.deepEqual(runsOf(cluster), Array(9).fill(1));
  }
});

Deno.test("no member is deployed before all load balancers have its drain", async () => {
  let waitedMs = 0;
  for (let seed = 0; seed < 50; seed++) {
    const cluster = new FakeCluster(seed, 9, 0);
    cluster.loss = (seed % 3) / 50;
    cluster.addBalancer("b1", 200);
    cluster.addBalancer("b2", 9_000);
    // A web server with a load balancer of its own.
    cluster.addBalancer("n3", 3_000);
    const plan = { ...DRAINING, settleMs: 0 };
    const { error } = await finish(cluster, begin(plan));
    assert.equal(error, "", `seed ${seed}`);
    assert.deepEqual(cluster.inUse, [], `seed ${seed}`);
    for (const { drainedMax } of cluster.balancers.values()) {
      assert.equal(drainedMax, 3, `seed ${seed}: one wave at a time`);
    }
    waitedMs += cluster.clock.nowMs;
  }
  assert.ok(waitedMs > 50 * 20_000, "the load balancers were late");
});

Deno.test("a load balancer that does not follow stops a rollout", async () => {
  const cluster = new FakeCluster(1, 9, 0);
  const balancer = cluster.addBalancer("b1", 1_000_000);
  const { error, steering } = await finish(cluster, begin(DRAINING));
  assert.equal(
    error,
    "Stopped after 1m0s, because b1 has not applied the drain to its load balancer",
  );
  const states = [...steering.rollout?.members.values() ?? []].map((
    { state },
  ) => state);
  assert.deepEqual(new Set(states), new Set(["waiting"]));
  const members = [...cluster.members.values()];
  assert.ok(members.every(({ isDraining }) => !isDraining));
  balancer.lateMs = 100;
  await cluster.clock.run(cluster.clock.pause(1_000_000));
  const resumed = await finish(cluster, RESUME);
  assert.equal(resumed.error, "");
  assert.deepEqual(cluster.inUse, []);
  assert.equal(members.filter(({ runs }) => runs === 1).length, 9);
});

Deno.test("a drained member gets traffic again if the command is killed", async () => {
  const cluster = new FakeCluster(1, 9, 0);
  cluster.addBalancer("b1", 1_000_000);
  const connection = cluster.connect();
  const work = new RolloutCoordinator(connection).run(begin(DRAINING));
  await cluster.clock.run(work, 20_000);
  const drainedCount = () =>
    [...cluster.members.values()].filter((each) => each.isDraining).length;
  assert.equal(drainedCount(), 3);
  connection.kill();
  await cluster.clock.run(work, 60_000);
  assert.equal(drainedCount(), 0);
  assert.ok(runsOf(cluster).every((runs) => runs === 0));
});

Deno.test("of two rollouts at once, at most one begins", async () => {
  let roundsWithRollout = 0;
  for (let startMs = 0; startMs < 60; startMs += 3) {
    const cluster = new FakeCluster(startMs, 9, 0);
    const commands = ["a", "b"].map((payload, i) => {
      const coordinator = new RolloutCoordinator(cluster.connect());
      return cluster.clock.pause(i * startMs).then(() =>
        coordinator.run(begin({ ...PLAN, payload }))
      );
    });
    const ends = Promise.allSettled(commands);
    await cluster.clock.run(ends);
    const refusals = (await ends).filter((end) => end.status === "rejected");
    assert.ok(refusals.length >= 1);
    for (const { reason } of refusals) assert.match(reason.message, /busy/);
    const runs = 2 - refusals.length;
    assert.deepEqual(runsOf(cluster), Array(9).fill(runs));
    roundsWithRollout += runs;
  }
  assert.ok(roundsWithRollout > 0, "both were refused in every round");
});

Deno.test("killed and resumed at any time, nobody is deployed twice", async () => {
  let resumes = 0;
  let restarts = 0;
  for (let seed = 0; seed < 150; seed++) {
    const cluster = new FakeCluster(seed, 9, seed % 3);
    cluster.loss = (seed % 4) / 20;
    const { random, clock, members } = cluster;
    const isDraining = seed % 3 === 0;
    if (isDraining) {
      cluster.addBalancer("b1", 6_000);
      cluster.addBalancer("n2", 500);
    }
    for (let round = 0; round < 4; round++) {
      const connection = cluster.connect();
      const steering = new RolloutCoordinator(connection);
      const plan = isDraining ? DRAINING : PLAN;
      const work = steering.run(round === 0 ? begin(plan) : RESUME);
      work.catch(() => {});
      await clock.run(work, clock.nowMs + random.below(40_000));
      // As Ctrl-C does it.
      if (random.chance(0.3)) await clock.run(steering.end());
      connection.kill();
      if (random.chance(0.3)) {
        cluster.restart(`n${random.below(9)}`);
        restarts++;
      }
      resumes++;
    }
    cluster.loss = 0;
    const { steering } = await finish(cluster, RESUME);
    assert.deepEqual(cluster.inUse, [], `seed ${seed}`);
    for (const [name, { runs }] of members) {
      if (name === "b1") continue;
      assert.ok(runs <= 1, `seed ${seed}: ${name} was deployed ${runs} times`);
      const state = steering.rollout?.members.get(name)?.state;
      assert.notEqual(state, "waiting", `seed ${seed}: ${name}`);
      if (state === "ok") assert.equal(runs, 1, `seed ${seed}: ${name}`);
    }
  }
  assert.ok(resumes === 600 && restarts > 100);
});
