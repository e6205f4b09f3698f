/**
 * Incremental tasks: long work, such as merging a large push/pull, that is done in slices. Between
 * two slices the node answers probes, so that other members do not suspect it.
 *
 * A task is a generator. It yields the cost of the work that it has just done, measured in bytes
 * encoded or decoded; other work is converted to the number of bytes that take as long.
 * `runToCompletion` runs a task without a pause. `TaskRunner` runs tasks one after the other, and
 * pauses after each slice.
 */

import type { Deadlines } from "./deadlines.ts";
import type { Moment } from "./engine_core.ts";

export type IncrementalTask<Result = void> = Generator<number, Result, unknown>;

/** The cost of merging a new member, and of merging an unchanged member. */
export const NEW_MEMBER_COST = 1_024;
export const KNOWN_MEMBER_COST = 64;

/** The cost of one slice. It takes about 10 ms if all members are new to us. */
const SLICE_COST = 128 * NEW_MEMBER_COST;
/**
 * The pause between two slices, ms. A shorter one is over before the outputs of a slice have been
 * handled, and the runtime then hardly reads its sockets.
 */
const PAUSE_MS = 5;
/**
 * Maximum number of tasks that may wait. Each holds the state of a peer in memory, so beyond this
 * number they run without pauses.
 */
const WAITING_MAX = 16;

/** Runs a task to completion without a pause. */
export function runToCompletion<Result>(
  current: IncrementalTask<Result>,
): Result {
  while (true) {
    const { done, value } = current.next();
    if (done) return value;
  }
}

export class TaskRunner {
  readonly #deadlines: Deadlines;
  readonly #waiting: IncrementalTask<unknown>[] = [];
  readonly #moment: Moment;

  constructor(deadlines: Deadlines, moment: Moment) {
    this.#deadlines = deadlines;
    this.#moment = moment;
  }

  /** Whether any task is unfinished. */
  get isBusy(): boolean {
    return this.#waiting.length > 0;
  }

  /**
   * Queues a task. If no other is queued, its first slice runs before this returns, so a short task
   * is then complete. A task may start other tasks, which run after it.
   */
  start(current: IncrementalTask<unknown>): void {
    this.#waiting.push(current);
    if (this.#waiting.length === 1) this.#work();
  }

  /** Calls a function when all tasks that were started before have ended. */
  afterPending(callback: () => void): void {
    this.start(function* (): IncrementalTask {
      yield 0;
      callback();
    }());
  }

  /**
   * Runs the next slice, and schedules the one after it.
   *
   * @throws the error of a task. That task is dropped, and the others continue after a pause
   */
  #work(): void {
    let left = SLICE_COST;
    for (let current; (current = this.#waiting[0]) !== undefined;) {
      if (left <= 0 && this.#waiting.length <= WAITING_MAX) {
        return this.#pause();
      }
      try {
        const { done, value } = current.next();
        if (done) this.#waiting.shift();
        else left -= value;
      } catch (error) {
        this.#waiting.shift();
        if (this.#waiting.length > 0) this.#pause();
        throw error;
      }
    }
  }

  #pause(): void {
    this.#deadlines.add(this.#moment.nowMs + PAUSE_MS, () => this.#work());
  }
}
