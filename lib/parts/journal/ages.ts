/**
 * The ages of journal records, which must not change when somebody sets the clock.
 *
 * A record has only the time of the wall clock. So we note how far that clock was ahead of a steady
 * one when the record was added. A record of an earlier run has the age that the wall clock gave it
 * at the start of this run, plus the time since then.
 */

import { SET_CLOCK_MS_MIN } from "../../system/clock.ts";

/** A smaller change of the clock does not matter for an age, ms. */
const STEP_MS_MIN = 60_000;
/** The maximum number of steps that are remembered. The oldest is forgotten first. */
const STEPS_MAX = 64;

export interface JournalClocks {
  /** The wall clock, ms since 1970. */
  now(): number;
  /** A clock that nobody sets, and that runs on while the machine sleeps, ms. */
  steadyMs(): number;
}

export class RecordAges {
  readonly #clocks: JournalClocks;
  readonly #startMs: number;
  readonly #leadAtStartMs: number;
  /** The lead of the wall clock from a record on, oldest first. */
  #steps: readonly { readonly first: number; readonly leadMs: number }[] = [];

  constructor(clocks: JournalClocks) {
    this.#clocks = clocks;
    this.#startMs = clocks.steadyMs();
    this.#leadAtStartMs = clocks.now() - this.#startMs;
  }

  /** Notes a new record, with its time. */
  add(number: number, atMs: number): void {
    const leadMs = atMs - this.#clocks.steadyMs();
    if (Math.abs(leadMs - this.#leadOf(number)) < STEP_MS_MIN) return;
    this.#steps = [...this.#steps, { first: number, leadMs }].slice(-STEPS_MAX);
  }

  /** @param number `undefined` for a record of an earlier run */
  ageMsOf(number: number | undefined, atMs: number): number {
    // The time of a clock that was never set says nothing to a later run.
    const addedMs = number === undefined && atMs < SET_CLOCK_MS_MIN
      ? this.#startMs
      : atMs - this.#leadOf(number ?? 0);
    return this.#clocks.steadyMs() - addedMs;
  }

  #leadOf(number: number): number {
    return this.#steps.findLast(({ first }) => first <= number)?.leadMs ??
      this.#leadAtStartMs;
  }
}
