/**
 * When a plug-in goes through its next cycle. Pure: the caller gives the time.
 *
 *     the members change ──────────────▶ at once
 *     the last cycle failed ───────────▶ after the pause of `backoffMs`, or `pollMs`
 *     all is well ─────────────────────▶ after `pollMs`, or a minute: the file may be gone
 *
 * After a failure, a change waits until a second has passed. After an `apply`, all
 * cycles wait for `applyEveryMs`, so a storm of changes costs one reload.
 */

import type { Plugin } from "./plugin.ts";

/** The time between two cycles while nothing changes, unless the plug-in sets `pollMs`. */
const DEFAULT_POLL_MS = 60_000;

/** The pause after failures in a row, ms: 1 s, 2 s, 4 s ... 30 s. */
export function backoffMs(failures: number): number {
  return Math.min(1_000 * 2 ** (failures - 1), 30_000);
}

export class Schedule {
  readonly #pollMs: number;
  readonly #applyEveryMs: number;
  #failures = 0;
  #dueMs: number;
  /** No cycle begins before this, ms. */
  #earliestMs = -Infinity;

  constructor(
    { pollMs = DEFAULT_POLL_MS, applyEveryMs = 0 }: Pick<
      Plugin,
      "pollMs" | "applyEveryMs"
    >,
    nowMs: number,
  ) {
    this.#pollMs = pollMs;
    this.#applyEveryMs = applyEveryMs;
    this.#dueMs = nowMs;
  }

  /** When the next cycle begins, ms. */
  get nextMs(): number {
    return Math.max(this.#dueMs, this.#earliestMs);
  }

  /** The members have changed, or the plug-in asks for a cycle. */
  requestCycle(nowMs: number): void {
    this.#dueMs = Math.min(this.#dueMs, nowMs);
  }

  /** A cycle begins. Calls of `requestCycle` from now on ask for another one. */
  begin(): void {
    this.#dueMs = Infinity;
  }

  end(
    { isDone, hasApplied }: {
      readonly isDone: boolean;
      readonly hasApplied: boolean;
    },
    nowMs: number,
  ): void {
    this.#failures = isDone ? 0 : this.#failures + 1;
    let waitMs = this.#pollMs;
    let gapMs = hasApplied ? this.#applyEveryMs : -Infinity;
    if (!isDone) {
      const leastMs = backoffMs(1);
      waitMs = Math.max(leastMs, Math.min(backoffMs(this.#failures), waitMs));
      gapMs = Math.max(leastMs, gapMs);
    }
    this.requestCycle(nowMs + waitMs);
    this.#earliestMs = Math.max(this.#earliestMs, nowMs + gapMs);
  }
}
