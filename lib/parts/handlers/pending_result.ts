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
export interface ResultQueue {
  /** The name of the event that blocks the queue, or blocked it last. */
  readonly busyWith: string;
}

export class PendingResult implements Handling {
  readonly #report: (outcome: Outcome) => void;
  readonly #runs: Outcome[] = [];
  /** The queues that are not done with the query, each with its running script, if any. */
  readonly #queues = new Map<ResultQueue, Printed | undefined>();
  #hasBegun = false;
  #isOver = false;

  /** @param queues the handler queues that received the query, at least one */
  constructor(
    queues: readonly ResultQueue[],
    report: (outcome: Outcome) => void,
  ) {
    for (const queue of queues) this.#queues.set(queue, undefined);
    this.#report = report;
  }

  /** Whether the result has been reported to the originator, so that no handler may start. */
  get isOver(): boolean {
    return this.#isOver;
  }

  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** Records that a reload has moved a handler of the query to this queue. */
  addQueue(queue: ResultQueue): void {
    this.#queues.set(queue, undefined);
  }

  begin(queue: ResultQueue, printed: Printed): void {
    this.#hasBegun = true;
    this.#queues.set(queue, printed);
  }

  /** Records that a script has ended, or will not run. */
  add(queue: ResultQueue, run: Outcome): void {
    this.#queues.set(queue, undefined);
    this.#runs.push(run);
  }

  /** Records that the handlers of a queue may no longer begin. */
  drop(queue: ResultQueue): void {
    const error = `dropped after it waited behind ${queue.busyWith}`;
    this.add(queue, { state: "not-started", error });
  }

  /** Records that a queue has run its handlers, or has dropped the query. */
  endQueue(queue: ResultQueue): void {
    this.#queues.delete(queue);
    if (this.#queues.size === 0 && !this.#isOver) this.#report(this.#end());
  }

  cutShort(stillRunning: string): Outcome {
    const error = `${stillRunning}, and goes on`;
    const queues = [...this.#queues];
    for (const [queue, printed] of queues) {
      if (printed) this.add(queue, { state: "timeout", error, ...printed() });
    }
    for (const [queue, printed] of queues) if (!printed) this.drop(queue);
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
