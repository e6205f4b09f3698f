/**
 * One crash check: tests a member's process with pings, and its machine with TCP dials. This file
 * handles the messages and timers. The rules that decide when refused dials prove a crash are in
 * `crash_detector.ts`.
 */

import { assert } from "../../kit/assert.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { Ping } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { SwimRecord } from "../protocol/member.ts";
import type { DialListener } from "../transport/stream.ts";
import type { Streams } from "../transport/streams.ts";

/**
 * How a crash check has ended.
 *
 * - `confirmed`: the process has crashed.
 * - `answered`: the member has shown a sign of life.
 * - `unclear`: the check was inconclusive, so the ordinary suspicion timeout applies.
 */
export type CrashCheckResult = "confirmed" | "answered" | "unclear";

export interface CrashCheckListener {
  /** The timer has fired, and the member has shown no sign of life. */
  onDue(): void;
  /** A dial of this check has ended, perhaps after the check. */
  readonly onDial: DialListener;
  /** The member has answered over a stream, perhaps after this check and during another. */
  onAnswer(): void;
  /** Called once. */
  onEnd(how: CrashCheckResult): void;
}

export class CrashCheck {
  readonly name: string;
  /** The member's incarnation at the start. A newer one is a sign of life. */
  readonly incarnation: number;
  /** The same for all pings of this check, and for the requests to other members. */
  readonly seqNo: number;
  /** Fires when the last ping is overdue. A check always waits for this timer or a dial. */
  readonly timer: Timer;
  /** The member's address at the start. Our findings say nothing about another address. */
  readonly #address: string;
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #listener: CrashCheckListener;
  /** Dials that have no outcome yet. */
  #dials = 0;

  /** Sends nothing yet. The caller must dial or set the timer. */
  constructor(
    core: SwimCore,
    streams: Streams,
    member: SwimRecord,
    listener: CrashCheckListener,
  ) {
    this.#core = core;
    this.#streams = streams;
    this.#listener = listener;
    this.name = member.name;
    this.incarnation = member.incarnation;
    this.#address = member.address;
    this.seqNo = core.acks.expect(() => this.end("answered"));
    this.timer = core.deadlines.add(Infinity, () => this.#due());
  }

  /** Whether the check has neither a timer nor a dial, so that it would never end. */
  get isStalled(): boolean {
    return !this.timer.isClosed && !this.timer.isSet && this.#dials === 0;
  }

  /** A ping whose ack ends this check. */
  get ping(): Ping {
    return this.#core.pingTo(this.name, this.seqNo);
  }

  /**
   * Opens a stream and pings over it: HashiCorp's agents log a stream without a message.
   *
   * @param waitMs how long to wait for the dial and the ack
   */
  dial(waitMs: number): void {
    const member = { name: this.name, address: this.#address };
    let isDialing = true;
    this.#dials++;
    this.#streams.ping(member, this.ping, this.#core.nowMs + waitMs, {
      onDial: (dialed, outcome) => {
        // A stream is dialed a second time if the peer has another key.
        if (isDialing) this.#dials--;
        isDialing = false;
        // The member may have moved, or have been forgotten.
        if (dialed === undefined) this.end("unclear");
        this.#listener.onDial(dialed, outcome);
      },
      onAnswer: () => this.#listener.onAnswer(),
    });
  }

  /** Does nothing if the check is over. */
  end(how: CrashCheckResult): void {
    if (this.timer.isClosed) return;
    this.#core.acks.forget(this.seqNo);
    this.timer.close();
    this.#listener.onEnd(how);
  }

  #due(): void {
    const member = this.#core.members.get(this.name);
    if (!member?.isLive || member.address !== this.#address) {
      this.end("unclear");
    } else if (member.incarnation !== this.incarnation) this.end("answered");
    else this.#listener.onDue();
    assert(!this.isStalled, "a crash check waits for its timer or a dial");
  }
}
