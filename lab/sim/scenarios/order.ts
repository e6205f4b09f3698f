/**
 * Measures how often two closely spaced user events are delivered out of order, in clusters of our
 * engines and of engines that follow upstream's rules (`upstream_engine.ts`).
 */

import { Random } from "../../../lib/kit/random.ts";
import { SerfEngine } from "../../../lib/serf/engine.ts";
import { WAIT_MAX_MS } from "../../../lib/serf/order/missed_events.ts";
import { OrderChecker } from "../../../lib/sim/check/event_checkers.ts";
import { Cluster } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import type { EngineFactory } from "../../../lib/sim/sim_engine.ts";
import { upstreamConfig, UpstreamEngine } from "../upstream_engine.ts";

/** One letter for each member: our engine, or one that follows upstream's rules. */
export const MIXED = "ououououo";
export const ALL_UPSTREAM = "ooooooooo";
const PAIRS = 100;
/** How long an event waits for an empty time: two and a half intervals of gossip, ms. */
const GAP_WAIT_MS = 500;
/** Names of the first event and the second. */
export const SAME_LENGTH = [["open", "shut"]] as const;
export const OF_ALL_LENGTHS = [
  ...SAME_LENGTH,
  ["start", "end"],
  ["go", "stopping"],
] as const;

export interface PairOptions {
  readonly kinds: string;
  readonly names: readonly (readonly string[])[];
  readonly loss: number;
  /** Our engines, the real ones by default. */
  readonly makeOurs?: EngineFactory;
}

export interface ReversedPairs {
  /** The events that came too early at our engines. */
  readonly ours: readonly string[];
  /** The share of the pairs that the others reverse. */
  readonly theirs: number;
  /** Deliveries at our engines that never happened. */
  readonly missed: number;
}

/** Sends pairs of events from random members, and looks at what arrives. */
export function reversedPairs(options: PairOptions): ReversedPairs {
  const { kinds, names, loss } = options;
  const makeOurs: EngineFactory = options.makeOurs ??
    ((config, seeds) => new SerfEngine(config, seeds));
  const isUpstream = (index: number) => kinds[index] === "o";
  const cluster = new Cluster({
    seed: 1,
    link: { loss },
    makeEngine: (config, seeds) =>
      isUpstream(Number(config.swim.name.slice(1)))
        ? new UpstreamEngine(upstreamConfig(config), seeds)
        : makeOurs(config, seeds),
  });
  const nodes = cluster.addNodes(kinds.length);
  const [first, ...others] = nodes as [SimNode, ...SimNode[]];
  cluster.network.setNoise(false);
  cluster.start(first);
  for (const node of others) cluster.start(node, [first]);
  cluster.runUntil(10_000);
  cluster.network.setNoise(true);

  const found = { ours: [] as string[], theirs: [] as string[] };
  let deliveredToOurs = 0;
  // Only our own events name each other, so that others wait longer.
  const checkerOf = (list: string[], waitMs: number) =>
    new OrderChecker((_, text) => list.push(text), waitMs);
  const checkers = new Map(nodes.map((observer) => {
    const list = isUpstream(observer.index) ? found.theirs : found.ours;
    return [observer, {
      linked: checkerOf(list, WAIT_MAX_MS),
      unlinked: checkerOf(list, GAP_WAIT_MS),
    }];
  }));
  cluster.observers.push({
    onEvent: (node, event) => {
      if (event.type !== "user") return;
      if (!isUpstream(node.index)) deliveredToOurs++;
      const { linked, unlinked } = checkers.get(node) ?? {};
      linked?.check(node, event, cluster.nowMs);
      unlinked?.check(node, event, cluster.nowMs);
    },
  });
  const random = new Random(1);
  for (let i = 0; i < PAIRS; i++) {
    const sender = cluster.node(random.below(kinds.length));
    for (const part of names[i % names.length] as readonly string[]) {
      const name = `${part}-${i}`;
      for (const { linked, unlinked } of checkers.values()) {
        const checker = isUpstream(sender.index) ? unlinked : linked;
        checker.sends(sender, name, cluster.nowMs);
      }
      cluster.perform({ kind: "userEvent", node: sender.index, name });
      cluster.runUntil(cluster.nowMs + random.below(40));
    }
    cluster.runUntil(cluster.nowMs + 2_000);
  }
  const theirCount = nodes.filter(({ index }) => isUpstream(index)).length;
  return {
    ours: found.ours,
    theirs: found.theirs.length / (PAIRS * theirCount),
    missed: 2 * PAIRS * (nodes.length - theirCount) - deliveredToOurs,
  };
}
