/**
 * Watch connections: idle TCP streams between neighbours, whose end reveals a crash at once.
 *
 * When a process ends, its machine closes its connections. So each member opens a watch connection
 * to the next two members on the hash ring that support ring forwarding, and both ends watch it.
 * About four members then learn of a crash within milliseconds, while the next probe of the dead
 * member may be a second away.
 *
 *     new neighbour ──▶ dialing ──ack with `Held`──▶ open ──closed without a goodbye──▶ crash check
 *                        ▲   │                        │                                   │
 *                        │   └──any other end──┐      └──goodbye──┐                       │
 *                        └─────────────────────┴───── backoff ◀───┴───────────────────────┘
 *
 * - A closed connection alone is no evidence. It only starts a crash check (`crash_detector.ts`).
 *   These checks have a budget, because anyone can open and close a connection in a member's
 *   name.
 * - An open connection shows that refused dials come from a firewall. So we send nothing on it
 *   while it is open: a firewall that rejects packets would answer with a reset.
 * - A machine that loses power closes nothing, so its connections look open even after it has
 *   rebooted. We therefore replace a connection when the member announces a new incarnation, which
 *   it does after a restart.
 * - A member that closes a connection on purpose, because the hash ring has changed or it shuts
 *   down, first sends a goodbye (the message `released`). If it is still our neighbour a moment
 *   later, we start the crash check then.
 * - Both ends measure their round trip when the connection opens, so that a crash check knows how
 *   long to wait.
 * - A firewall that closes idle connections causes a crash check and a new dial each time, but the
 *   backoff between the dials grows.
 *
 * Source: our own.
 */

import { EMPTY_BYTES } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { IndirectPing, Ping } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { CrashDetector, WatchStatus } from "./crash_detector.ts";
import type { Descriptor, SwimRecord } from "../protocol/member.ts";
import type { HashRing } from "../ring/hash_ring.ts";
import type { RoundTrips } from "../round_trips/round_trips.ts";
import type { Stream } from "../transport/stream.ts";
import type { Streams } from "../transport/streams.ts";

/** How many watch connections each member opens. */
const OUTBOUND_WATCHES = 2;
/**
 * Maximum number of inbound watch connections. A node usually has two, and more while members
 * disagree about the hash ring.
 */
export const INBOUND_WATCHES_MAX = 16;
/** Wait between a change of the hash ring and our dials, ms, so that the neighbours know it, too. */
const RECONCILE_DELAY_MS = 50;
/** Minimum time between a `#reconcile` that has dialed and the next, ms, to batch changes. */
const RECONCILE_GAP_MS = 1_000;
/**
 * Time from a goodbye to the crash check, as a share of the probe interval. The member would wait
 * about as long for its next probe.
 */
const GOODBYE_WAIT_SHARE = 0.75;
/** The first backoff before a new dial, ms. It doubles each time, up to `BACKOFF_MS_MAX`. */
const BACKOFF_MS = 10_000;
export const BACKOFF_MS_MAX = 600_000;

interface Watch {
  /** The announced address of the member at the other end. */
  readonly address: string;
  /** The open stream; `undefined` while we are dialing or backing off. */
  stream: Stream | undefined;
}

/** A watch connection that we open, and reopen for as long as the member is our neighbour. */
interface OutboundWatch extends Watch {
  readonly name: string;
  /** The member's incarnation when we last dialed it. */
  incarnation: number;
  backoffMs: number;
  /** Fires at the end of the backoff. It is closed when we no longer want the connection. */
  readonly timer: Timer;
}

export class WatchConnections implements WatchStatus {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #crashDetector: CrashDetector;
  readonly #ring: HashRing;
  readonly #roundTrips: RoundTrips;
  /** The connections that we open, and those that others have opened, by the member's name. */
  readonly #outbound = new Map<string, OutboundWatch>();
  readonly #inbound = new Map<string, Watch>();
  /** Names of the members that have just sent a goodbye, and whose crash check may start soon. */
  readonly #saidGoodbye = new Set<string>();
  /** The value of `HashRing.changes` for which we last scheduled `#reconcile`. */
  #ringChanges = 0;
  #isReconcileScheduled = false;
  /** The earliest time for the next `#reconcile`, ms. */
  #reconcileFromMs = Number.NEGATIVE_INFINITY;

