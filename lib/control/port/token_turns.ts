/**
 * Prevents clients from finding the agent's token by trying many. One object for all ports,
 * because a guess costs the same at each of them.
 *
 *     a token comes ──none waits, budget left──▶ compared ──wrong──▶ budget shrinks
 *          │                                        ▲
 *          ├──otherwise──▶ waits in line ──its turn, budget left
 *          └──line of its source is full──▶ refused without comparing
 *
 * Only wrong tokens use up the budget. While a source has none left, its correct tokens must
 * wait like wrong ones, because an immediate answer would reveal them.
 */

import { Budget, SourceBudgets } from "../../kit/budget.ts";
import { monotonicMs } from "../../net/clock.ts";
import { RPC_LIMITS, type RpcLimits } from "../limits.ts";

/** Most sources with a budget of their own. The total budget always applies. */
const SOURCES_MAX = 4_096;
const INTERVAL_MS = 20;

type TokenLimits = Pick<
  RpcLimits,
  "guesses" | "guessesPerSource" | "waitingTokensPerSourceMax"
>;

export class TokenTurns {
  readonly #waitingPerSourceMax: number;
  readonly #perSource: SourceBudgets;
  readonly #overAll: Budget;
  readonly #waiting = new Map<
    object,
    { source: string; compare: () => void }
  >();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(limits: TokenLimits = RPC_LIMITS) {
    this.#waitingPerSourceMax = limits.waitingTokensPerSourceMax;
    this.#perSource = new SourceBudgets(limits.guessesPerSource, {
      sourcesMax: SOURCES_MAX,
    });
    this.#overAll = new Budget(limits.guesses);
  }

  /** Whether a token of this source may be compared now. */
  isOpen(source: string): boolean {
    return this.#waiting.size === 0 && this.#mayGuess(source);
  }

  /** Must be called after each wrong token, before anything else. */
  onWrong(source: string): void {
    this.#perSource.take(source, 1, monotonicMs());
    this.#overAll.take(1, monotonicMs());
  }

  /**
   * @param compare called when it is its turn, perhaps immediately
   * @returns false when the line of its source is full
   */
  wait(client: object, source: string, compare: () => void): boolean {
    const queue = [...this.#waiting.values()]
      .filter((each) => each.source === source);
    if (queue.length >= this.#waitingPerSourceMax) return false;
    this.#waiting.set(client, { source, compare });
    this.#compareDue();
    return true;
  }

  forget(client: object): void {
    this.#waiting.delete(client);
    if (this.#waiting.size === 0) this.clear();
  }

  /** Drops all waiting tokens without comparing them, for the end of the agent. */
  clear(): void {
    this.#waiting.clear();
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Compares the waiting tokens that are due, and schedules the next check. */
  #compareDue(): void {
    for (const [client, { source, compare }] of this.#waiting) {
      if (!this.#mayGuess(source)) continue;
      this.forget(client);
      compare();
    }
    if (this.#waiting.size === 0) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#compareDue();
    }, INTERVAL_MS);
  }

  #mayGuess(source: string): boolean {
    const nowMs = monotonicMs();
    return this.#overAll.has(1, nowMs) && this.#perSource.has(source, 1, nowMs);
  }
}
