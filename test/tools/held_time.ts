/**
 * A clock and timers that only a test moves, beside real sockets, files and processes. Input and
 * output take no time on this clock, however busy the machine is.
 */

import assert from "node:assert/strict";
import { TIMER_MS_MAX } from "../../lib/system/clock.ts";
import { WAIT_TIMEOUT_MS } from "./until.ts";

type TimerId = ReturnType<typeof setTimeout>;

interface Timer {
  readonly run: () => void;
  dueMs: number;
  /** Only an interval has it. */
  readonly everyMs: number | undefined;
}

/** Replaces `performance.now` and the timers. Create it before the code under test sets any. */
export class HeldTime implements Disposable {
  readonly #real = { setTimeout, clearTimeout, setInterval, clearInterval };
  readonly #realNow = performance.now;
  readonly #timers = new Map<TimerId, Timer>();
  /** Whole, so that sums of it are exact. */
  #nowMs = Math.ceil(performance.now());

  constructor() {
    const { setTimeout: set, clearTimeout: clear } = this.#real;
    const hold = (run: () => void, ms: number, everyMs?: number): TimerId => {
      // A real timer stands for it, so that Deno still finds one that a test leaves behind.
      const id = set(() => {}, TIMER_MS_MAX);
      this.#timers.set(id, { run, dueMs: this.#nowMs + ms, everyMs });
      return id;
    };
    const drop = (id: TimerId) => {
      this.#timers.delete(id);
      clear(id);
    };
    performance.now = () => this.#nowMs;
    // As in the runtime, no timer is shorter than 1 ms.
    Object.assign(globalThis, {
      setTimeout: (run: () => void, ms = 0) => hold(run, Math.max(1, ms)),
      setInterval: (run: () => void, ms = 0) =>
        hold(run, Math.max(1, ms), Math.max(1, ms)),
      clearTimeout: drop,
      clearInterval: drop,
    });
  }

  /** How many timers are set. */
  get timerCount(): number {
    return this.#timers.size;
  }

  /** Moves the clock, and fires each timer on time. No promise continues meanwhile. */
  pass(ms: number): void {
    const endMs = this.#nowMs + ms;
    while (true) {
      const [first] = [...this.#timers].sort(([, a], [, b]) =>
        a.dueMs - b.dueMs
      );
      if (first === undefined || first[1].dueMs > endMs) break;
      const [id, timer] = first;
      this.#nowMs = Math.max(this.#nowMs, timer.dueMs);
      if (timer.everyMs === undefined) clearTimeout(id);
      else timer.dueMs = this.#nowMs + timer.everyMs;
      timer.run();
    }
    this.#nowMs = endMs;
  }

  /** Acts like a paused process: the clock jumps, and the timers fire late, before any input. */
  standStill(ms: number): void {
    this.#nowMs += ms;
    this.pass(0);
  }

  /** Lets promises continue, and the runtime look for input once. */
  turn(): Promise<void> {
    const { setTimeout: set } = this.#real;
    return new Promise((resolve) => set(resolve, 0));
  }

  /**
   * Waits for input or output, while the clock stands. The function `until` would wait for ever.
   *
   * @throws {Error} naming `what` when it does not happen within a generous real time
   */
  async until(what: string, isSo: () => boolean): Promise<void> {
    const realMs = () => this.#realNow.call(performance);
    const endMs = realMs() + WAIT_TIMEOUT_MS;
    while (!isSo()) {
      assert.ok(realMs() < endMs, `Never happened: ${what}`);
      await this.turn();
    }
  }

  [Symbol.dispose](): void {
    performance.now = this.#realNow;
    Object.assign(globalThis, this.#real);
  }
}
