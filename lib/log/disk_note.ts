/**
 * Lets an agent report disk errors to `serf doctor -all` on another member.
 *
 * The agent searches its own log instead of testing the disk, because another
 * member's query must not make it write. It reports only the system's error
 * text, without paths or other parts of the log line.
 */

import type { LoggedProblem } from "./recent_problems.ts";

/** Source: strerror(3), for ENOSPC, EDQUOT and EROFS. */
const DISK_ERRORS = [
  "no space left on device",
  "disk quota exceeded",
  "read-only file system",
];

/**
 * The notes for an answer to `_serf_why`: one note if the agent has recently
 * logged a disk error, otherwise none.
 */
export function diskNotes(
  log: { recentProblems(level: "ERR" | "WARN"): readonly LoggedProblem[] },
): readonly { readonly disk: string }[] {
  const logged = [...log.recentProblems("ERR"), ...log.recentProblems("WARN")];
  const disk = DISK_ERRORS.find((text) =>
    logged.some(({ line }) => line.includes(text))
  );
  return disk === undefined ? [] : [{ disk }];
}

/**
 * Finds a known disk error in the notes of another member, which are untrusted.
 */
export function diskErrorIn(notes: readonly unknown[]): string | undefined {
  return DISK_ERRORS.find((text) =>
    notes.some((note) => Object(note).disk === text)
  );
}
