/**
 * Rule 4 of the traffic policy with whole agents: an isolated agent keeps its servers, and an agent
 * that is not isolated drops a dead server.
 *
 * The agent with the server list is a server itself. Otherwise rule 3 would retain the same servers.
 * No service runs, so each port probe finds a dead server.
 *
 * @slow it runs whole agents for many virtual minutes
 */

import assert from "node:assert/strict";
import {
  runVirtual,
  type Settings,
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../tools/virtual/cluster.ts";

const FILE = "/run/serf/servers.json";
const MINUTE_MS = 60_000;

/** Starts the servers w1, w2, ..., and waits until w1 has them all in its server list. */
async function startServers(
  cluster: VirtualCluster,
  count: number,
  settings: Settings = {},
): Promise<void> {
  const names = Array.from({ length: count }, (_, i) => `w${i + 1}`);
  await cluster.start(names, (name) => ({
    tags: { role: "web", port: "8080" },
    plugins: name === "w1"
      ? [{ use: "servers-file", where: { role: "web" }, file: FILE }]
      : [],
    ...settings,
  }));
  await untilListed(cluster, names.join(" "));
  await cluster.pause(5_000);
}

function listed({ disk }: VirtualMember): string {
  const names = disk.readText(FILE)?.match(/(?<="name": ?")\w+/g) ?? [];
  return names.toSorted().join(" ");
}

function untilListed(cluster: VirtualCluster, names: string): Promise<void> {
  return cluster.until(
    `the server list is ${names}`,
    () => listed(cluster.at("w1")) === names,
  );
}

for (
  const [count, profile, runs] of [
    [3, "lan", 30],
    [5, "lan", 2],
    [3, "wan", 2],
  ] as const
) {
  Deno.test(`an isolated agent keeps its ${count} servers, with the profile ${profile}`, async () => {
    // In a few runs with three members, one fails before the other is suspected.
    for (let seed = 1; seed <= runs; seed++) {
      await runVirtual(async (cluster) => {
        await startServers(cluster, count, { profile });
        const first = cluster.at("w1");
        const all = listed(first);
        await cluster.pause(seed * 130);
        const heal = cluster.system.network.cut([first.machine.ip]);
        let endMs = Infinity;
        await cluster.until("half a minute after the last failure", () => {
          assert.equal(listed(first), all);
          const isAlone = first.log.split("EventMemberFailed").length === count;
          if (isAlone) endMs = Math.min(endMs, cluster.nowMs + MINUTE_MS / 2);
          return cluster.nowMs >= endMs;
        });

        await cluster.at("w2").stop("SIGKILL");
        heal();
        await untilListed(cluster, all.replace(" w2", ""));
      }, seed);
    }
  });
}

for (const end of ["SIGINT", "SIGKILL", "cut"] as const) {
  testVirtual(
    `in a cluster of two, the other server is dropped after ${end}`,
    async (cluster) => {
      await startServers(cluster, 2);
      const second = cluster.at("w2");
      if (end === "cut") cluster.system.network.cut([second.machine.ip]);
      else await second.stop(end);
      await untilListed(cluster, "w1");
    },
  );
}

Deno.test("the last agent drops the others if they crash on machines that stay", async () => {
  for (let seed = 1; seed <= 4; seed++) {
    await runVirtual(async (cluster) => {
      await startServers(cluster, 3);
      await cluster.pause(15_000 + seed * 330);
      await cluster.at("w2").stop("SIGKILL");
      await cluster.pause(200);
      await cluster.at("w3").stop("SIGKILL");
      await untilListed(cluster, "w1");
    }, seed);
  }
});

Deno.test("an isolated agent that joins itself stays isolated", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    await runVirtual(async (cluster) => {
      await startServers(cluster, 5, { retry_interval: "5s" });
      const first = cluster.at("w1");
      const all = listed(first);
      await first.reload({ retry_join: ["127.0.0.1"] });
      cluster.system.network.cut([first.machine.ip]);
      const endMs = cluster.nowMs + 2 * MINUTE_MS;
      await cluster.until("two minutes have passed", () => {
        assert.equal(listed(first), all);
        return cluster.nowMs >= endMs;
      });
    }, seed);
  }
});

testVirtual(
  "an agent that was paused drops the server that has died meanwhile",
  async (cluster) => {
    await startServers(cluster, 3);
    const { agent } = cluster.at("w1");
    agent.signal("SIGSTOP");
    await cluster.at("w3").stop("SIGKILL");
    await cluster.pause(MINUTE_MS);
    agent.signal("SIGCONT");
    await untilListed(cluster, "w1 w2");
  },
);

testVirtual(
  "an agent that reaches the others only over TCP is not isolated",
  async (cluster) => {
    await startServers(cluster, 3);
    cluster.system.network.loss = 1;
    await cluster.pause(MINUTE_MS);
    await cluster.at("w3").stop("SIGKILL");
    await untilListed(cluster, "w1 w2");
  },
);
