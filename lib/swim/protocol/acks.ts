/**
 * The table of ack handlers, by the sequence number of the ping.
 *
 * An ack repeats the sequence number of its ping. The sender of the ping calls `forget` when the
 * answer no longer matters. An ack does not remove its handler, because several pings may share one
 * number.
 *
 * Source: memberlist `state.go` (nextSeqNo, setAckHandler, invokeAckHandler).
 */

import { putNewest } from "../../kit/bounded_map.ts";
import type { Ack } from "../../wire/messages.ts";

/**
 * Maximum number of handlers. This covers 1,024 relayed pings, 256 connectivity tests with two
 * sequence numbers each, 256 crash checks, 512 unreachability checks with two sequence numbers
 * each, our own probes, and 17 s of a leave that waits for acks.
 */
const AWAITED_MAX = 3_328;

type AckListener = (ack: Ack) => void;

export class Acks {
  /** The handlers by sequence number, oldest first. */
  readonly #listeners = new Map<number, AckListener>();
  #lastSeqNo = 0;

  /** Returns a new sequence number without a handler, for a ping whose ack does not matter. */
  nextSeqNo(): number {
    this.#lastSeqNo = (this.#lastSeqNo + 1) >>> 0;
    return this.#lastSeqNo;
  }

  /**
   * Registers a handler for a new sequence number. If the table is full, the oldest handler is
   * dropped, which looks to its owner like a lost ack.
   *
   * @returns the sequence number to put into the ping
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
