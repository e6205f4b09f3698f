/**
 * Who waits for which ack.
 *
 * Each ping has a number, and its ack repeats it. The sender forgets the number when the answer
 * no longer matters. An ack does not remove it, because several pings may share a number.
 *
 * Source: memberlist `state.go` (nextSeqNo, setAckHandler, invokeAckHandler).
 */

import { putNewest } from "../kit/newest.ts";
import type { Ack } from "../wire/messages.ts";

/**
 * Numbers awaited at a time. Enough for 1,024 relayed pings, 256 trials of two pings, 256
 * inquiries into crashes and 304 into silence, 512 unreachable members, our own probes, and 17 s of a leave that looks for a receipt.
 */
const AWAITED_MAX = 3_072;

type AckListener = (ack: Ack) => void;

export class Acks {
  /** By number, oldest first. */
  readonly #listeners = new Map<number, AckListener>();
  #lastSeqNo = 0;

  /** A number for a ping whose ack does not matter. */
  nextSeqNo(): number {
    this.#lastSeqNo = (this.#lastSeqNo + 1) >>> 0;
    return this.#lastSeqNo;
  }

  /**
   * Waits for acks. If too many are awaited, the oldest number is forgotten, as if its member
   * did not answer. @returns the number for the ping
   */
  expect(onAck: AckListener): number {
    const seqNo = this.nextSeqNo();
    putNewest(this.#listeners, seqNo, onAck, AWAITED_MAX);
    return seqNo;
  }

  arrived(ack: Ack): void {
    this.#listeners.get(ack.seqNo)?.(ack);
  }

  forget(seqNo: number): void {
    this.#listeners.delete(seqNo);
  }
}
