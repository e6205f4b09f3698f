/** A slow agent of ours is never taken for HashiCorp's, and a member without lists fails no drain. */

import assert from "node:assert/strict";
import {
  testVirtual,
  type VirtualCluster,
} from "../../../tools/virtual/cluster.ts";
import {
  BALANCER,
  CHECKED,
  Fleet,
  OPERATOR,
  servers,
} from "../../rollout/fleet.ts";

const DRAIN = ["drain", "-wait", "-temporary"];

function delay(cluster: VirtualCluster, name: string, ms: number): void {
  cluster.system.network.lagsMs.set(cluster.at(name).machine.ip, ms);
}

testVirtual(
  "a drain waits for a load balancer whose packets take 1.1 s",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, {
      ...servers(2),
      lb: { ...OPERATOR, ...BALANCER },
    });
    fleet.balanceMs = 20_000;
    delay(cluster, "lb", 1_100);
    const { code, stdout } = await cluster.at("n0").serf(...DRAIN);
    assert.deepEqual([code, fleet.drained], [0, ["n0"]]);
    assert.match(stdout, /from plug-in exec at lb/);
  },
);

testVirtual(
  "a slow member says whether it can store its drain",
  async (cluster) => {
    await Fleet.start(cluster, servers(2));
    delay(cluster, "n1", 1_100);
    const { code, stdout } = await cluster.at("n0").serf(
      "drain",
      "-wait",
      "n1",
    );
    assert.equal(code, 1);
    assert.match(stdout, /snapshot/);
  },
);

for (const works of [true, false]) {
  testVirtual(
    `a rollout checks a server whose packets take 1.1 s (it works: ${works})`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, { n0: CHECKED, op: OPERATOR });
      fleet.isHealthy = () => works || !fleet.deployed.has("n0");
      delay(cluster, "n0", 1_100);
      const { code, stderr } = await fleet.rollout(
        "op",
        "-where=role=web",
        "deploy",
        "v2",
      );
      assert.deepEqual([code, fleet.runs], [works ? 0 : 1, [1]]);
      assert.doesNotMatch(stderr, /HashiCorp/);
    },
  );
}

for (const signal of ["SIGINT", "SIGKILL", "SIGSTOP"] as const) {
  testVirtual(
    `the last server without a port is spared after ${signal} for the agent that lists it`,
    async (cluster) => {
      const lb = { ...OPERATOR, ...BALANCER };
      const fleet = await Fleet.start(cluster, { ...servers(2), lb });
      await cluster.at("n1").serf("drain");
      cluster.at("lb").agent.signal(signal);
      await cluster.spread();
      const { code, stdout } = await cluster.at("n0").serf(...DRAIN);
      assert.deepEqual([code, await fleet.drainsAt("n0")], [1, ["n1"]]);
      assert.match(stdout, /n0 is the last available server/);
    },
  );
}

for (const hasBalancer of [true, false]) {
  testVirtual(
    `a silent member fails a drain only if it may have a load balancer (${hasBalancer})`,
    async (cluster) => {
      // It counts as alive for as long as the test runs.
      const patient = { profile: "wan" };
      await Fleet.start(cluster, {
        ...servers(2, patient),
        other: { ...OPERATOR, ...patient, ...(hasBalancer && BALANCER) },
      });
      delay(cluster, "other", 4_500);
      const startMs = cluster.nowMs;
      const { code, stdout, stderr } = await cluster.at("n0").serf(...DRAIN);
      if (hasBalancer) {
        assert.equal(code, 1);
        assert.match(stdout, /other does not answer/);
        assert.match(stderr, /-ignore-balancer=other/);
      } else {
        assert.deepEqual([code, cluster.nowMs - startMs < 3_000], [0, true]);
      }
    },
  );
}
