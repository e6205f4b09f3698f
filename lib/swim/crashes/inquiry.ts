/**
 * Inquiries: the one way in which we ask a member's process (with pings) and its machine (with
 * dials) whether they are still there.
 *
 *                    ┌── an ack, or a ping of the member ──▶ over: the member lives
 *     ping and dial ─┼── dials are refused ────────────────▶ its process may have crashed
 *                    └── nothing at all ───────────────────▶ its machine may be gone
 *
 * This file sends, waits and ends. The rules that turn refusals into a death are in
 * `crash_evidence.ts`, and those that turn silence into `unreachable` in `silence_evidence.ts`.
 * Each keeps its own count, so that silence never counts towards a death.
 */

import type { Timer } from "../../kit/deadlines.ts";
import type { Ping } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { KnownMember, Member } from "../protocol/member.ts";
import type { DialListener } from "../transport/stream.ts";
import type { Streams } from "../transport/streams.ts";

/**
 * How an inquiry has ended.
 *
 * - `confirmed`: the process has crashed, or the machine is silent, depending on the rules.
 * - `answered`: the member has shown a sign of life.
 * - `unclear`: the inquiry has found nothing, so the ordinary suspicion decides.
 */
export type InquiryEnd = "confirmed" | "answered" | "unclear";

/** The callbacks that decide what one inquiry sends, and when it ends. */
export interface InquiryRules {
  /** The timer has fired, and the member has shown no sign of life. */
  onDue(): void;
  /** A dial of this inquiry has ended, perhaps after the inquiry. */
  readonly onDial: DialListener;
  /** Called once. */
  onEnd(how: InquiryEnd): void;
}

/** All running inquiries. Their owners limit how many they open. */
export class Inquiries {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #running = new Map<KnownMember, Set<Inquiry>>();

  constructor(core: SwimCore, streams: Streams) {
    this.#core = core;
    this.#streams = streams;
  }

  /** Sends nothing yet. The caller must dial or set the timer. */
  open(known: KnownMember, rules: InquiryRules): Inquiry {
    const member = this.#core.members.writable(known);
    const running = this.#running.get(member) ?? new Set();
    const inquiry = new Inquiry(this.#core, this.#streams, member, {
      ...rules,
      onAnswer: () => this.answered(member),
      onEnd: (how) => {
        running.delete(inquiry);
        if (running.size === 0) this.#running.delete(member);
        rules.onEnd(how);
      },
    });
    this.#running.set(member, running.add(inquiry));
    return inquiry;
  }

  /** The member has shown that it lives. Ends all inquiries about it. */
  answered(member: KnownMember): void {
    const running = this.#running.get(member);
    if (running === undefined) return;
    for (const inquiry of [...running]) inquiry.end("answered");
  }

  /** Names the members whose inquiry has neither a timer nor a dial. The simulator expects none. */
  stalled(): string[] {
    if (this.#running.size === 0) return [];
    return [...this.#running.values()].flatMap((running) => [...running])
      .filter(({ isStalled }) => isStalled).map(({ member }) => member.name);
  }
}

interface InquiryListener extends InquiryRules {
  /** The member has answered over a stream, perhaps after this inquiry and during another. */
  onAnswer(): void;
}

export class Inquiry {
  readonly member: Member;
  /** The member's incarnation at the start. A newer one is a sign of life. */
  readonly incarnation: number;
  /** The same for all pings of this inquiry, and for the requests to other members. */
  readonly seqNo: number;
  /** Fires when the last ping is overdue. An inquiry always waits for this timer or a dial. */
  readonly timer: Timer;
  /** The member's address at the start. Our findings say nothing about another address. */
  readonly #address: string;
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #rules: InquiryListener;
  /** Dials that have no outcome yet. */
  #dials = 0;

  constructor(
    core: SwimCore,
    streams: Streams,
    member: Member,
    rules: InquiryListener,
  ) {
    this.#core = core;
    this.#streams = streams;
    this.#rules = rules;
    this.member = member;
    this.incarnation = member.incarnation;
    this.#address = member.address;
    this.seqNo = core.acks.expect(() => this.end("answered"));
    this.timer = core.deadlines.add(Infinity, () => this.#due());
  }

  get isStalled(): boolean {
    return !this.timer.isSet && this.#dials === 0;
  }

  /** A ping whose ack ends this inquiry. */
  get ping(): Ping {
    return this.#core.pingTo(this.member.name, this.seqNo);
  }

  /** Opens a stream and pings over it: HashiCorp's agents log a stream without a message. */
  dial(): void {
    const { nowMs, roundTrips } = this.#core;
    const { member } = this;
    const waitMs = 2 * roundTrips.overdueMs(member);
    let isDialing = true;
    this.#dials++;
    this.#streams.ping(member, this.ping, nowMs + waitMs, {
      onDial: (dialed, outcome) => {
        // A stream is dialed a second time if the peer has another key.
        if (isDialing) this.#dials--;
        isDialing = false;
        // The member may have moved, or have been forgotten.
        if (dialed !== member) this.end("unclear");
        this.#rules.onDial(dialed, outcome);
      },
      onAnswer: () => this.#rules.onAnswer(),
    });
  }

  /** Does nothing if the inquiry is over. */
  end(how: InquiryEnd): void {
    if (this.timer.isClosed) return;
    this.#core.acks.forget(this.seqNo);
    this.timer.close();
    // The answer of a witness may confirm it between two timeouts.
    const isOutdated = how === "confirmed" && this.#hasMoved;
    this.#rules.onEnd(isOutdated ? "unclear" : how);
  }

  get #hasMoved(): boolean {
    return this.member.address !== this.#address;
  }

  #due(): void {
    const { isLive, incarnation } = this.member;
    if (!isLive || this.#hasMoved) this.end("unclear");
    else if (incarnation !== this.incarnation) this.end("answered");
    else this.#rules.onDue();
  }
}
