/** `-join` at a seed that is busy, and at seeds where trying again cannot help. */

import assert from "node:assert/strict";
import {
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../tools/virtual/cluster.ts";
import { VirtualMachine } from "../tools/virtual/machine.ts";
import type { VirtualProcess } from "../tools/virtual/process.ts";

const KEY = new Uint8Array(32).fill(1).toBase64();
const OTHER_KEY = new Uint8Array(32).fill(2).toBase64();

function startAgent(
  { system, release }: VirtualCluster,
  ...flags: string[]
): VirtualProcess {
  const machine = new VirtualMachine(system, "new", "10.0.1.1");
  return machine.startSerf(release, ["agent", ...flags]);
}

/** How long an agent runs before it ends with an error, ms. */
async function timeToFail(
  cluster: VirtualCluster,
  agent: VirtualProcess,
): Promise<number> {
  const startMs = cluster.nowMs;
  assert.equal((await agent.exited).code, 1);
  assert.match(agent.stdout, /==> \d errors? occurred:\n\t\* Failed to join/);
  return cluster.nowMs - startMs;
}

function joinFlag({ machine }: VirtualMember): string {
  return `-join=${machine.ip}`;
}

testVirtual("-join waits for a busy seed, and says so", async (cluster) => {
  const [seed] = await cluster.start(["seed"], { encrypt_key: KEY });
  seed.agent.signal("SIGSTOP");
  const agent = startAgent(cluster, joinFlag(seed), `-encrypt=${KEY}`);
  await cluster.pause(45_000);
  assert.match(agent.stdout, /The seed is busy.*Trying again for 50s/);
  seed.agent.signal("SIGCONT");
  await cluster.pause(30_000);
  assert.match(agent.stdout, /Join completed/);
  assert.match((await seed.serf("members")).stdout, /^new .* alive/m);
  assert.doesNotMatch(seed.log + agent.stdout, /EventMemberFailed/);
});

testVirtual("-join gives up a busy seed after a minute", async (cluster) => {
  const [seed] = await cluster.start(["seed"]);
  seed.agent.signal("SIGSTOP");
  const tookMs = await timeToFail(cluster, startAgent(cluster, joinFlag(seed)));
  assert.ok(tookMs >= 60_000 && tookMs < 75_000, `${tookMs} ms`);
});

testVirtual(
  "-join does not try again if another seed answers",
  async (cluster) => {
    const [busy, good] = await cluster.start(["busy", "good"]);
    busy.agent.signal("SIGSTOP");
    const agent = startAgent(cluster, joinFlag(busy), joinFlag(good));
    await cluster.pause(12_000);
    assert.match(agent.stdout, /Join completed/);
    assert.doesNotMatch(agent.stdout, /Trying again/);
  },
);

testVirtual(
  "a signal ends an agent that waits for a busy seed",
  async (cluster) => {
    const [seed] = await cluster.start(["seed"]);
    seed.agent.signal("SIGSTOP");
    const agent = startAgent(cluster, joinFlag(seed));
    await cluster.pause(15_000);
    agent.signal("SIGTERM");
    await cluster.pause(1_000);
    assert.notEqual(agent.status, undefined);
  },
);

testVirtual("-join waits while a busy seed is restarted", async (cluster) => {
  const [seed] = await cluster.start(["seed"]);
  seed.agent.signal("SIGSTOP");
  const agent = startAgent(cluster, joinFlag(seed));
  await cluster.pause(15_000);
  await seed.stop("SIGKILL");
  await cluster.pause(5_000);
  await seed.restart();
  await cluster.pause(3_000);
  assert.match(agent.stdout, /Join completed/);
});

testVirtual(
  "a busy seed does not end an agent that its snapshot has brought back",
  async (cluster) => {
    const [seed, member, peer] = await cluster.start(
      ["seed", "member", "peer"],
      {
        snapshot_path: "/run/serf/snapshot",
      },
    );
    await cluster.spread();
    seed.agent.signal("SIGSTOP");
    const startMs = cluster.nowMs;
    await member.restart({ start_join: [seed.machine.ip] });
    assert.ok(cluster.nowMs - startMs < 12_000);
    await cluster.pause(90_000);
    assert.match((await peer.serf("members")).stdout, /^member .* alive/m);
  },
);

testVirtual(
  "a busy seed does not hide that another one refuses the key",
  async (cluster) => {
    const [busy, good] = await cluster.start(["busy", "good"], {
      encrypt_key: KEY,
    });
    busy.agent.signal("SIGSTOP");
    const flags = [joinFlag(busy), joinFlag(good), `-encrypt=${OTHER_KEY}`];
    assert.ok(
      await timeToFail(cluster, startAgent(cluster, ...flags)) < 12_000,
    );
  },
);

for (
  const [what, flags, limitMs] of [
    ["a wrong key", ["-join=10.0.0.1", `-encrypt=${OTHER_KEY}`], 1_000],
    ["no key", ["-join=10.0.0.1"], 1_000],
    ["a closed port", ["-join=10.0.0.1:7947"], 3_000],
    ["an address without a machine", ["-join=10.0.0.77"], 11_000],
  ] as const
) {
  testVirtual(`-join with ${what} fails without waiting`, async (cluster) => {
    await cluster.start(["seed"], { encrypt_key: KEY });
    const agent = startAgent(cluster, ...flags);
    assert.ok(await timeToFail(cluster, agent) < limitMs);
    assert.doesNotMatch(agent.stdout, /Trying again/);
  });
}
