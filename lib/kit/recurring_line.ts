/**
 * Rate-limits a log line that repeats as long as its cause lasts, such as a cable that is unplugged
 * for a night. The interval grows exponentially:
 *
 *     a line ──▶ logged; then suppressed for 1 s, then for 2 s, 4 s ... 60 s
 *     60 s without an occurrence ──▶ back to 1 s
 *
 * Each logged line says how many were left out before it.
 */

/** Shortest and longest time between two lines, ms. */
const INTERVAL_MS = [1_000, 60_000] as const;

export class RecurringLine {
  #intervalMs = 0;
  #quietUntilMs = -Infinity;
  #lastMs = -Infinity;
  #held = 0;

  /**
   * Notes one occurrence of the line.
   *
   * @returns the text to log; `undefined` if this occurrence is left out
   */
  next(text: string, nowMs: number): string | undefined {
    const [leastMs, mostMs] = INTERVAL_MS;
    const isNew = nowMs - this.#lastMs >= mostMs;
    this.#lastMs = nowMs;
    if (nowMs < this.#quietUntilMs) {
      this.#held++;
      return undefined;
    }
    const held = this.#held;
    this.#held = 0;
    this.#intervalMs = isNew ? leastMs : Math.min(2 * this.#intervalMs, mostMs);
    this.#quietUntilMs = nowMs + this.#intervalMs;
    return held > 0 ? `${text} (${held} similar lines suppressed)` : text;
  }
}
