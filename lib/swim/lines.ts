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
import type { CrashEvidence, Watch } from "./crash_evidence.ts";
import type { KnownMember } from "./member.ts";
import type { DialHistory } from "./silence_evidence.ts";
import type { Stream } from "./stream.ts";
import type { Streams } from "./streams.ts";

/** Lines that each member opens. */
const OURS = 2;
/** Most lines that others hold to us: two, and more while members disagree about the ring. */
export const THEIRS_MAX = 16;
/** Time between a change of the ring and a look at our lines, ms. More changes may follow. */
const CALM_MS = 1_000;
/**
 * Time from a goodbye on a line to the inquiry, as a share of the probe interval. It is about
 * as long as the member would wait for its next probe.
 */
const RELEASE_SHARE = 0.75;
/** The first rest, ms. Each is twice as long as the last one, up to the longest. */
const REST_MS = 10_000;
export const REST_MS_MAX = 600_000;

interface Line {
  /** Of the member at the other end. */
  readonly address: string;
  /** `undefined` unless both sides hold the line. */
  stream: Stream | undefined;
}

/** A line that we open, for as long as the member is our neighbour. */
interface OurLine extends Line {
  readonly name: string;
  /** Of the member when we last dialed it. */
  incarnation: number;
  /** Whether our last dial did not get through. */
  isUndialable: boolean;
  restMs: number;
  /** Ends the rest. It is closed when we no longer want the line. */
  readonly timer: Timer;
}

export class Lines implements Watch, DialHistory {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #evidence: CrashEvidence;
  /** By the names of the members, as are those that others have opened. */
  readonly #ours = new Map<string, OurLine>();
  readonly #theirs = new Map<string, Line>();
  /** Members that have just given up a line, and that we look at in a moment. */
  readonly #released = new Set<string>();
  /** The ring that our lines follow, or will soon; see `Ring.changes`. */
  #ring = 0;
  #isFollowing = false;

  constructor(core: SwimCore, streams: Streams, evidence: CrashEvidence) {
    this.#core = core;
    this.#streams = streams;
    this.#evidence = evidence;
  }

  /** Looks at our lines soon, if the ring has changed or a line may be stale. */
  wake(): void {
    const { deadlines, members, nowMs } = this.#core;
    const ring = this.#evidence.isOn ? members.ring.changes : 0;
    if (ring === this.#ring && !this.#hasStale()) return;
    this.#ring = ring;
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    deadlines.add(nowMs + CALM_MS, () => this.#follow());
  }

  isOpenTo({ name, address }: KnownMember): boolean {
    return [this.#ours.get(name), this.#theirs.get(name)].some((line) =>
      line?.stream !== undefined && line.address === address
    );
  }

  watchersOf(member: KnownMember): KnownMember[] {
    const after = this.#core.members.ring.following(member, OURS);
    return [...new Set([...after, ...this.dialersOf(member)])];
  }

  dialersOf(member: KnownMember): KnownMember[] {
    return this.#core.members.ring.following(member, OURS, -1);
  }

  isUndialable({ name }: KnownMember): boolean {
    return this.#ours.get(name)?.isUndialable ?? false;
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
    const theirs = this.#theirs;
    const former = theirs.get(name)?.stream;
    const hasRoom = former !== undefined || theirs.size < THEIRS_MAX;
    if (!this.#evidence.isOn || !member?.isLive || !hasRoom) return false;
    if (former !== undefined) this.#streams.release(former);
    const { address } = member;
    theirs.set(name, { address, stream });
    this.#streams.hold(stream, (isReleased) => {
      theirs.delete(name);
      this.#ended(name, isReleased);
    });
    return true;
  }

  close(): void {
    this.#giveUpBut(this.#ours, () => false);
    this.#giveUpBut(this.#theirs, () => false);
  }

  /** The other side, or something on the way, has ended a line. */
  #ended(name: string, isReleased: boolean): void {
    const { config, deadlines, members, metrics, nowMs } = this.#core;
    if (!isReleased) {
      metrics.linesClosed.add();
      return this.#evidence.lineClosed(name);
    }
    if (this.#released.has(name)) return;
    this.#released.add(name);
    // The wait lets the news of a leave or of a new neighbour arrive, or a restart finish.
    const waitMs = RELEASE_SHARE * config.profile.probeIntervalMs;
    deadlines.add(nowMs + waitMs, () => {
      this.#released.delete(name);
      const member = members.get(name);
      const { self } = this.#core;
      if (member === undefined || self === undefined) return;
      if (this.watchersOf(member).includes(self)) {
        this.#evidence.lineClosed(name);
      }
    });
  }

  /** Whether a line of ours may lead to an earlier life of the member. */
  #isStale({ name, stream, incarnation }: OurLine): boolean {
    return stream !== undefined &&
      this.#core.members.get(name)?.incarnation !== incarnation;
  }

