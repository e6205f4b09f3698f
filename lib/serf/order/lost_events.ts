/**
 * Counts the user events that are lost for certain: they were sent, they have not been delivered
 * here, and their Lamport time is too old for any member to bring them.
 *
 * A gap in the Lamport times proves nothing, because some times are never used. We know that an
 * event was sent if a later one links to it, or if it has arrived and was dropped. A dropped event
 * is usually a late copy of a delivered one. To tell them apart, we keep the hashes of delivered
 * events for longer than the events themselves.
 */

import { forgetOldest } from "../../kit/bounded_map.ts";
import { LINK_HASH, type LinkedEvent } from "./event_link.ts";

/** Maximum number of hashes. Losses before the oldest of them go unnoticed. */
const SETTLED_MAX = 4_096;
/** Maximum number of missing events. Beyond this, the oldest is forgotten. */
const MISSING_MAX = 1_024;

export class LostEvents {
  /** The Lamport times of the events that were delivered or counted, by `keyOf`, oldest first. */
  readonly #settled = new Map<number, bigint>();
  /** Likewise, the events that were sent but not delivered. */
  readonly #missing = new Map<number, bigint>();
  /** Events with a lower Lamport time are never counted. */
  #fromTime = 0n;

  /** Starts again, for a node that need not have the events before `fromTime`. */
  restart(fromTime: bigint): void {
    this.#missing.clear();
    this.#fromTime = fromTime;
  }

  noteDelivered(event: LinkedEvent): void {
    this.#settle(keyOf(event), event.ltime);
  }

  /** Notes evidence that an event was sent. */
  noteSent(event: LinkedEvent): void {
    const key = keyOf(event);
    if (event.ltime < this.#fromTime || this.#settled.has(key)) return;
    this.#missing.set(key, event.ltime);
    forgetOldest(this.#missing, MISSING_MAX);
  }

  /**
   * Returns how many events were lost since the last call.
   *
   * @param firstTime events with a lower Lamport time can no longer be delivered
   * @param cutoffTime events with a lower Lamport time are not meant for this node
   */
  take(firstTime: bigint, cutoffTime: bigint): number {
    let count = 0;
    for (const [key, ltime] of this.#missing) {
      if (ltime >= firstTime) continue;
      this.#settle(key, ltime);
      if (ltime >= cutoffTime) count++;
    }
    return count;
  }

  get hasMissing(): boolean {
    return this.#missing.size > 0;
  }

  #settle(key: number, ltime: bigint): void {
    this.#missing.delete(key);
    this.#settled.set(key, ltime);
    if (this.#settled.size <= SETTLED_MAX) return;
    const [[oldestKey, oldestTime] = [key, ltime]] = this.#settled;
    this.#settled.delete(oldestKey);
    if (oldestTime >= this.#fromTime) this.#fromTime = oldestTime + 1n;
  }
}

/** A number, because a string would take several times the memory. */
function keyOf({ ltime, hash }: LinkedEvent): number {
  return Number(BigInt.asUintN(32, ltime)) * LINK_HASH + hash % LINK_HASH;
}
