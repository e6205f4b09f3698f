/**
 * Lines: idle streams between neighbours, which tell them of a crash at once.
 *
 * When a process ends, its machine closes its connections. So each member opens a line to the
 * next two members on the ring that echo, and both ends watch it. About four members then learn
 * of a crash within milliseconds, while a probe of the dead member may be a second away.
 *
 *     a new neighbour ──▶ dialing ──ack with `Held`──▶ held ──closed without a word──▶ inquiry
 *                          ▲   │                        │                                 │
 *                          │   └──any other end──┐      └──released──┐                    │
 *                          └─────────────────────┴───── a rest ◀─────┴────────────────────┘
 *
 * - A closed line alone is no evidence. It begins an inquiry (`crash_evidence.ts`), and these
 *   have a budget, because lines can be forged.
 * - An open line shows that refused dials come from a firewall. So we send nothing on a line
 *   while we hold it: a firewall that rejects packets would answer with a reset.
 * - A machine that loses power closes nothing, and its lines look open even after its reboot. So
 *   we replace a line when the member announces a new incarnation, as it does when it is back.
 * - Whoever gives up a line says so first, when the ring has changed or an agent shuts down. If
 *   the member is still our neighbour a moment later, the inquiry begins then.
 * - A firewall that closes idle connections causes an inquiry and a dial each time, but with
 *   longer and longer rests.
 *
 * Source: our own.
 */

import { EMPTY_BYTES } from "../kit/bytes.ts";
import type { Timer } from "../kit/deadlines.ts";
import type { IndirectPing, Ping } from "../wire/messages.ts";
import type { SwimCore } from "./core.ts";
import type { CrashEvidence, WatchStatus } from "./crash_evidence.ts";
import type { KnownMember } from "./member.ts";
import type { DialHistory } from "./silence_evidence.ts";
import type { Stream } from "./stream.ts";
import type { Streams } from "./streams.ts";

/** Lines that each member opens. */
const OUTBOUND_WATCHES = 2;
/** Most lines that others hold to us: two, and more while members disagree about the ring. */
export const INBOUND_WATCHES_MAX = 16;
/** Time between a change of the ring and a look at our lines, ms. More changes may follow. */
const RECONCILE_DELAY_MS = 1_000;
/**
 * Time from a goodbye on a line to the inquiry, as a share of the probe interval. It is about
 * as long as the member would wait for its next probe.
 */
const GOODBYE_WAIT_SHARE = 0.75;
/** The first rest, ms. Each is twice as long as the last one, up to the longest. */
const BACKOFF_MS = 10_000;
export const BACKOFF_MS_MAX = 600_000;

interface Watch {
  /** Of the member at the other end. */
  readonly address: string;
  /** `undefined` unless both sides hold the line. */
  stream: Stream | undefined;
}

/** A line that we open, for as long as the member is our neighbour. */
interface OutboundWatch extends Watch {
  readonly name: string;
  /** Of the member when we last dialed it. */
  incarnation: number;
  /** Whether our last dial did not get through. */
  isUndialable: boolean;
  backoffMs: number;
  /** Ends the rest. It is closed when we no longer want the line. */
  readonly timer: Timer;
}

export class WatchConnections implements WatchStatus, DialHistory {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #evidence: CrashEvidence;
  /** By the names of the members, as are those that others have opened. */
  readonly #outbound = new Map<string, OutboundWatch>();
  readonly #inbound = new Map<string, Watch>();
  /** Members that have just given up a line, and that we look at in a moment. */
  readonly #saidGoodbye = new Set<string>();
  /** The ring that our lines follow, or will soon; see `HashRing.changes`. */
  #ringChanges = 0;
  #isReconcileScheduled = false;

  constructor(core: SwimCore, streams: Streams, evidence: CrashEvidence) {
    this.#core = core;
    this.#streams = streams;
    this.#evidence = evidence;
  }

