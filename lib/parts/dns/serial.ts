/**
 * The serial number of the zone, which is the time in seconds. The caller
 * passes in the clock.
 *
 * A secondary copies the zone only if our serial is higher than its own, so the
 * serial must grow across restarts, although the agent stores nothing.
 * Therefore it grows at most once a second, and does not overtake the clock.
 * Further changes in the same second share the next serial.
 *
 * The serial can still be ahead if the clock was set back, or if a secondary
 * has a higher serial from an earlier run. It then grows by one for each
 * change, until the clock has caught up.
 *
 * Source: RFC 1982 (serial numbers).
 */

import { isNewer } from "./answer.ts";

export class ZoneSerial {
  #value: number;
  /** The second in which the serial was last raised. */
  #second: number;

  /** An earlier run may have used this second, so the serial first grows in the next one. */
  constructor(wallMs: number) {
    this.#value = this.#second = secondOf(wallMs);
  }

  get value(): number {
    return this.#value;
  }

  /**
   * Raises the serial, unless it was already raised in this second.
   *
   * @returns 0 if it was raised; otherwise the milliseconds until the next
   *   second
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
