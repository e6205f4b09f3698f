/**
 * Combines the runs of all handlers of one query into one result, for `serf query -results`.
 *
 * The handlers run in their lanes, as for any query. The result is reported when the last lane is
 * done with the query. It has the outputs of all runs in the order in which they ended, and the
 * state of the first failed run, if any.
 */

import { concatBytes } from "../../kit/bytes.ts";
import type { Outcome } from "../../serf/engine.ts";

export class PendingResult {
  readonly #report: (outcome: Outcome) => void;
  readonly #runs: Outcome[] = [];
  #lanesLeft: number;

  /** @param lanes how many lanes have the query, at least 1 */
  constructor(lanes: number, report: (outcome: Outcome) => void) {
    this.#lanesLeft = lanes;
    this.#report = report;
  }

  add(run: Outcome): void {
    this.#runs.push(run);
  }

  /** Notes that one lane has run its handlers, or has dropped the query. */
  endLane(): void {
    if (--this.#lanesLeft > 0) return;
    const runs = this.#runs;
    // A reload may have removed the handlers while the query waited.
    const decisive = runs.find(({ state }) => state !== "ok") ?? runs[0] ??
      { state: "no-handler" };
    this.#report({
      ...decisive,
      output: concatBytes(runs.flatMap(({ output }) => output ?? [])),
      stderr: concatBytes(runs.flatMap(({ stderr }) => stderr ?? [])),
    });
  }
}
