/**
 * A queue of events for handlers, with a limit on concurrent runs.
 *
 *     push ──▶ [ waiting, oldest first ] ──▶ at most `concurrency` runs
 *                  │
 *                  └─ full: see below
 *
 * `push` never waits, so that no script can stall gossip or the RPC port. A queue that falls behind
 * must therefore lose events at some point:
 *
 * | rule          | capacity | when it is full                  |
 * | ------------- | -------- | -------------------------------- |
 * | `wait`        | 1,024    | the oldest waiting event is lost |
 * | `drop`        | 64       | the new event is lost            |
 * | `drop-oldest` | 64       | the oldest waiting event is lost |
 *
 * Losses are logged, at most one line a second for each queue.
 */

import { errorDetails } from "../../kit/error_details.ts";
import { reportError } from "../../platform/mod.ts";
import type { OnFull } from "./spec.ts";

/** The capacity of the queue with the rules `drop` and `drop-oldest`. */
export const WAITING_MAX = 64;
/** The capacity of the queue with the rule `wait`. */
export const WAITING_HARD_MAX = 1_024;
/** The shortest time between two warnings about lost events, ms. */
const WARNING_INTERVAL_MS = 1_000;

export interface HandlerQueueOptions<T> {
  readonly concurrency: number;
  readonly onFull: OnFull;
  /** Names the queue in log lines, such as "the event handlers". */
  readonly label: string;
  /** Handles one event. A rejection is logged, and the queue goes on. */
  run(event: T): Promise<void>;
  warn(text: string): void;
  /** Called for each event that is lost because the queue is full. */
  onLost?(): void;
  /** Called for each event that will not be handled, because the queue is full or closed. */
  onSkipped?(event: T): void;
  now(): number;
}

export class HandlerQueue<T> {
  readonly #options: HandlerQueueOptions<T>;
  readonly #waiting: T[] = [];
  #running = 0;
  #isClosed = false;
  #onIdle: (() => void) | undefined;
  /** The number of lost events that have not been logged yet. */
  #unlogged = 0;
  #quietUntilMs = -Infinity;

  constructor(options: HandlerQueueOptions<T>) {
    this.#options = options;
  }

  /** Whether a new event would have to wait. */
  get isOccupied(): boolean {
    return this.#running >= this.#options.concurrency;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Starts to handle an event, or queues it, or drops an event if the queue is full. */
  push(event: T): void {
    const { onSkipped } = this.#options;
    if (this.#isClosed) onSkipped?.(event);
    else if (!this.isOccupied) {
      this.#runWorker(event).catch(reportError);
    } else if (this.#makeSpace()) this.#waiting.push(event);
    else onSkipped?.(event);
  }

  /**
   * Stops accepting events.
   *
   * @returns a promise that resolves when the remaining events are handled, or dropped by `close`
   */
  finish(): Promise<void> {
    this.#isClosed = true;
    return new Promise((resolve) => {
      if (this.#running === 0) resolve();
      else this.#onIdle = resolve;
    });
  }

  /** Drops waiting events and ignores new ones. Current runs continue. */
  close(): void {
    this.#isClosed = true;
    for (const event of this.#waiting.splice(0)) {
      this.#options.onSkipped?.(event);
    }
  }

  /** Handles events one after another until the queue is empty. Several workers may run at once. */
  async #runWorker(first: T): Promise<void> {
    this.#running++;
    let event: T | undefined = first;
    while (event !== undefined) {
      try {
        await this.#options.run(event);
      } catch (error) {
        this.#options.warn(`Cannot handle an event: ${errorDetails(error)}`);
      }
      event = this.#waiting.shift();
    }
    this.#running--;
    if (this.#unlogged > 0) this.#warnOfLosses();
    if (this.#running === 0) this.#onIdle?.();
  }

  /** Applies the rule for a full queue, and returns whether the new event may be queued. */
  #makeSpace(): boolean {
    const { onFull, onLost, onSkipped, now } = this.#options;
    const capacity = onFull === "wait" ? WAITING_HARD_MAX : WAITING_MAX;
    if (this.#waiting.length < capacity) return true;
    if (onFull !== "drop") {
      const oldest = this.#waiting.shift() as T;
      onSkipped?.(oldest);
    }
    this.#unlogged++;
    onLost?.();
    const nowMs = now();
    if (nowMs >= this.#quietUntilMs) {
      this.#quietUntilMs = nowMs + WARNING_INTERVAL_MS;
      this.#warnOfLosses();
    }
    return onFull !== "drop";
  }

  #warnOfLosses(): void {
    const { onFull, label, warn } = this.#options;
    const which = onFull === "drop" ? "newest" : "oldest";
    const count = this.#unlogged;
    this.#unlogged = 0;
    warn(`Too many events wait for ${label}, lost ${count} of the ${which}`);
  }
}
