/**
 * Measures how fast updates spread: the share of nodes that know of a join, a user event and a
 * failure, over time, and how much traffic the cluster sends meanwhile.
 *
 *     all but one start --> quiet --> the last one joins --> quiet
 *         --> an event, then immediately another --> quiet --> some crash
 *
 * Every node runs a real engine; no formula is involved. A curve begins at the
 * instant of the join, the event or the crash.
 */

import type { ProfileName, SwimProfile } from "../../swim/config.ts";
import { PROFILES } from "../../swim/config.ts";
import { isMemberEvent, type SerfEvent } from "../../serf/event.ts";
import { detectionMs, repairMs } from "../check/bounds.ts";
import { Cluster, type ClusterObserver } from "../cluster.ts";
import type { LinkProfile } from "../network.ts";
import type { SimNode } from "../node.ts";
import { sentBy, startPlan } from "./simulate.ts";
import { Views } from "../check/views.ts";

/** The cluster that is measured, and its circumstances. */
export interface CurveOptions {
  readonly seed: number;
  /** At least 3; `curveNeeds` estimates time and memory. */
  readonly nodes: number;
  /**
   * Above this size, all but the last hundred nodes start as a formed cluster.
   *
   * @default {2000}
   */
  readonly formedAbove?: number;
  readonly profile: ProfileName;
  /**
   * Replaces fields of the profile.
   *
   * @default {}
   */
  readonly timing?: Partial<SwimProfile>;
  /**
   * The links between nodes. A field that is absent keeps its default.
   *
   * @default {LAN_LINK}
   */
  readonly link?: Partial<LinkProfile>;
  /**
   * Share of the nodes that crash before the event is sent, in [0, 1). With 0
   * the cluster is healthy during the event, and a few nodes crash afterwards.
   */
  readonly failed: number;
  /**
   * Called to show progress: with what happens, and the share of the work that is
   * done, 0 to 1, as estimated from clusters of 100 to 600 nodes.
   */
  readonly onPart?: (name: string, share: number) => void;
  /** Called with the cluster before it runs. All nodes but the last start within `overMs`. */
  readonly onCluster?: (cluster: Cluster, overMs: number) => void;
}

/** When nodes learned of an update. */
export interface Curve {
  /** How many nodes should learn of it; for several failures, pairs of nodes. */
  readonly of: number;
  /** When each of them learned of it, ms from the beginning, ascending. */
  readonly timesMs: readonly number[];
}

/** What a node sends on average, per second. */
export interface TrafficRate {
  readonly packetsPerNode: number;
  readonly bytesPerNode: number;
}

/** How fast each update spread, and how much traffic there was. */
export interface CurveReport {
  /** From the last start until all nodes know each other, ms; `undefined` if never. */
  readonly formedMs: number | undefined;
  readonly forming: TrafficRate;
  readonly quiet: TrafficRate;
  readonly join: Curve;
  /** An event in a cluster that has nothing else to gossip. */
  readonly event: Curve;
  /** An event that is sent while all nodes gossip, and so waits for the next round at each. */
  readonly busyEvent: Curve;
  readonly failure: Curve;
  readonly crashed: number;
  /** When each crashed node was first declared failed by another node, ms, ascending. */
  readonly firstDetectionsMs: readonly number[];
  readonly falseFailures: number;
  readonly hash: string;
}

/**
 * In larger clusters, all but `NEWCOMERS` nodes know each other from the start (`formed.ts`),
 * because forming a cluster takes time and memory quadratic in its size.
 */
const FORMED_ABOVE = 2_000;
const NEWCOMERS = 100;
const START_EVERY_MS = 50;
/** Length of the quiet part, ms. Its second half is measured. */
const QUIET_MS = 40_000;
/** Time between two updates, ms. By then gossip has ended. */
const PAUSE_MS = 10_000;
/** Share of a healthy cluster that crashes at the end, and the maximum number of crashes. */
const CRASHED_SHARE = 0.02;
const CRASHED_MAX = 20;

/** Shares of the whole work that are done when each part begins. */
const PARTS = { quiet: 0.66, join: 0.82, event: 0.87, crash: 0.91 } as const;
const FORMING_STEPS = 50;
const FORMING_POWER = 2.5;
/**
 * Share of cluster formation whose cost is the same for each node. It only affects the progress
 * shown.
 */
const FORMING_EVEN = 0.1;

