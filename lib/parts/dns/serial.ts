/**
 * The serial number of the zone: the time in seconds. Pure: the caller gives the time.
 *
 * A secondary copies the zone only if the serial is higher than its own, so the serial must
 * grow over restarts, although the agent stores nothing. Therefore it grows at most once in a
 * second, and never passes the clock. Further changes in that second share the next serial.
 *
 * It can still be ahead: the clock may be set back, or a secondary may have a higher serial
 * from an earlier run. It then grows by one, until the clock has caught up.
 *
 * Source: RFC 1982 (serial numbers).
 */

import { isNewer } from "./answer.ts";

export class ZoneSerial {
  #value: number;
  /** The second of the clock in which it has grown last. */
  #second: number;

  /** An earlier run may have used this second, so the serial first grows in the next one. */
  constructor(wallMs: number) {
    this.#value = this.#second = secondOf(wallMs);
  }

  get value(): number {
    return this.#value;
  }

  /**
   * Takes the next serial, unless one was taken in this second.
   *
   * @returns 0 if it has; otherwise the time until the next second, ms
   */
  raise(wallMs: number): number {
    const second = secondOf(wallMs);
    if (second === this.#second) return 1_000 - wallMs % 1_000;
    this.#second = second;
    this.#value = isNewer(second, this.#value)
      ? second
      : (this.#value + 1) >>> 0;
    return 0;
  }

  /**
   * Continues from the serial of a secondary, unless ours is higher.
   *
   * @returns whether the serial must be raised before that secondary copies the zone
   */
  catchUp(theirs: number): boolean {
    if (isNewer(this.#value, theirs)) return false;
    this.#value = theirs;
    return true;
  }
}

function secondOf(wallMs: number): number {
  return Math.floor(wallMs / 1_000) >>> 0;
}