  constructor(
    core: SwimCore,
    streams: Streams,
    crashDetector: CrashDetector,
    ring: HashRing,
    roundTrips: RoundTrips,
  ) {
    this.#core = core;
    this.#streams = streams;
    this.#crashDetector = crashDetector;
    this.#ring = ring;
    this.#roundTrips = roundTrips;
  }

  /**
   * Schedules an update of our connections if the hash ring has changed or a connection is stale.
   */
  wake(): void {
    const { deadlines, nowMs } = this.#core;
    const ringChanges = this.#crashDetector.isOn ? this.#ring.changes : 0;
    if (ringChanges === this.#ringChanges && !this.#hasStale()) return;
    this.#ringChanges = ringChanges;
    if (this.#isReconcileScheduled) return;
    this.#isReconcileScheduled = true;
    const atMs = Math.max(nowMs + RECONCILE_DELAY_MS, this.#reconcileFromMs);
    deadlines.add(atMs, () => this.#reconcile());
  }

  isOpenTo({ name, address }: SwimRecord): boolean {
    return [this.#outbound.get(name), this.#inbound.get(name)].some((watch) =>
      watch?.stream !== undefined && watch.address === address
    );
  }

  /** Returns the members that should have a watch connection to a member, in either direction. */
  watchersOf({ node }: SwimRecord): Descriptor[] {
    const after = this.#ring.nextForwarders(node, OUTBOUND_WATCHES);
    const before = this.#ring.nextForwarders(node, OUTBOUND_WATCHES, -1);
    return [...new Set([...after, ...before])];
  }

  /**
   * Answers a member that asks whether we have an open watch connection to a third member. We send
   * an ack if we have, and nothing otherwise.
   */
  answer(request: IndirectPing, from: string): void {
    const { members, replies } = this.#core;
    const member = members.get(request.node);
    if (member === undefined || !this.isOpenTo(member)) return;
    if (!replies.admitPing(from)) return;
    const { seqNo } = request;
    const to = replies.replyAddress(request, from);
    replies.send(to, { kind: "ack", seqNo, payload: EMPTY_BYTES });
  }

  /**
   * Handles a member's request to keep an inbound stream open as a watch connection.
   *
   * @returns whether we keep it open
   */
  accept(stream: Stream, { sourceNode: name }: Ping): boolean {
    const member = this.#core.members.get(name);
    const inbound = this.#inbound;
    const former = inbound.get(name)?.stream;
    const hasCapacity = former !== undefined ||
      inbound.size < INBOUND_WATCHES_MAX;
    if (!this.#crashDetector.isOn || !member?.isLive || !hasCapacity) {
      return false;
    }
    if (former !== undefined) this.#streams.endWithGoodbye(former);
    const { address } = member;
    inbound.set(name, { address, stream });
    this.#roundTrips.measure(member);
    this.#streams.keepOpen(stream, (hasSaidGoodbye) => {
      inbound.delete(name);
      this.#ended(name, hasSaidGoodbye);
    });
    return true;
  }

  /** Closes all watch connections, each with a goodbye. */
  close(): void {
    this.#closeUnwanted(this.#outbound, () => false);
    this.#closeUnwanted(this.#inbound, () => false);
  }

  /** Handles a connection that the peer, or a firewall on the way, has closed. */
  #ended(name: string, hasSaidGoodbye: boolean): void {
    const { config, deadlines, members, metrics, nowMs } = this.#core;
    if (!hasSaidGoodbye) {
      metrics.linesClosed.add();
      this.#crashDetector.watchClosed(name);
      return;
    }
    if (this.#saidGoodbye.has(name)) return;
    this.#saidGoodbye.add(name);
    // During the wait we may learn of a leave or a new neighbour, or a restart may finish.
    const waitMs = GOODBYE_WAIT_SHARE * config.profile.probeIntervalMs;
    deadlines.add(nowMs + waitMs, () => {
      this.#saidGoodbye.delete(name);
      const member = members.get(name);
      const { self } = this.#core;
      if (member === undefined || self === undefined) return;
      if (this.watchersOf(member).includes(self.node)) {
        this.#crashDetector.watchClosed(name);
      }
    });
  }

  /** Whether an open connection may belong to a previous process of the member. */
  #isStale({ name, stream, incarnation }: OutboundWatch): boolean {
    return stream !== undefined &&
      this.#core.members.get(name)?.incarnation !== incarnation;
  }

  #hasStale(): boolean {
    for (const watch of this.#outbound.values()) {
      if (this.#isStale(watch)) return true;
    }
    return false;
  }

  /**
   * Closes the connections that the current hash ring does not call for, and opens missing ones.
   */
  #reconcile(): void {
    this.#isReconcileScheduled = false;
    const { deadlines, members, nowMs, self } = this.#core;
    if (!this.#crashDetector.isOn || !self?.isLive) {
      this.close();
      return;
    }
    const neighbours = this.#ring.nextForwarders(self.node, OUTBOUND_WATCHES)
      .map(({ name }) => members.get(name) as SwimRecord);
    this.#closeUnwanted(
      this.#outbound,
      (member, watch) => neighbours.includes(member) && !this.#isStale(watch),
    );
    // The machine of a dead member may never close its connections.
    this.#closeUnwanted(this.#inbound, (member) => member.isLive);
    for (const { name, address, incarnation } of neighbours) {
      if (this.#outbound.has(name)) continue;
      const watch: OutboundWatch = {
        name,
        address,
        stream: undefined,
        incarnation,
        backoffMs: BACKOFF_MS,
        timer: deadlines.add(Infinity, () => this.#dial(watch)),
      };
      this.#outbound.set(name, watch);
      this.#reconcileFromMs = nowMs + RECONCILE_GAP_MS;
      this.#dial(watch);
    }
  }

  /** Closes the connections to members that have moved, are forgotten, or fail `isWanted`. */
  #closeUnwanted<Kind extends Watch & Partial<OutboundWatch>>(
    watches: Map<string, Kind>,
    isWanted: (member: SwimRecord, watch: Kind) => boolean,
  ): void {
    const { members } = this.#core;
    for (const [name, watch] of watches) {
      const { address, stream, timer } = watch;
      const member = members.get(name);
      if (member?.address === address && isWanted(member, watch)) continue;
      watches.delete(name);
      timer?.close();
      if (stream !== undefined) this.#streams.endWithGoodbye(stream);
    }
  }

