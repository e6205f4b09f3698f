/** The last step of a staged push, through an agent whose disk is slower than the lease is long. */

import assert from "node:assert/strict";
import { LEASE_MS } from "../../../lib/parts/rollout/state_machine.ts";
import {
  outcomeOf,
  testVirtual,
  type VirtualCluster,
} from "../../tools/virtual/cluster.ts";
import type { VirtualProcess } from "../../tools/virtual/process.ts";
import { CARRIER, Fleet } from "./fleet.ts";

/** Starts a staged push at `op`, and returns when `a` has tested the file and the last step runs. */
async function startSlowPush(
  cluster: VirtualCluster,
): Promise<{ fleet: Fleet; command: VirtualProcess }> {
  const fleet = await Fleet.start(cluster, "a");
  const [op] = await cluster.start(["op"], CARRIER);
  assert.equal((await fleet.push("old\n")).code, 0);
  const command = fleet.startPushAt(op, "new\n", "-canary=a", "-settle=1s");
  await cluster.until("the canary", () => fleet.fileOf("a") === "new\n");
  op.disk.flushMs = 2 * LEASE_MS;
  await cluster.pause(5_000);
  return { fleet, command };
}

testVirtual(
  "a staged push keeps its lease while its agent flushes the file",
  async (cluster) => {
    const { fleet, command } = await startSlowPush(cluster);
    const startMs = cluster.nowMs;
    const { code, stdout } = await outcomeOf(command);
    assert.equal(code, 0, stdout);
    assert.ok(cluster.nowMs - startMs > LEASE_MS, "the push was slow");
    assert.equal(fleet.loads("a"), "old\nnew\n");
  },
);

for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
  testVirtual(
    `a staged push loses its lease after ${signal} in the last step`,
    async (cluster) => {
      const { fleet, command } = await startSlowPush(cluster);
      command.signal(signal);
      await cluster.pause(LEASE_MS + 3_000);
      assert.equal(fleet.loads("a"), "old\nnew\nold\n");
    },
  );
}
