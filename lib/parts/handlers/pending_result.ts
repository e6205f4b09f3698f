/**
 * Combines the runs of all handlers of one query into one result, for `serf query -results`.
 *
 * The handlers run in their queues, as for any query. The result is reported when the last queue is
 * done with the query, or is taken when the query ends. It has the outputs of all runs in the order
 * in which they ended, and the state of the first failed run, if any.
 */

import { concatBytes } from "../../kit/bytes.ts";
import type { Handling, Outcome } from "../../serf/engine.ts";

/** What a script has printed so far. */
export type Printed = () => Pick<Outcome, "output" | "stderr">;

/** A handler queue that has received the query. */
export interface ResultLane {
  /** The name of the event that blocks the queue, or blocked it last. */
  readonly busyWith: string;
}

export class PendingResult implements Handling {
  readonly #report: (outcome: Outcome) => void;
  readonly #runs: Outcome[] = [];
  /** The queues that are not done with the query, each with its running script, if any. */
  readonly #lanes = new Map<ResultLane, Printed | undefined>();
  #hasBegun = false;
  #isOver = false;

  /** @param lanes the handler queues that received the query, at least one */
  constructor(
    lanes: readonly ResultLane[],
    report: (outcome: Outcome) => void,
  ) {
    for (const lane of lanes) this.#lanes.set(lane, undefined);
    this.#report = report;
  }

  /** Whether the result has been reported to the originator, so that no handler may start. */
  get isOver(): boolean {
    return this.#isOver;
  }

  begin(lane: ResultLane, printed: Printed): void {
    this.#hasBegun = true;
    this.#lanes.set(lane, printed);
  }

  /** Records that a script has ended, or will not run. */
  add(lane: ResultLane, run: Outcome): void {
    this.#lanes.set(lane, undefined);
    this.#runs.push(run);
  }

  /** Records that the handlers of a queue may no longer begin. */
  drop(lane: ResultLane): void {
    const error = `dropped after it waited behind ${lane.busyWith}`;
    this.add(lane, { state: "not-started", error });
  }

  /** Records that a queue has run its handlers, or has dropped the query. */
  endLane(lane: ResultLane): void {
    this.#lanes.delete(lane);
    if (this.#lanes.size === 0 && !this.#isOver) this.#report(this.#end());
  }

  cutShort(stillRunning: string): Outcome {
    const error = `${stillRunning}, and goes on`;
    const lanes = [...this.#lanes];
    for (const [lane, printed] of lanes) {
      if (printed) this.add(lane, { state: "timeout", error, ...printed() });
    }
    for (const [lane, printed] of lanes) if (!printed) this.drop(lane);
    return this.#end();
  }

  #end(): Outcome {
    this.#isOver = true;
    const runs = this.#runs.splice(0);
    // A reload may have removed the handlers while the query waited.
    const decisive = runs.find(({ state }) => state !== "ok") ?? runs[0] ??
      { state: "no-handler" };
    // Scripts rely on `not-started` to mean that no handler has run.
    const isPartial = decisive.state === "not-started" && this.#hasBegun;
    return {
      ...decisive,
      ...(isPartial &&
        { state: "timeout", error: `one handler was ${decisive.error}` }),
      output: concatBytes(runs.flatMap(({ output }) => output ?? [])),
      stderr: concatBytes(runs.flatMap(({ stderr }) => stderr ?? [])),
      isTruncated: runs.some(({ isTruncated }) => isTruncated),
    };
  }
}
