/**
 * The contract between an engine and its driver.
 *
 * An engine is a state machine that performs no I/O ("sans-IO"): it has no socket, timer, clock or
 * random source. A driver tells it what has happened, and performs its outputs:
 *
 *     input, request, time ──▶ engine ──drain──▶ outputs, which are performed in order
 *              ▲                  └──nextDeadlineMs──▶ the only timer
 *              └─────────────handleTimeout─────────────────┘
 *
 * - `nowMs` never goes back; its origin does not matter.
 * - After any input or request: drain, perform the outputs, then ask `nextDeadlineMs`.
 * - At that instant, call `handleTimeout`. A later call is allowed but delays things.
 * - Inputs never throw because of what a peer sent. Invalid input is dropped, counted and
 *   logged.
 * - Requests only throw for caller errors, and then nothing has changed.
 */
export interface Engine<Output> extends Timed {
  /** Returns and clears the outputs produced since the last call. */
  drain(): Output[];
}

/** Something that has deadlines, and must be called when they are due. */
export interface Timed {
  /** Runs all timers that are due. */
  handleTimeout(nowMs: number): void;
  /** When `handleTimeout` has work next; `undefined` if no timer is set. */
  nextDeadlineMs(): number | undefined;
}