  /** Looks at our lines soon, if the ring has changed or a line may be stale. */
  wake(): void {
    const { deadlines, members, nowMs } = this.#core;
    const ringChanges = this.#evidence.isOn ? members.hashRing.changes : 0;
    if (ringChanges === this.#ringChanges && !this.#hasStale()) return;
    this.#ringChanges = ringChanges;
    if (this.#isReconcileScheduled) return;
    this.#isReconcileScheduled = true;
    deadlines.add(nowMs + RECONCILE_DELAY_MS, () => this.#reconcile());
  }

  isOpenTo({ name, address }: KnownMember): boolean {
    return [this.#outbound.get(name), this.#inbound.get(name)].some((watch) =>
      watch?.stream !== undefined && watch.address === address
    );
  }

  watchersOf(member: KnownMember): KnownMember[] {
    const after = this.#core.hashRing.nextEchoing(member, OUTBOUND_WATCHES);
    return [...new Set([...after, ...this.dialersOf(member)])];
  }

  dialersOf(member: KnownMember): KnownMember[] {
    return this.#core.hashRing.nextEchoing(member, OUTBOUND_WATCHES, -1);
  }

  isUndialable({ name }: KnownMember): boolean {
    return this.#outbound.get(name)?.isUndialable ?? false;
  }

  /** A witness asks whether we hold a line to a member. We answer only if we do. */
  answer(request: IndirectPing, from: string): void {
    const { members, replies } = this.#core;
    const member = members.get(request.node);
    if (member === undefined || !this.isOpenTo(member)) return;
    if (!replies.admitPing(from)) return;
    const { seqNo } = request;
    const to = replies.replyAddress(request, from);
    replies.send(to, { kind: "ack", seqNo, payload: EMPTY_BYTES });
  }

  /** A member wants to hold a line. @returns whether we hold it, too */
  accept(stream: Stream, { sourceNode: name }: Ping): boolean {
    const member = this.#core.members.get(name);
    const inbound = this.#inbound;
    const former = inbound.get(name)?.stream;
    const hasCapacity = former !== undefined ||
      inbound.size < INBOUND_WATCHES_MAX;
    if (!this.#evidence.isOn || !member?.isLive || !hasCapacity) return false;
    if (former !== undefined) this.#streams.endWithGoodbye(former);
    const { address } = member;
    inbound.set(name, { address, stream });
    this.#streams.keepOpen(stream, (hasSaidGoodbye) => {
      inbound.delete(name);
      this.#ended(name, hasSaidGoodbye);
    });
    return true;
  }

  close(): void {
    this.#closeUnwanted(this.#outbound, () => false);
    this.#closeUnwanted(this.#inbound, () => false);
  }

  /** The other side, or something on the way, has ended a line. */
  #ended(name: string, hasSaidGoodbye: boolean): void {
    const { config, deadlines, members, metrics, nowMs } = this.#core;
    if (!hasSaidGoodbye) {
      metrics.linesClosed.add();
      return this.#evidence.watchClosed(name);
    }
    if (this.#saidGoodbye.has(name)) return;
    this.#saidGoodbye.add(name);
    // The wait lets the news of a leave or of a new neighbour arrive, or a restart finish.
    const waitMs = GOODBYE_WAIT_SHARE * config.profile.probeIntervalMs;
    deadlines.add(nowMs + waitMs, () => {
      this.#saidGoodbye.delete(name);
      const member = members.get(name);
      const { self } = this.#core;
      if (member === undefined || self === undefined) return;
      if (this.watchersOf(member).includes(self)) {
        this.#evidence.watchClosed(name);
      }
    });
  }

  /** Whether a line of ours may lead to an earlier life of the member. */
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

  #reconcile(): void {
    this.#isReconcileScheduled = false;
    const { deadlines, members, self } = this.#core;
    if (!this.#evidence.isOn || !self?.isLive) return this.close();
    const neighbours = members.hashRing.nextEchoing(self, OUTBOUND_WATCHES);
    this.#closeUnwanted(
      this.#outbound,
      (member, watch) => neighbours.includes(member) && !this.#isStale(watch),
    );
    // The machine of a dead member may never close its lines.
    this.#closeUnwanted(this.#inbound, (member) => member.isLive);
    for (const { name, address, incarnation } of neighbours) {
      if (this.#outbound.has(name)) continue;
      const watch: OutboundWatch = {
        name,
        address,
        stream: undefined,
        incarnation,
        isUndialable: false,
        backoffMs: BACKOFF_MS,
        timer: deadlines.add(Infinity, () => this.#dial(watch)),
      };
      this.#outbound.set(name, watch);
      this.#dial(watch);
    }
  }

  /** Gives up the lines to members that have moved, or that are not wanted. */
  #closeUnwanted<Kind extends Watch & Partial<OutboundWatch>>(
    watches: Map<string, Kind>,
    isWanted: (member: KnownMember, watch: Kind) => boolean,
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
      begin: (stream) => {
        watch.isUndialable = false;
        this.#streams.write(stream, { ...ping, hold: true });
      },
      answered: (stream, message) => {
        const isKeptOpen = message.kind === "ack" && message.held === true;
        if (isKeptOpen) return this.#keepOpen(watch, stream);
        this.#streams.end(stream);
        this.#redialAfterBackoff(watch);
      },
      failed: ({ isDialed }) => {
        watch.isUndialable = !isDialed;
        this.#redialAfterBackoff(watch);
      },
    }, nowMs + config.profile.streamTimeoutMs);
  }

  #keepOpen(watch: OutboundWatch, stream: Stream): void {
    if (watch.timer.isClosed) return this.#streams.endWithGoodbye(stream);
    const openedMs = this.#core.nowMs;
    watch.stream = stream;
    this.#streams.keepOpen(stream, (hasSaidGoodbye) => {
      watch.stream = undefined;
      this.#ended(watch.name, hasSaidGoodbye);
      if (this.#core.nowMs - openedMs > BACKOFF_MS_MAX) {
        watch.backoffMs = BACKOFF_MS;
      }
      this.#redialAfterBackoff(watch);
    });
  }

  /** Dials again after a while. The member may be too old for lines, or not know us yet. */
  #redialAfterBackoff(watch: OutboundWatch): void {
    watch.timer.set(this.#core.nowMs + watch.backoffMs);
    watch.backoffMs = Math.min(2 * watch.backoffMs, BACKOFF_MS_MAX);
  }
}
