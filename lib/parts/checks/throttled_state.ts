/** Tells a state that changes, within a budget. Beyond that, only the last one counts. */

import { Budget } from "../../kit/budget.ts";

/** One broadcast or line every 5 s, and after a quiet time three at once. */
const REPORT_RATE = { perSecond: 0.2, burst: 3 };

export class ThrottledState<State extends string> {
  readonly #budget = new Budget(REPORT_RATE);
  /** When there is budget for what waits; `Infinity` if nothing does. */
  dueMs = Infinity;

  constructor(public reported: State) {}

  observe(state: State, nowMs: number): boolean {
    this.dueMs = Infinity;
    if (state === this.reported) return false;
    if (this.#budget.take(1, nowMs)) {
      this.reported = state;
      return true;
    }
    const missing = 1 - this.#budget.available(nowMs);
    this.dueMs = nowMs + Math.ceil(missing / REPORT_RATE.perSecond * 1_000);
    return false;
  }
}
