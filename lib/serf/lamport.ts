/**
 * Lamport clocks, which order messages without wall clocks.
 *
 * A node has three clocks: for members, user events and queries. A clock shows the time that our
 * next message will carry. Witnessing the time of another node's message moves the clock past it.
 *
 * Times are unsigned 64-bit numbers and wrap to zero. After a wrap, remembered times would make all
 * new messages look old, so every table of times is cleared (see `wraps`).
 *
 * A single forged message must not be able to cause a wrap. No honest cluster reaches 2^63, so
 * times from there on are accepted only if they are close to our clock. HashiCorp's Serf accepts
 * any time and continues from it. We adopt that member's clock when it arrives in a push/pull that
 * we initiated, because an unknown peer cannot send that reply. So the periodic push/pull
 * resynchronizes the clocks of a mixed cluster.
 *
 * Source: Lamport, "Time, Clocks, and the Ordering of Events in a Distributed System" (1978);
 * serf `lamport.go`.
 */

const LTIME_BITS = 64;
/** The last time before 0. */
export const LAST_LTIME = (1n << 64n) - 1n;

/** The time after `ltime`, 0 after the last one. */
export function nextLTime(ltime: bigint): bigint {
  return BigInt.asUintN(LTIME_BITS, ltime + 1n);
}

/** Times below this are always accepted. */
export const FAR_LTIME = 1n << 63n;
/**
 * How far a time above `FAR_LTIME` may be ahead of our clock. To exceed this, a cluster would have
 * to send a thousand messages a second for 49 days while we receive none.
 */
const FAR_WINDOW = 1n << 32n;

export class LamportClock {
  readonly #farFrom: bigint;
  #time = 0n;
  #wraps = 0;

  /** @param farFrom times below this are always accepted */
  constructor(farFrom = FAR_LTIME) {
    this.#farFrom = farFrom;
  }

  /** The time that our next message will carry. */
  get time(): bigint {
    return this.#time;
  }

  /** How often the clock has wrapped. Times from before a wrap have no meaning. */
  get wraps(): number {
    return this.#wraps;
  }

  /** Whether the time of another node is too far ahead to be valid. */
  isFarAhead(ltime: bigint): boolean {
    return ltime >= this.#farFrom && ltime > this.#time + FAR_WINDOW;
  }

  /** Advances the clock by one and returns the new time. */
  increment(): bigint {
    this.#movePast(this.#time);
    return this.#time;
  }

  /** Moves the clock past a time that another node has used. */
  witness(seen: bigint): void {
    if (seen >= this.#time) this.#movePast(seen);
  }

  #movePast(ltime: bigint): void {
    this.#time = nextLTime(ltime);
    if (this.#time === 0n) this.#wraps++;
  }
}