/** Simulates one cluster and follows three updates through it. */
export function measureCurves(options: CurveOptions): CurveReport {
  const { seed, nodes, profile, timing, link, failed } = options;
  const { formedAbove = FORMED_ABOVE } = options;
  const { onPart = () => {} } = options;
  const cluster = new Cluster({
    seed,
    ...(link && { link }),
    settings: { swim: { profile: { ...PROFILES[profile], ...timing } } },
  });
  cluster.addNodes(nodes);
  const views = new Views(cluster);
  const config = cluster.configOf(cluster.node(0));
  const limitMs = repairMs(config, nodes) + detectionMs(config, nodes);

  onPart("the cluster forms", 0);
  const settled = nodes > formedAbove ? nodes - 1 - NEWCOMERS : 0;
  const starting = nodes - 1 - settled;
  const overMs = starting * START_EVERY_MS;
  cluster.startFormed(cluster.nodes.slice(0, settled));
  options.onCluster?.(cluster, overMs);
  cluster.schedule(startPlan(starting, { overMs, first: settled }));
  for (let step = 1; step <= FORMING_STEPS; step++) {
    const done = step / FORMING_STEPS;
    cluster.runUntil(overMs * done);
    // Each node costs more than the one before, because it has more members to learn.
    const share = FORMING_EVEN * done +
      (1 - FORMING_EVEN) * done ** FORMING_POWER;
    onPart("the cluster forms", PARTS.quiet * share);
  }
  const isFormed = cluster.runUntil(overMs + limitMs, () => views.wrong === 0);
  const formedMs = isFormed ? cluster.nowMs - overMs : undefined;
  const forming = rateSince(cluster, { atMs: 0, packets: 0, bytes: 0 });

  onPart("quiet", PARTS.quiet);
  cluster.runUntil(cluster.nowMs + QUIET_MS / 2);
  const before = sentUntilNow(cluster);
  cluster.runUntil(cluster.nowMs + QUIET_MS / 2);
  const quiet = rateSince(cluster, before);

  onPart("a node joins", PARTS.join);
  const newcomer = cluster.node(nodes - 1);
  const join = new Spread(cluster, "member-join", [newcomer.name]);
  cluster.start(newcomer, [cluster.node(0)]);
  cluster.runUntil(cluster.nowMs + limitMs, () => join.isComplete);

  cluster.runUntil(cluster.nowMs + PAUSE_MS);
  const crashed = crashedOf(cluster, failed);
  const crash = () => {
    onPart("nodes crash", PARTS.crash);
    for (const node of crashed) cluster.crash(node);
    return new Spread(
      cluster,
      "member-failed",
      crashed.map(({ name }) => name),
    );
  };
  const send = (name: string) => {
    onPart(`an event is sent: ${name}`, PARTS.event);
    const spread = new Spread(cluster, "user", [name]);
    cluster.perform({ kind: "userEvent", node: 0, name });
    cluster.runUntil(cluster.nowMs + limitMs, () => spread.isComplete);
    return spread.curve;
  };
  const early = failed > 0 ? crash() : undefined;
  const event = send("quiet");
  const busyEvent = send("busy");
  cluster.runUntil(cluster.nowMs + (early === undefined ? PAUSE_MS : 0));
  const failure = early ?? crash();
  cluster.runUntil(cluster.nowMs + limitMs, () => failure.isComplete);
  return {
    formedMs,
    forming,
    quiet,
    join: join.curve,
    event,
    busyEvent,
    failure: failure.curve,
    crashed: crashed.length,
    firstDetectionsMs: failure.firstMs(),
    falseFailures: views.falseFailureCount,
    hash: cluster.fingerprint.text(),
  };
}

/** Picks the nodes that crash, evenly spread, but neither the first nor the last. */
function crashedOf(cluster: Cluster, failed: number): SimNode[] {
  const { length } = cluster.nodes;
  const wanted = failed > 0
    ? Math.ceil(length * failed)
    : Math.min(CRASHED_MAX, Math.ceil(length * CRASHED_SHARE));
  const count = Math.min(wanted, length - 2);
  return Array.from(
    { length: count },
    (_, i) => cluster.node(1 + Math.floor(i * (length - 2) / count)),
  );
}

/** When a share of the nodes had learned of the update, ms; `undefined` if never. */
export function reachedMs(curve: Curve, share: number): number | undefined {
  return curve.timesMs[Math.max(1, Math.ceil(share * curve.of)) - 1];
}

