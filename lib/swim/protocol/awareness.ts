/**
 * Our view of our own health (Lifeguard's local health multiplier).
 *
 * A member that gets neither acks nor nacks, or has to refute, is probably slow itself. It
 * then probes more slowly, so it suspects others less readily.
 *
 * Source: Lifeguard (Dadgar, Phillips, Currey 2017, arXiv 1707.00788), section
 * IV-A; memberlist `awareness.go`.
 */

import type { Gauge } from "../../kit/metrics.ts";

export class Awareness {
  readonly #gauge: Gauge | undefined;
  #score = 0;

  /** @param multiplierMax the score stays below this; 8 in memberlist */
  constructor(readonly multiplierMax: number, gauge?: Gauge) {
    this.#gauge = gauge;
  }

  /** The health score: 0 is healthy, and the highest value is `multiplierMax - 1`. */
  get score(): number {
    return this.#score;
  }

  /** Changes the score within its range. A negative `delta` means healthier. */
  apply(delta: number): void {
    const before = this.#score;
    const moved = before + delta;
    this.#score = Math.min(Math.max(moved, 0), this.multiplierMax - 1);
    if (this.#score !== before) this.#gauge?.set(this.#score);
  }

  /** Stretches a timeout or an interval by the score: a score of 2 triples it. */
  scaleMs(durationMs: number): number {
    return durationMs * (this.#score + 1);
  }
}
