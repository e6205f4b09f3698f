/**
 * Detects that our own process was paused, from a timer that is long overdue.
 *
 * The kernel keeps receiving for a paused process. Data that we read right after a pause may
 * therefore be as old as the pause, although it seems to have just arrived.
 */

/** A timer that is overdue by this much shows a pause, ms. */
const PAUSE_MS = 1_000;
/** How long after a pause we may still be reading the backlog in our socket buffers, ms. */
const BACKLOG_MS = 1_000;

export class OwnPauses {
  #lengthMs = 0;
  #endMs = -Infinity;

  /**
   * Call this before each input, because packets may be read before the overdue timer fires.
   *
   * @param overdueMs how long ago the earliest timer should have fired
   */
  detect(nowMs: number, overdueMs: number): void {
    if (overdueMs < PAUSE_MS) return;
    this.#lengthMs = Math.max(overdueMs, this.waitedMs(nowMs));
    this.#endMs = nowMs;
  }

  /** How long the current input may have waited for us, ms; 0 except right after a pause. */
  waitedMs(nowMs: number): number {
    return nowMs < this.#endMs + BACKLOG_MS ? this.#lengthMs : 0;
  }
}
