/**
 * Which members miss queries, in a cluster of our agents and HashiCorp's.
 *
 * Members take turns to send queries. Nothing repairs a query that gossip has missed, so this shows
 * how well gossip covers each member.
 */

import type { SerfEvent } from "../../../lib/serf/event.ts";
import { Cluster, type ClusterObserver } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import type { EngineFactory } from "../../../lib/sim/sim_engine.ts";

export interface CoverageOptions {
  readonly seed: number;
  /** One letter for each member: the engine that it runs. */
  readonly kinds: string;
  readonly engines: Readonly<Record<string, EngineFactory>>;
  /** Share of packets lost while queries are sent. */
  readonly loss: number;
  readonly queries: number;
  /** Time between two queries, ms. */
  readonly everyMs: number;
}

export interface Coverage {
  /** Share of the queries that each member missed, in the order of the kinds. */
  readonly missed: readonly number[];
  /** Packets that a member sent per query, on average. */
  readonly packets: number;
}

/** Long enough for the last copy of a query to arrive, ms. */
const REST_MS = 5_000;

class Counter implements ClusterObserver {
  readonly heard = new Map<SimNode, number>();

  onEvent(node: SimNode, event: SerfEvent): void {
    if (event.type !== "query") return;
    this.heard.set(node, (this.heard.get(node) ?? 0) + 1);
  }
}

export function measureCoverage(options: CoverageOptions): Coverage {
  const { seed, kinds, engines, loss, queries, everyMs } = options;
  const cluster = new Cluster({
    seed,
    link: { loss },
    makeEngine: (config, seeds) => {
      const kind = kinds[Number(config.swim.name.slice(1))] as string;
      return (engines[kind] as EngineFactory)(config, seeds);
    },
  });
  cluster.network.setNoise(false);
  const nodes = cluster.addNodes(kinds.length);
  const [first, ...others] = nodes as [SimNode, ...SimNode[]];
  cluster.start(first);
  for (const node of others) cluster.start(node, [first]);
  cluster.runUntil(cluster.nowMs + 2 * REST_MS);
  cluster.network.setNoise(true);
  const counter = new Counter();
  cluster.observers.push(counter);
  const sent = () => nodes.reduce((sum, n) => sum + n.traffic.packetsOut, 0);
  const before = sent();
  for (let i = 0; i < queries; i++) {
    const originator = nodes[i % nodes.length] as SimNode;
    cluster.call(originator, (engine, nowMs) => {
      engine.query({ name: `q${i}`, timeoutMs: 1_000 }, nowMs);
    });
    cluster.runUntil(cluster.nowMs + everyMs);
  }
  const packets = (sent() - before) / queries / nodes.length;
  cluster.runUntil(cluster.nowMs + REST_MS);
  return {
    missed: nodes.map((node) => 1 - (counter.heard.get(node) ?? 0) / queries),
    packets,
  };
}
