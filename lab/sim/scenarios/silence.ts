/**
 * Measures how quickly all nodes stop routing traffic to an unresponsive machine, and checks that
 * harmless faults remove no member from traffic.
 *
 * Every node has a view subscriber. A member is *out* at a node if it is unreachable or failed
 * there.
 */

import { Random } from "../../../lib/kit/random.ts";
import { Cluster, type ClusterOptions } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";

export interface SilenceOptions extends ClusterOptions {
  readonly nodes: number;
  /** Whether the nodes know each other from the start; by default, unless `makeEngine` is given. */
  readonly isFormed?: boolean;
  /** Whether to begin before the probes have measured all round trips. */
  readonly isYoung?: boolean;
  /** Which nodes have subscribers; by default all. */
  readonly hasReaders?: (node: SimNode) => boolean;
}

/** Times from the silence until the last subscriber knew it, ms; `Infinity` if one never did. */
export interface SilenceTimes {
  readonly outMs: number;
  /** The same for 99 % of the pairs of a subscriber and a silent member. */
  readonly mostOutMs: number;
  readonly failedMs: number;
}

/** Until the nodes hold their watch connections, ms. */
const SETTLING_MS = 15_000;
/** Each node needs this long for each member to measure its round trip, ms. */
const MEASURING_MS = 4_000;
/** Larger clusters are not given that time, so their figures are those of a young cluster. */
const MEASURED_NODES_MAX = 30;
/** Longest wait for anything, ms. */
const LIMIT_MS = 60_000;

/** A formed cluster, and what its subscribers have seen. */
export class SilenceRun {
  readonly cluster: Cluster;
  readonly readers: readonly SimNode[];
  /** Each time that a member went out at a subscriber. */
  readonly removals: { reader: SimNode; member: SimNode }[] = [];
  readonly #random: Random;
  /** By member, the subscribers at which it is out now, and those at which it has failed. */
  readonly #out = new Map<SimNode, Set<SimNode>>();
  readonly #failed = new Map<SimNode, Set<SimNode>>();

  constructor(options: SilenceOptions) {
    const cluster = this.cluster = new Cluster(options);
    const nodes = cluster.addNodes(options.nodes);
    const random = this.#random = new Random(options.seed);
    this.readers = nodes.filter(options.hasReaders ?? (() => true));
    for (const node of nodes) {
      this.#out.set(node, new Set());
      this.#failed.set(node, new Set());
    }
    const { isFormed = options.makeEngine === undefined } = options;
    if (isFormed) cluster.startFormed(nodes);
    else for (const node of nodes) cluster.start(node, nodes.slice(0, 1));
    // Otherwise all nodes would probe at the same instants.
    for (const node of nodes) cluster.jumpClock(node, random.below(1_000));
    if (nodes.length <= MEASURED_NODES_MAX && !options.isYoung) {
      this.wait(MEASURING_MS * nodes.length);
    }
    this.wait(SETTLING_MS + random.below(4_000));
    for (const node of this.readers) {
      cluster.call(node, (engine, nowMs) => {
        engine.watchReachability?.(nowMs);
        engine.takeChangedMembers?.();
      });
    }
    cluster.observers.push({ onSettled: (node) => this.#read(node) });
  }

  wait(ms: number): void {
    this.cluster.runUntil(this.cluster.nowMs + ms);
  }

  /** Different nodes at random. */
  pick(count: number): SimNode[] {
    const nodes = [...this.cluster.nodes];
    this.#random.shuffle(nodes);
    return nodes.slice(0, count);
  }

  /** Cuts these nodes off from the others, until `cluster.heal`. */
  cut(group: readonly SimNode[]): void {
    const { cluster } = this;
    cluster.partition(
      cluster.nodes.map((node) => Number(group.includes(node))),
    );
  }

  /** At how many subscribers a member is out now. */
  outCount(member: SimNode): number {
    return this.#out.get(member)?.size ?? 0;
  }

  /** The names of the members that were ever out somewhere, sorted. */
  get removedNames(): string[] {
    return [...new Set(this.removals.map(({ member }) => member.name))].sort();
  }

  /** Takes machines down silently, and waits until all subscribers call them failed. */
  silence(victims: readonly SimNode[]): SilenceTimes {
    const { cluster } = this;
    const startMs = cluster.nowMs;
    for (const node of victims) cluster.crash(node, "machineCrash");
    const pairs = victims.length *
      this.readers.filter(({ isUp }) => isUp).length;
    const untilMs = (seen: Map<SimNode, Set<SimNode>>, share: number) => {
      const isDone = () =>
        victims.reduce((sum, node) => sum + (seen.get(node)?.size ?? 0), 0) >=
        share * pairs;
      while (!isDone() && cluster.nowMs < startMs + LIMIT_MS) this.wait(10);
      return isDone() ? cluster.nowMs - startMs : Infinity;
    };
    const mostOutMs = untilMs(this.#out, 0.99);
    const outMs = untilMs(this.#out, 1);
    return { mostOutMs, outMs, failedMs: untilMs(this.#failed, 1) };
  }

  #read(reader: SimNode): void {
    const { engine } = reader;
    const changed = engine?.takeChangedMembers?.() ?? new Set();
    if (changed.size === 0 || !this.readers.includes(reader)) return;
    const unreachable = engine?.swim.unreachableNames?.() ?? [];
    for (const name of changed) {
      const member = this.cluster.byName(name);
      if (member === undefined) continue;
      const hasFailed = engine?.swim.member(name)?.state === "dead";
      const out = this.#out.get(member);
      if (hasFailed) this.#failed.get(member)?.add(reader);
      if (!hasFailed && !unreachable.includes(name)) out?.delete(reader);
      else if (!out?.has(reader)) {
        out?.add(reader);
        this.removals.push({ reader, member });
      }
    }
  }
}

/**
 * A trouble that must cost no member its traffic.
 *
 * @returns the member that it may cost it
 */
type Trouble = (run: SilenceRun, node: SimNode) => SimNode | undefined;

export const HARMLESS_TROUBLES: Readonly<Record<string, Trouble>> = {
  "a pause of 4.9 s": (run, node) => {
    run.cluster.pause(node);
    run.wait(4_900);
    run.cluster.resume(node);
    return undefined;
  },
  "a partition of 0.3 s": (run, node) => {
    run.cut([node]);
    run.wait(300);
    run.cluster.heal();
    return undefined;
  },
  "an observer 2 s late": (run, node) => {
    run.cluster.slow(node, 2_000);
    run.wait(15_000);
    run.cluster.slow(node, 0);
    // The suspicion may call it failed.
    return node;
  },
  "an observer receives nothing": (run, node) => {
    for (const other of run.cluster.nodes) run.cluster.block(other, node);
    run.wait(3_000);
    run.cluster.heal();
    return node;
  },
  "an observer cut off": (run, node) => {
    run.cut([node]);
    run.wait(3_000);
    run.cluster.heal();
    return node;
  },
};

/**
 * Causes a trouble at a random node.
 *
 * @returns the names of the healthy members that were out
 */
export function lostTraffic(
  options: SilenceOptions,
  trouble: Trouble,
): string[] {
  const run = new SilenceRun(options);
  const excused = trouble(run, run.pick(1)[0] as SimNode);
  run.wait(5_000);
  return run.removedNames.filter((name) => name !== excused?.name);
}
