/** `serf rollout -queue` waits for the rollout that runs. */

import assert from "node:assert/strict";
import { outcomeOf, testVirtual } from "../../tools/virtual/cluster.ts";
import { Fleet, servers } from "./fleet.ts";

testVirtual(
  "queued rollouts run one after another, on the members of that time",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(3));
    const first = fleet.rollout("n0", "deploy", "a");
    await cluster.until("a begins", () => fleet.log.length > 0);
    const queued = [["n1", "b"], ["n2", "c"]].map(([at = "", payload = ""]) =>
      fleet.rollout(at, "deploy", payload, "-queue=1h", "-where=role=web")
    );
    await cluster.at("n1").serf("tags", "-set=role=db");
    const outcomes = await Promise.all([first, ...queued]);
    assert.deepEqual(outcomes.map(({ code }) => code), [0, 0, 0]);
    assert.match(outcomes[1]?.stdout ?? "", /^Waiting for another rollout/);
    assert.match(
      fleet.log.map((line) => line.at(-1)).join(""),
      /^aaa(bbcc|ccbb)$/,
    );
  },
  5,
);

testVirtual(
  "rollouts that are queued at the same moment all run",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(3));
    const outcomes = await Promise.all(
      ["n0", "n1", "n2"].map((at) =>
        fleet.rollout(at, "deploy", at, "-queue=1h")
      ),
    );
    assert.deepEqual(
      [outcomes.map(({ code }) => code), fleet.runs],
      [[0, 0, 0], [3, 3, 3]],
    );
  },
  5,
);

testVirtual(
  "a queued rollout ends with its time or with Ctrl-C, and deploys nothing",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(2));
    fleet.deployMs = 60_000;
    const first = fleet.rollout("n0", "deploy", "a");
    await cluster.until("a begins", () => fleet.log.length > 0);
    const startMs = cluster.nowMs;
    const late = await fleet.rollout("n1", "deploy", "b", "-queue=30s");
    assert.deepEqual(
      [late.code, Math.floor((cluster.nowMs - startMs) / 1_000)],
      [1, 30],
    );
    assert.match(late.stdout, /The cluster is busy with/);
    const process = cluster.at("n1").spawn(
      "rollout",
      "deploy",
      "c",
      "-queue=1h",
    );
    await cluster.pause(10_000);
    process.signal("SIGINT");
    assert.equal((await outcomeOf(process)).code, 1);
    assert.deepEqual([(await first).code, fleet.log], [0, ["n0 a", "n1 a"]]);
  },
);
