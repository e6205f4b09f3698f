/**
 * Virtual time: one table of all pending entries.
 *
 * An entry is a packet in flight, a node's timer or a step of the plan. Entries
 * are handled in the order of their instants, and equal instants in the order
 * in which they were added. A run depends on this order and the seed alone.
 * Time stands still while an entry is handled, then jumps to the next one, so a
 * quiet hour costs nothing.
 */

import { Deadlines, type Timer } from "../kit/deadlines.ts";

export class VirtualClock<T> {
  readonly #table = new Deadlines<T>();
  #nowMs = 0;

  /** Virtual milliseconds since the run began; never goes back. */
  get nowMs(): number {
    return this.#nowMs;
  }

  get size(): number {
    return this.#table.size;
  }

  /** Adds an entry. An instant in the past means now. */
  at(atMs: number, value: T): Timer<T> {
    return this.#table.add(Math.max(atMs, this.#nowMs), value);
  }

  /** Moves an entry to another instant, or to `Infinity` for never. A fired entry is set again. */
  move(entry: Timer<T>, atMs: number): void {
    entry.set(Math.max(atMs, this.#nowMs));
  }

  /**
   * Jumps to the earliest entry and removes it.
   *
   * @returns `undefined` if no entry is due by `limitMs`; the time is then
   * `limitMs`, or later if it already was
   */
  next(limitMs: number): T | undefined {
    const atMs = this.#table.nextMs();
    if (atMs === undefined || atMs > limitMs) {
      this.#nowMs = Math.max(this.#nowMs, limitMs);
      return undefined;
    }
    this.#nowMs = atMs;
    return this.#table.takeDue(atMs);
  }
}