  #hasStale(): boolean {
    for (const line of this.#ours.values()) {
      if (this.#isStale(line)) return true;
    }
    return false;
  }

  #follow(): void {
    this.#isFollowing = false;
    const { deadlines, members, self } = this.#core;
    if (!this.#evidence.isOn || !self?.isLive) return this.close();
    const neighbours = members.ring.following(self, OURS);
    this.#giveUpBut(
      this.#ours,
      (member, line) => neighbours.includes(member) && !this.#isStale(line),
    );
    // The machine of a dead member may never close its lines.
    this.#giveUpBut(this.#theirs, (member) => member.isLive);
    for (const { name, address, incarnation } of neighbours) {
      if (this.#ours.has(name)) continue;
      const line: OurLine = {
        name,
        address,
        stream: undefined,
        incarnation,
        isUndialable: false,
        restMs: REST_MS,
        timer: deadlines.add(Infinity, () => this.#dial(line)),
      };
      this.#ours.set(name, line);
      this.#dial(line);
    }
  }

  /** Gives up the lines to members that have moved, or that are not wanted. */
  #giveUpBut<Kind extends Line & Partial<OurLine>>(
    lines: Map<string, Kind>,
    isWanted: (member: KnownMember, line: Kind) => boolean,
  ): void {
    const { members } = this.#core;
    for (const [name, line] of lines) {
      const { address, stream, timer } = line;
      const member = members.get(name);
      if (member?.address === address && isWanted(member, line)) continue;
      lines.delete(name);
      timer?.close();
      if (stream !== undefined) this.#streams.release(stream);
    }
  }

  #dial(line: OurLine): void {
    const { acks, config, members, nowMs } = this.#core;
    line.incarnation = members.get(line.name)?.incarnation ?? 0;
    const ping = this.#core.pingTo(line.name, acks.nextSeqNo());
    this.#streams.open({
      target: line,
      begin: (stream) => {
        line.isUndialable = false;
        this.#streams.write(stream, { ...ping, hold: true });
      },
      answered: (stream, message) => {
        const isHeld = message.kind === "ack" && message.held === true;
        if (isHeld) return this.#hold(line, stream);
        this.#streams.end(stream);
        this.#rest(line);
      },
      failed: ({ isDialed }) => {
        line.isUndialable = !isDialed;
        this.#rest(line);
      },
    }, nowMs + config.profile.streamTimeoutMs);
  }

  #hold(line: OurLine, stream: Stream): void {
    if (line.timer.isClosed) return this.#streams.release(stream);
    const heldMs = this.#core.nowMs;
    line.stream = stream;
    this.#streams.hold(stream, (isReleased) => {
      line.stream = undefined;
      this.#ended(line.name, isReleased);
      if (this.#core.nowMs - heldMs > REST_MS_MAX) line.restMs = REST_MS;
      this.#rest(line);
    });
  }

  /** Dials again after a while. The member may be too old for lines, or not know us yet. */
  #rest(line: OurLine): void {
    line.timer.set(this.#core.nowMs + line.restMs);
    line.restMs = Math.min(2 * line.restMs, REST_MS_MAX);
  }
}
