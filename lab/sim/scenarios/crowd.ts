/**
 * Measures a mass join: how quickly members learn of events and new members, and how much the
 * busiest member sends.
 *
 * `measureCrowd` begins with members that know each other already, because thousands
 * that join one after the other take hours of real time.
 */

import { Random } from "../../../lib/kit/random.ts";
import { isMemberEvent, type SerfEvent } from "../../../lib/serf/event.ts";
import { Cluster, type ClusterObserver } from "../../../lib/sim/cluster.ts";
import type { Lifecycle } from "../../../lib/sim/cluster_options.ts";
import type { SimNode } from "../../../lib/sim/node.ts";

export interface CrowdOptions {
  readonly seed: number;
  /** Members that are there before the others; they send and hear the events. */
  readonly settled: readonly SimNode[];
  /** Between these instants, virtual ms, the others start, and events are sent. */
  readonly fromMs: number;
  readonly untilMs: number;
}

/** At most so many events, */
const EVENTS_MAX = 40;
/** and one in this time, ms, so that they do not hinder each other. */
const EVENT_EVERY_MS = 300;
const SECOND_MS = 1_000;

/** An update in transit to the settled members. */
interface Update {
  readonly startMs: number;
  /** How many have not heard it. */
  waiting: number;
}

/** Watches a cluster while others join, and sends events in it. */
export class Crowd implements ClusterObserver {
  /** From each event until the last settled member had it, ms. */
  readonly eventMs: number[] = [];
  /** From each start of another member until the last settled one knew it, ms. */
  readonly joinMs: number[] = [];
  /** Most packets and bytes that any member sent in one second. */
  readonly busiest = { packets: 0, bytes: 0 };
  readonly #cluster: Cluster;
  readonly #settled: ReadonlySet<SimNode>;
  readonly #untilMs: number;
  /** By the type of the event, and what it is about. */
  readonly #updates = new Map<string, Update>();

  /** @param cluster with all its nodes */
  constructor(cluster: Cluster, options: CrowdOptions) {
    const { seed, settled, fromMs, untilMs } = options;
    this.#cluster = cluster;
    this.#settled = new Set(settled);
    this.#untilMs = untilMs;
    cluster.observers.push(this);
    const random = new Random(seed);
    const overMs = untilMs - fromMs;
    const events = Math.min(EVENTS_MAX, Math.ceil(overMs / EVENT_EVERY_MS));
    for (let i = 0; i < events; i++) {
      const share = (i + random.fraction()) / events;
      const sender = settled[random.below(settled.length)] as SimNode;
      cluster.after(fromMs - cluster.nowMs + share * overMs, () => {
        const name = `crowd${i}`;
        this.#follow(`user ${name}`);
        cluster.perform({ kind: "userEvent", node: sender.index, name });
      });
    }
    this.#meter(cluster.nodes.map(sentBy));
  }

  /** Events and joins that some settled member has not heard of. */
  get missed(): number {
    return this.#updates.size;
  }

  #follow(news: string): void {
    const startMs = this.#cluster.nowMs;
    this.#updates.set(news, { startMs, waiting: this.#settled.size });
  }

  onLifecycle(node: SimNode, change: Lifecycle): void {
    if (change !== "started" || this.#settled.has(node)) return;
    if (this.#cluster.nowMs > this.#untilMs) return;
    this.#follow(`member-join ${node.name}`);
  }

  onEvent(node: SimNode, event: SerfEvent): void {
    if (!this.#settled.has(node)) return;
    if (event.type === "user") {
      this.#heard(`user ${event.name}`, this.eventMs);
    } else if (isMemberEvent(event) && event.type === "member-join") {
      for (const { name } of event.members) {
        this.#heard(`member-join ${name}`, this.joinMs);
      }
    }
  }

  #heard(about: string, timesMs: number[]): void {
    const news = this.#updates.get(about);
    if (news === undefined || --news.waiting > 0) return;
    this.#updates.delete(about);
    timesMs.push(this.#cluster.nowMs - news.startMs);
  }

  /** Looks at all members once a second until the last one has started. */
  #meter(before: readonly Sent[]): void {
    this.#cluster.after(SECOND_MS, () => {
      const now = this.#cluster.nodes.map(sentBy);
      for (const [i, { packets, bytes }] of now.entries()) {
        const earlier = before[i] as Sent;
        const { busiest } = this;
        busiest.packets = Math.max(busiest.packets, packets - earlier.packets);
        busiest.bytes = Math.max(busiest.bytes, bytes - earlier.bytes);
      }
      if (this.#cluster.nowMs < this.#untilMs) this.#meter(now);
    });
  }
}

interface Sent {
  readonly packets: number;
  /** In packets and streams. */
  readonly bytes: number;
}

function sentBy({ traffic }: SimNode): Sent {
  const { packetsOut, bytesOut, streamBytesOut } = traffic;
  return { packets: packetsOut, bytes: bytesOut + streamBytesOut };
}

// --- A large cluster ------------------------------------------------------------

export interface CrowdReport {
  /** Members that knew each other, and those that joined them. */
  readonly settled: number;
  readonly newcomers: number;
  readonly crowd: Crowd;
  /** From the last start until everybody knew everybody, ms; `undefined` if never. */
  readonly completeMs: number | undefined;
  /** How often a live member was called failed. */
  readonly falseFailures: number;
  readonly hash: string;
}

/** Share of the members that join the others, and how many at most. */
const NEWCOMERS_SHARE = 0.2;
const NEWCOMERS_MAX = 200;
const JOIN_EVERY_MS = 50;
/** Longest wait until everybody knows everybody, ms. */
const REST_MS = 120_000;
/** Time in which the settled members become quiet, ms. */
const QUIET_MS = 20_000;

/** A fifth of the members, at most 200, joins the others, 20 a second. */
export function measureCrowd(
  options: { readonly seed: number; readonly nodes: number },
): CrowdReport {
  const { seed, nodes } = options;
  const cluster = new Cluster({ seed });
  const all = cluster.addNodes(nodes);
  const newcomers = Math.min(
    Math.round(nodes * NEWCOMERS_SHARE),
    NEWCOMERS_MAX,
  );
  const settled = all.slice(0, nodes - newcomers);
  cluster.startFormed(settled);

  let falseFailures = 0;
  let known = 0;
  cluster.observers.push({
    onEvent: (_, event) => {
      if (!isMemberEvent(event)) return;
      const { length } = event.members;
      if (event.type === "member-failed") falseFailures += length;
      if (event.type === "member-join") known += length;
    },
  });
  cluster.runUntil(cluster.nowMs + QUIET_MS);
  const fromMs = cluster.nowMs;
  const untilMs = fromMs + newcomers * JOIN_EVERY_MS;
  const crowd = new Crowd(cluster, { seed, settled, fromMs, untilMs });
  for (const [i, node] of all.slice(settled.length).entries()) {
    const [host] = settled;
    cluster.after(i * JOIN_EVERY_MS, () => cluster.start(node, host && [host]));
  }
  cluster.runUntil(untilMs);
  // Everybody hears of each newcomer, and newcomers of all the others, themselves too.
  const expected = newcomers * (settled.length + nodes);
  const isComplete = cluster.runUntil(
    untilMs + REST_MS,
    () => known >= expected && crowd.missed === 0,
  );
  return {
    settled: settled.length,
    newcomers,
    crowd,
    completeMs: isComplete ? cluster.nowMs - untilMs : undefined,
    falseFailures,
    hash: cluster.fingerprint.text(),
  };
}