/** The share of nodes that had learned of the update by then, in [0, 1]. */
export function shareAt({ timesMs, of }: Curve, afterMs: number): number {
  const later = timesMs.findIndex((timeMs) => timeMs > afterMs);
  return (later < 0 ? timesMs.length : later) / of;
}

/** Follows an update, from now on, to all nodes that are serving now. */
class Spread implements ClusterObserver {
  readonly curve: { readonly of: number; readonly timesMs: number[] };
  readonly #cluster: Cluster;
  readonly #type: SerfEvent["type"];
  readonly #startMs: number;
  /** By subject, the nodes that know of it, and since when, ms. */
  readonly #known: ReadonlyMap<string, Map<SimNode, number>>;

  /**
   * @param subjects names of the members that the events are about, which do not count
   * as audience, or of a user event
   */
  constructor(
    cluster: Cluster,
    type: SerfEvent["type"],
    subjects: readonly string[],
  ) {
    this.#cluster = cluster;
    this.#type = type;
    this.#startMs = cluster.nowMs;
    this.#known = new Map(subjects.map((name) => [name, new Map()]));
    const audience = cluster.nodes.filter((node) =>
      node.isServing && !this.#known.has(node.name)
    );
    this.curve = { of: audience.length * subjects.length, timesMs: [] };
    cluster.observers.push(this);
  }

  get isComplete(): boolean {
    return this.curve.timesMs.length >= this.curve.of;
  }

  onEvent(node: SimNode, event: SerfEvent): void {
    if (event.type !== this.#type || this.isComplete) return;
    const afterMs = this.#cluster.nowMs - this.#startMs;
    for (const { name } of isMemberEvent(event) ? event.members : [event]) {
      const known = this.#known.get(name);
      if (known === undefined || known.has(node) || name === node.name) {
        continue;
      }
      known.set(node, afterMs);
      this.curve.timesMs.push(afterMs);
    }
  }

  /** When the first node learned of each subject, ms, ascending. */
  firstMs(): number[] {
    return [...this.#known.values()]
      .flatMap((times) => [...times.values()].slice(0, 1))
      .sort((a, b) => a - b);
  }
}

function sentUntilNow(cluster: Cluster) {
  const { packets, packetBytes, streamBytes } = sentBy(cluster);
  return { atMs: cluster.nowMs, packets, bytes: packetBytes + streamBytes };
}

/** The average since then, per node that is up and per second. */
function rateSince(
  cluster: Cluster,
  before: ReturnType<typeof sentUntilNow>,
): TrafficRate {
  const { atMs, packets, bytes } = sentUntilNow(cluster);
  const up = cluster.nodes.filter((node) => node.isUp).length;
  const nodeSeconds = up * (atMs - before.atMs) / 1_000;
  return {
    packetsPerNode: (packets - before.packets) / nodeSeconds,
    bytesPerNode: (bytes - before.bytes) / nodeSeconds,
  };
}

/**
 * An estimate of the time and memory that `measureCurves` needs, so that a run that cannot fit
 * is refused early. The constants were measured with 500 to 5,000 nodes on one CPU of a
 * busy machine. Packet loss adds time.
 */
export interface CurveNeeds {
  readonly seconds: number;
  /** Includes a margin for garbage that is not collected yet. */
  readonly heapBytes: number;
}

/** Cost for each pair of nodes, if all of them join one by one. */
const FORMING = { seconds: 1e-4, heapBytes: 780 } as const;
/** Cost for each node, and below for each pair, if they start as a formed cluster. */
const NODE = { seconds: 0.018, heapBytes: 140_000 } as const;
const PAIR = { seconds: 2.5e-6, heapBytes: 50 } as const;
/** Cost for each node to learn of one join or crash. */
const UPDATE = { seconds: 2.5e-4, heapBytes: 500 } as const;

/** @param failed share of the nodes that crash before the event, see `CurveOptions` */
export function curveNeeds(nodes: number, failed: number): CurveNeeds {
  const pairs = nodes ** 2;
  const updates = NEWCOMERS * nodes + failed * pairs;
  const sum = (what: keyof CurveNeeds) =>
    nodes > FORMED_ABOVE
      ? NODE[what] * nodes + PAIR[what] * pairs + UPDATE[what] * updates
      : FORMING[what] * pairs;
  return { seconds: sum("seconds"), heapBytes: sum("heapBytes") };
}
