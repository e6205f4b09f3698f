/** Resource usage of agents: CPU time and network traffic. */

import { cpuSecondsOf } from "../footprint.ts";
import type { Agent } from "./agent.ts";
import type { Bench } from "./bench.ts";

/** What an agent has used since its start. */
export interface Costs {
  readonly cpuSeconds: number;
  readonly packets: number;
  readonly bytes: number;
}

const NO_COSTS: Costs = { cpuSeconds: 0, packets: 0, bytes: 0 };

/** Of every member; without a network of their own no packets are counted. */
export function costsOf({ cluster, network }: Bench): Map<Agent, Costs> {
  const traffic = network?.traffic();
  return new Map(cluster.present.map((agent) => [agent, {
    ...NO_COSTS,
    ...traffic?.get(agent.options.host),
    cpuSeconds: cpuSecondsOf(agent.pid),
  }]));
}

export function minus(after: Costs, before: Costs = NO_COSTS): Costs {
  return {
    cpuSeconds: after.cpuSeconds - before.cpuSeconds,
    packets: after.packets - before.packets,
    bytes: after.bytes - before.bytes,
  };
}
