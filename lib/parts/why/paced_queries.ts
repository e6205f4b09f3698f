/**
 * Limits the queries and connectivity tests that clients with the `read` scope can make this agent
 * send.
 *
 * Every query uses gossip bandwidth, and members answer only a few a second for each agent.
 * Therefore clients that make the same request share one query, and different requests wait in a
 * queue.
 */

import { Budget, type BudgetRate } from "../../kit/budget.ts";
import { monotonicMs, pause } from "../../system/clock.ts";
import { StateError } from "../../serf/core.ts";

/** The maximum number of different queries that may wait. Further queries are refused. */
const WAITING_MAX = 16;

export class PacedQueries<Result> {
  readonly #budget: Budget;
  readonly #gapMs: number;
  readonly #signal: AbortSignal;
  /** The queries that wait or run, by subject. */
  readonly #pending = new Map<string, Promise<Result>>();
  /** Resolves when the last waiting query may start. */
  #lastTurn: Promise<void> = Promise.resolve();
  #waiting = 0;

  /**
   * Creates an empty queue.
   *
   * @param signal is aborted when the agent stops, and makes the waiting
   *   queries fail
   */
  constructor(
    rate: BudgetRate,
    signal: AbortSignal,
  ) {
    this.#budget = new Budget(rate);
    this.#gapMs = 1_000 / rate.perSecond;
    this.#signal = signal;
  }

  /**
   * The result of the pending query about this subject, or else of a new query.
   *
   * @param send sends the new query, and returns its result
   * @throws {StateError} if too many other queries wait, or the agent stops
   */
  async resultFor(
    subject: string,
    send: () => Promise<Result>,
  ): Promise<Result> {
    let result = this.#pending.get(subject);
    if (result === undefined) {
      if (this.#waiting >= WAITING_MAX) {
        throw new StateError(
          "Too many diagnostic requests are waiting; try again in a few seconds",
        );
      }
      result = this.#sendInTurn(send)
        .finally(() => this.#pending.delete(subject));
      this.#pending.set(subject, result);
    }
    return await result;
  }

  async #sendInTurn(send: () => Promise<Result>): Promise<Result> {
    this.#waiting++;
    this.#lastTurn = this.#lastTurn.then(() => this.#takeBudget());
    await this.#lastTurn;
    this.#waiting--;
    if (this.#signal.aborted) throw new StateError("The agent is stopping");
    return await send();
  }

  async #takeBudget(): Promise<void> {
    while (!this.#budget.take(1, monotonicMs())) {
      if (!await pause(this.#gapMs, this.#signal)) return;
    }
  }
}
