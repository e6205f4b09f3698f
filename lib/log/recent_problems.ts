/**
 * The errors and warnings of the last ten minutes, for `serf doctor`.
 *
 * The ring for `serf monitor` has all levels, so a busy agent drops an error from it within
 * seconds. Here, entries that differ only in their numbers are one, and a flood of warnings
 * drops no errors.
 */

import type { LogLevel } from "../kit/log.ts";
import { putNewest } from "../kit/newest.ts";

const RECENT_MS = 600_000;
/** Different entries of each level. */
const ENTRIES_MAX = 16;
/** Entries that are equal up to here, numbers aside, are the same, characters. */
const COMPARED_MAX = 256;

type Entry = Pick<LoggedProblem, "line">;

/** The latest of several entries that say the same. */
export interface LoggedProblem {
  readonly line: string;
  /** How often it was logged since it was first recent. */
  readonly count: number;
}

interface Kept {
  readonly entry: Entry;
  readonly atMs: number;
  readonly count: number;
}

export class RecentProblems {
  /** By what they say, the latest at the end. */
  readonly #kept = {
    ERR: new Map<string, Kept>(),
    WARN: new Map<string, Kept>(),
  };

  /** @param text of the entry, without its time */
  add(level: LogLevel, text: string, entry: Entry, atMs: number): void {
    if (level !== "ERR" && level !== "WARN") return;
    const kept = this.#kept[level];
    const key = text.slice(0, COMPARED_MAX).replace(/\d+/g, "0");
    const before = kept.get(key);
    const isRecent = before !== undefined && atMs - before.atMs < RECENT_MS;
    const count = isRecent ? before.count + 1 : 1;
    putNewest(kept, key, { entry, atMs, count }, ENTRIES_MAX);
  }

  /** Those of the last ten minutes, newest first. */
  of(level: "ERR" | "WARN", nowMs: number): readonly LoggedProblem[] {
    return [...this.#kept[level].values()]
      .filter(({ atMs }) => nowMs - atMs < RECENT_MS)
      .map(({ entry: { line }, count }) => ({ line, count }))
      .reverse();
  }
}