  #dial(watch: OutboundWatch): void {
    const { acks, config, members, nowMs } = this.#core;
    watch.incarnation = members.get(watch.name)?.incarnation ?? 0;
    const ping = this.#core.pingTo(watch.name, acks.nextSeqNo());
    this.#streams.open({
      target: watch,
      begin: (stream) => this.#streams.write(stream, { ...ping, hold: true }),
      answered: (stream, message) => {
        const isKeptOpen = message.kind === "ack" && message.held === true;
        if (isKeptOpen) {
          this.#keepOpen(watch, stream);
          return;
        }
        this.#streams.end(stream);
        this.#redialAfterBackoff(watch);
      },
      failed: () => this.#redialAfterBackoff(watch),
    }, nowMs + config.profile.streamTimeoutMs);
  }

  #keepOpen(watch: OutboundWatch, stream: Stream): void {
    if (watch.timer.isClosed) {
      this.#streams.endWithGoodbye(stream);
      return;
    }
    const openedMs = this.#core.nowMs;
    watch.stream = stream;
    const member = this.#core.members.get(watch.name);
    if (member !== undefined) this.#roundTrips.measure(member);
    this.#streams.keepOpen(stream, (hasSaidGoodbye) => {
      watch.stream = undefined;
      this.#ended(watch.name, hasSaidGoodbye);
      if (this.#core.nowMs - openedMs > BACKOFF_MS_MAX) {
        watch.backoffMs = BACKOFF_MS;
      }
      this.#redialAfterBackoff(watch);
    });
  }

  /** Schedules the next dial. The member may not support watch connections, or not know us yet. */
  #redialAfterBackoff(watch: OutboundWatch): void {
    watch.timer.set(this.#core.nowMs + watch.backoffMs);
    watch.backoffMs = Math.min(2 * watch.backoffMs, BACKOFF_MS_MAX);
  }
}
