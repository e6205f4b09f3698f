/**
 * Limits how often the changes of a state are reported, to the log or to the cluster.
 *
 * Changes beyond the limit are not queued. When the limit allows the next report, only the
 * state at that time is reported.
 */

import { Budget } from "../../kit/budget.ts";

/** Allows one report every 5 s, and three in quick succession after a quiet period. */
const REPORT_RATE = { perSecond: 0.2, burst: 3 };

export class ThrottledState<State extends string> {
  readonly #budget = new Budget(REPORT_RATE);
  #reported: State;
  #dueMs = Infinity;

  constructor(initial: State) {
    this.#reported = initial;
  }

  /** The state that was reported last. */
  get reported(): State {
    return this.#reported;
  }

  /** When to call `observe` again for a postponed change; `Infinity` if no change waits. */
  get dueMs(): number {
    return this.#dueMs;
  }

  /**
   * Compares the current state with the reported one.
   *
   * @param options.isExempt whether the limit does not apply
   * @returns whether the caller must report the state now
   */
  observe(state: State, nowMs: number, { isExempt = false } = {}): boolean {
    this.#dueMs = Infinity;
    if (state === this.#reported) return false;
    if (isExempt || this.#budget.take(1, nowMs)) {
      this.#reported = state;
      return true;
    }
    const missing = 1 - this.#budget.available(nowMs);
    this.#dueMs = nowMs + Math.ceil(missing / REPORT_RATE.perSecond * 1_000);
    return false;
  }
}
