/**
 * Starts all agents at once, each with `-join`, as a loop in a shell does.
 *
 * The machine is saturated meanwhile, so we only read the logs, and connect to the RPC ports
 * afterwards. The costs include the starts of the processes.
 */

import { READY } from "../../../test/tools/process.ts";
import { pause } from "../../../test/tools/until.ts";
import type { Agent } from "./agent.ts";
import { type Bench, byLabel, recordLast, waitForAll } from "./bench.ts";
import { costsOf } from "./costs.ts";
import type { RowId } from "./results.ts";

/** An agent that has missed a join waits for a periodic push/pull, which may take minutes, ms. */
const FORMATION_LIMIT_MS = 300_000;

/** @param afterSeconds how long the costs are counted after all know all, while gossip goes on */
export async function massStart(
  bench: Bench,
  afterSeconds: number,
): Promise<void> {
  const { cluster, network, results, round, onProgress } = bench;
  const { agents } = cluster;
  const [seed, ...others] = agents as [Agent, ...Agent[]];
  onProgress(`start of ${agents.length} with -join`);
  for (const agent of agents) cluster.admit(agent);
  const seen = agents.map((agent) =>
    cluster.expectChange("Join", agent, cluster.othersThan(agent))
  );
  await seed.start();
  const packetsBefore = network?.packets() ?? 0;
  const connectionsBefore = network?.connections() ?? 0;
  const startMs = performance.now();
  await Promise.all(
    others.map((agent) => agent.spawn(seed.address).says(READY)),
  );
  await waitForAll(seen, FORMATION_LIMIT_MS);
  recordLast(bench, "massSeen", seen, startMs);
  await pause(1_000 * afterSeconds);

  // In a mixed cluster, the totals belong to neither program.
  if (byLabel(agents).size === 1) {
    const add = (row: RowId, value: number) =>
      results.add(row, seed.label, round, value);
    const costs = [...costsOf(bench).values()];
    const cpuSeconds = costs.reduce((sum, each) => sum + each.cpuSeconds, 0);
    add("massCpu", 1_000 * cpuSeconds);
    if (network !== undefined) {
      add("massPackets", network.packets() - packetsBefore);
      add("massConnections", network.connections() - connectionsBefore);
    }
  }
  for (const agent of others) await agent.connect();
}
