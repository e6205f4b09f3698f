/**
 * Budgets: limits on how much may be spent per second, in total or by one source.
 *
 * A budget is a token bucket. It starts full, holds at most `burst` tokens, and
 * gains `perSecond` tokens a second. A request for more than it holds is refused
 * and costs nothing, so one large request does not lock out smaller ones.
 *
 * The owner decides what a token stands for: a reply, a byte, a unit of work.
 */

import { putNewest } from "./bounded_map.ts";

/**
 * How fast a budget refills, and how much it holds.
 *
 * @internal
 */
export interface BudgetRate {
  /** Tokens gained each second; 0 or more, `Infinity` for no limit. */
  readonly perSecond: number;
  /** The bucket's capacity, and therefore the most that can be spent at once. */
  readonly burst: number;
}

/** One token bucket. */
export class Budget {
  readonly #rate: BudgetRate;
  #tokens: number;
  /** When it was last refilled; absent until it is first used. */
  #filledMs: number | undefined;

  constructor(rate: BudgetRate) {
    this.#rate = rate;
    this.#tokens = rate.burst;
  }

  /** How much could be spent now. */
  available(nowMs: number): number {
    const { perSecond, burst } = this.#rate;
    const seconds = (nowMs - (this.#filledMs ?? nowMs)) / 1_000;
    this.#filledMs = nowMs;
    // Infinity * 0 is NaN.
    if (seconds > 0) {
      this.#tokens = Math.min(burst, this.#tokens + perSecond * seconds);
    }
    return this.#tokens;
  }

  /** Whether `amount` could be spent now. */
  has(amount: number, nowMs: number): boolean {
    return amount <= this.available(nowMs);
  }

  /**
   * Spends `amount` if the budget has that much, and otherwise nothing.
   *
   * @returns whether it was spent
   */
  take(amount: number, nowMs: number): boolean {
    if (!this.has(amount, nowMs)) return false;
    this.#tokens -= amount;
    return true;
  }
}

/**
 * One budget for each of the `sourcesMax` most recent sources. Older ones get a full budget
 * if they come back, so where sources can be forged, use a total budget as well.
 */
export class SourceBudgets {
  readonly #rate: BudgetRate;
  readonly #sourcesMax: number;
  /** Least recently used first. */
  readonly #budgets = new Map<string, Budget>();

  constructor(rate: BudgetRate, options: { readonly sourcesMax: number }) {
    this.#rate = rate;
    this.#sourcesMax = options.sourcesMax;
  }

  /** Whether `source` could spend `amount` now. Does not count as a use. */
  has(source: string, amount: number, nowMs: number): boolean {
    return this.#budgets.get(source)?.has(amount, nowMs) ??
      amount <= this.#rate.burst;
  }

  /**
   * Spends `amount` from the budget of `source` if it has that much, and otherwise nothing.
   *
   * @returns whether it was spent
   */
  take(source: string, amount: number, nowMs: number): boolean {
    const budget = this.#budgets.get(source) ?? new Budget(this.#rate);
    putNewest(this.#budgets, source, budget, this.#sourcesMax);
    return budget.take(amount, nowMs);
  }
}
