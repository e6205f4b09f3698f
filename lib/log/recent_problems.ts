/**
 * Keeps the errors and warnings of the last ten minutes, for `serf doctor`.
 *
 * The ring buffer for `serf monitor` has all levels, so a busy agent overwrites
 * an error in it within seconds. Here, entries that differ only in their
 * numbers are merged, and each level has its own limit, so a flood of warnings
 * drops no errors.
 */

import type { LogLevel } from "../kit/log.ts";
import { putNewest } from "../kit/bounded_map.ts";

const RECENT_MS = 600_000;
/** Maximum number of distinct entries for each level. */
const ENTRIES_MAX = 16;
/**
 * How many characters of two entries are compared to decide whether they are
 * the same.
 */
const COMPARED_MAX = 256;

type Entry = Pick<LoggedProblem, "line">;

/** The latest of several entries with the same message. */
export interface LoggedProblem {
  readonly line: string;
  /** How often it was logged without a gap of ten minutes. */
  readonly count: number;
}

interface Kept {
  readonly entry: Entry;
  readonly atMs: number;
  readonly count: number;
}

export class RecentProblems {
  /** The entries by their text without numbers, the latest last. */
  readonly #kept = {
    ERR: new Map<string, Kept>(),
    WARN: new Map<string, Kept>(),
  };

  /**
   * Records an error or a warning, and ignores other levels.
   *
   * @param text the text of the entry, without its time
   */
  add(level: LogLevel, text: string, entry: Entry, atMs: number): void {
    if (level !== "ERR" && level !== "WARN") return;
    const kept = this.#kept[level];
    const key = text.slice(0, COMPARED_MAX).replace(/\d+/g, "0");
    const before = kept.get(key);
    const isRecent = before !== undefined && atMs - before.atMs < RECENT_MS;
    const count = isRecent ? before.count + 1 : 1;
    putNewest(kept, key, { entry, atMs, count }, ENTRIES_MAX);
  }

  /** The entries of a level from the last ten minutes, newest first. */
  of(level: "ERR" | "WARN", nowMs: number): readonly LoggedProblem[] {
    return [...this.#kept[level].values()]
      .filter(({ atMs }) => nowMs - atMs < RECENT_MS)
      .map(({ entry: { line }, count }) => ({ line, count }))
      .reverse();
  }
}
