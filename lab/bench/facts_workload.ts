/**
 * A workload of packet loss, crashes and events, with or without recording facts for
 * `serf why`.
 */

import { Cluster } from "../../lib/sim/cluster.ts";
import { startPlan } from "../../lib/sim/runs/simulate.ts";
import type { SerfEngine } from "../../lib/serf/engine.ts";

const NODES = 20;
const EVENTS_PER_SECOND = 50;

export interface Storm {
  /** Of everything that the engines put out. */
  readonly hash: string;
  /** How often all nodes noted something, as far as they still know. */
  readonly facts: number;
}

export function storm(
  options: { readonly factsMax: number; readonly seconds: number },
): Storm {
  const { factsMax, seconds } = options;
  const cluster = new Cluster({
    seed: 1,
    link: { loss: 0.25, duplication: 0.1, reordering: 0.2 },
    settings: { swim: { factsMax } },
  });
  cluster.addNodes(NODES);
  cluster.schedule(startPlan(NODES, { overMs: 1_000 }));
  cluster.runUntil(5_000);
  for (let second = 0; second < seconds; second++) {
    for (let i = 0; i < EVENTS_PER_SECOND; i++) {
      cluster.perform({ kind: "userEvent", node: i % NODES, name: "storm" });
      cluster.runUntil(cluster.nowMs + 1_000 / EVENTS_PER_SECOND);
    }
    const victim = cluster.node(1 + (second >> 1) % (NODES - 1));
    if (victim.isUp) cluster.crash(victim);
    else cluster.restart(victim);
  }
  const facts = cluster.nodes.flatMap(({ engine }) => [
    ...(engine as SerfEngine | undefined)?.facts?.newestFirst() ?? [],
  ]).reduce((sum, { count }) => sum + count, 0);
  return { hash: cluster.fingerprint.text(), facts };
}
