/** What a rollout does not know excuses nothing. */

import assert from "node:assert/strict";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import { CHECKED, Fleet, OPERATOR, servers } from "./fleet.ts";

const SERVER = { tags: { role: "web", port: "80" } };
const WEB = "-where=role=web";

testVirtual(
  "a release needs a check on each member with a port, and a job does not",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, { n0: SERVER, n1: {} });
    const refused = await fleet.rollout("n0", "deploy", "v2");
    assert.deepEqual([refused.code, fleet.log], [1, []]);
    assert.match(refused.stdout, /release on n0, so .*\n.* add -unverified/);
    for (const args of [[], ["v2", "-where=name=n1"], ["v2", "-unverified"]]) {
      assert.equal((await fleet.rollout("n0", "deploy", ...args)).code, 0);
    }
    fleet.broken.add("n0");
    const { stdout } = await fleet.rollout("n0", "deploy", "v3", "-unverified");
    assert.match(stdout, /same members, with -unverified\n/);
  },
);

for (const signal of ["SIGKILL", "SIGINT"] as const) {
  testVirtual(
    `a server that a release has broken has no older problem after ${signal}`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, {
        ...servers(2, CHECKED),
        op: OPERATOR,
      });
      fleet.isHealthy = (name) => !fleet.deployed.has(name);
      assert.equal((await fleet.rollout("op", WEB, "deploy", "bad")).code, 1);
      await cluster.at("n0").stop(signal);
      await cluster.at("n0").restart({
        start_join: [cluster.at("op").machine.ip],
      });
      await cluster.pause(40_000);
      const { code } = await fleet.rollout("op", WEB, "deploy", "bad");
      assert.deepEqual([code, fleet.runs], [1, [2, 0]]);
    },
  );
}

testVirtual(
  "a nightly check that has not reported since the boot stops no deploy",
  async (cluster) => {
    const checks = [{ name: "backup", ttl: "25h" }];
    const fleet = await Fleet.start(cluster, { n0: { checks }, n1: CHECKED });
    const { code, stdout } = await fleet.rollout("n0", "deploy", "v2");
    assert.equal(code, 0, stdout);
  },
);

for (
  const [dead, runs] of [["n0", [1, 1, 0, 0]], ["n1", [1, 1, 1, 1]]] as const
) {
  testVirtual(
    `of the servers that die in a later wave, only the canary stops a rollout (${dead})`,
    async (cluster) => {
      const fleet = await Fleet.start(cluster, {
        ...servers(4, CHECKED),
        op: OPERATOR,
      });
      const work = fleet.rollout("op", WEB, "-canary=n0", "deploy", "v2");
      const next = dead === "n0" ? "n1" : "n2";
      await cluster.until("the next wave", () => fleet.deployed.has(next));
      await cluster.at(dead).stop("SIGKILL");
      const { code } = await work;
      assert.deepEqual([code, fleet.runs], [dead === "n0" ? 1 : 0, runs]);
    },
  );
}

testVirtual(
  "the advised -resume continues only the rollout with its payload",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, servers(2));
    fleet.broken.add("n0");
    const { stdout, stderr } = await fleet.rollout("n0", "deploy", "hunter2");
    assert.doesNotMatch(
      stdout.replace("hunter2 runs", "") + stderr.replace("hunter2 runs", ""),
      /hunter2/,
    );
    const advice =
      /'serf rollout (-resume -retry .*) PAYLOAD'/.exec(stdout)?.[1]?.split(
        " ",
      ) ?? assert.fail(stdout);
    await fleet.rollout("n1", "deploy", "second");
    fleet.broken.clear();
    for (const payload of [[], ["PAYLOAD"], ["hunter2"]]) {
      const { code } = await fleet.rollout("n0", ...advice, ...payload);
      assert.deepEqual([code, fleet.runs], [1, [2, 0]]);
    }
    assert.equal((await fleet.rollout("n0", ...advice, "second")).code, 0);
  },
);
