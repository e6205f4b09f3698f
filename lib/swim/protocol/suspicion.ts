/**
 * How long a suspected member has to prove that it is alive.
 *
 * A suspicion starts with the longest timeout. Each further accuser shortens it,
 * logarithmically, and `k` confirmations bring it down to the shortest. So one slow
 * accuser cannot get a healthy member declared dead quickly, while a real failure,
 * seen by many, is settled fast.
 *
 * Source: Lifeguard (arXiv 1707.00788), section IV-B, local health aware
 * suspicion and dogpile; memberlist `suspicion.go` and `util.go`.
 */

import type { Timer } from "../../kit/deadlines.ts";

/**
 * The shortest suspicion, ms.
 *
 *     mult * max(1, log10(max(1, n))) * probeInterval
 *
 * with the logarithm cut to three decimals, as memberlist computes it.
 *
 * @param members all known members, including ourselves and dead ones
 */
export function suspicionTimeoutMs(
  suspicionMult: number,
  members: number,
  probeIntervalMs: number,
): number {
  const scale = Math.max(1, Math.log10(Math.max(1, members)));
  return suspicionMult * Math.trunc(scale * 1_000) * probeIntervalMs / 1_000;
}

/** Time left of a suspicion with confirmations, ms. Zero or less if it is over. */
export function remainingSuspicionMs(
  { confirmations, expected, minMs, maxMs }: Pick<
    Suspicion,
    "confirmations" | "expected" | "minMs" | "maxMs"
  >,
  elapsedMs: number,
): number {
  const share = Math.log(confirmations + 1) / Math.log(expected + 1);
  const totalSeconds = (maxMs - share * (maxMs - minMs)) / 1_000;
  const totalMs = Math.max(Math.floor(totalSeconds * 1_000), minMs);
  return totalMs - elapsedMs;
}

/** How many accusers we remember even if the timeout needs fewer; see `accusersOtherThan`. */
const ACCUSERS_KEPT = 4;

export class Suspicion {
  readonly #accusers: Set<string>;
  #confirmations = 0;

  /**
   * @param expected how many confirmations shorten the timeout to `minMs`; with 0 it starts there
   * @param timer fires at the deadline; the caller sets and closes it
   */
  constructor(
    readonly expected: number,
    readonly minMs: number,
    readonly maxMs: number,
    readonly startedMs: number,
    accuser: string,
    readonly timer: Timer,
  ) {
    this.#accusers = new Set([accuser]);
  }

  /** Whether the member has refuted the suspicion, or is dead. */
  get isOver(): boolean {
    return this.timer.isClosed;
  }

  /** How many independent accusers have followed the first one, up to `expected`. */
  get confirmations(): number {
    return this.#confirmations;
  }

  /**
   * Counts an accuser.
   *
   * @returns whether the accuser was new and shortened the timeout; only then is its claim gossiped
   */
  confirm(accuser: string): boolean {
    if (this.#accusers.has(accuser)) return false;
    const isNeeded = this.#confirmations < this.expected;
    if (!isNeeded && this.#accusers.size >= ACCUSERS_KEPT) return false;
    this.#accusers.add(accuser);
    if (isNeeded) this.#confirmations++;
    return isNeeded;
  }

  /** Number of accusers other than the given one, counted up to a small limit. */
  accusersOtherThan(name: string): number {
    return this.#accusers.size - (this.#accusers.has(name) ? 1 : 0);
  }

  /** The instant at which we declare the member dead unless it has refuted. */
  deadlineMs(nowMs: number): number {
    if (this.expected < 1) return this.startedMs + this.minMs;
    if (this.#confirmations === 0) return this.startedMs + this.maxMs;
    const remainingMs = remainingSuspicionMs(this, nowMs - this.startedMs);
    return nowMs + Math.max(remainingMs, 0);
  }

  /**
   * Sets the timer again if the deadline is still ahead without the time that does not count.
   * A suspicion never lasts longer than `maxMs`.
   *
   * @returns whether the timer was set
   */
  postpone(nowMs: number, uncountedMs: number): boolean {
    if (uncountedMs === 0) return false;
    const atMs = Math.min(
      this.deadlineMs(nowMs - uncountedMs) + uncountedMs,
      this.startedMs + this.maxMs,
    );
    // A remainder of less than a millisecond may be a rounding error.
    if (atMs < nowMs + 1) return false;
    this.timer.set(atMs);
    return true;
  }
}
