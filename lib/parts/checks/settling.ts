/**
 * Decides whether a check has settled after a deploy. It is pure; `settle_watch.ts` runs the check.
 *
 * A release in a crash loop passes any single run sooner or later, so a check must pass for a
 * period. But a failure cannot fail the member, because good releases restart, too. It only makes
 * the check settle again:
 *
 *     settled ──a run fails──▶ unsettled ──an outage after the deadline──▶ failed
 *        ▲                         │
 *        └──it passes long enough──┘
 *
 * An outage is a failed run that closely follows another one. A lone failed run counts for less,
 * or a check that fails once in a hundred runs would stop most good releases with a long settle time.
 *
 * Only watched time counts, so it does no harm if a member waits for the rest of its wave.
 *
 * Source: Nomad's `min_healthy_time`, which begins again at each failure, and `healthy_deadline`.
 */

/** A failed run is a lone one if the check has passed for this long before it, ms. */
const LONE_MS = 10_000;
/** The longest time that a check must pass after an outage, ms. In a longer one, any service may fail. */
const AGAIN_MS_MAX = 30_000;

export class Settling {
  #watchedMs = 0;
  /** How much of the watched time was the first settle time. */
  #settleMs = 0;
  #isSettleTimeOver = false;
  /** The watched time at the last failed run. */
  #failureMs = -Infinity;
  /** The watched time at the last failed run that was not a lone one. */
  #outageMs = -Infinity;

  /** @param graceMs from the end of the first settle time to the deadline */
  constructor(private readonly graceMs: number) {}

  get watchedMs(): number {
    return this.#watchedMs;
  }

  get verdict(): "settled" | "unsettled" | "failed" {
    const settleMs = this.#settleMs;
    if (this.#outageMs > settleMs + this.graceMs) return "failed";
    const settledMs = Math.max(
      this.#failureMs + Math.min(settleMs, LONE_MS),
      this.#outageMs + Math.min(settleMs, AGAIN_MS_MAX),
    );
    return this.#watchedMs < settledMs ? "unsettled" : "settled";
  }

  /** @param stepMs the time of the run, and of the pause before it */
  observe(hasFailed: boolean, stepMs: number): void {
    const isLone = this.#watchedMs >= this.#failureMs + LONE_MS;
    this.#watchedMs += stepMs;
    if (!this.#isSettleTimeOver) this.#settleMs = this.#watchedMs;
    if (hasFailed) this.#failureMs = this.#watchedMs;
    if (hasFailed && !isLone) this.#outageMs = this.#watchedMs;
  }

  /** Ends the first settle time. After the last wave, that happens earlier than the plan says. */
  endSettleTime(): void {
    this.#isSettleTimeOver = true;
  }
}
