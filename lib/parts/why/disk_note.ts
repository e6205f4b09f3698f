/**
 * How an agent tells `serf doctor -all` at another member that its disk gives trouble.
 *
 * It goes by its own log, because a question of another member must not make it write. Only
 * the words of the system are told, without paths or anything else from the line.
 */

import type { LoggedProblem } from "../../log/recent_problems.ts";

/** Source: strerror(3), for ENOSPC, EDQUOT and EROFS. */
const DISK_ERRORS = [
  "no space left on device",
  "disk quota exceeded",
  "read-only file system",
];

/** The notes for an answer to `_serf_why`: one if the agent has lately logged such an error. */
export function diskNotes(
  log: { recentProblems(level: "ERR" | "WARN"): readonly LoggedProblem[] },
): readonly { readonly disk: string }[] {
  const logged = [...log.recentProblems("ERR"), ...log.recentProblems("WARN")];
  const disk = DISK_ERRORS.find((text) =>
    logged.some(({ line }) => line.includes(text))
  );
  return disk === undefined ? [] : [{ disk }];
}

/** @param notes of another member, which may be anything */
export function diskErrorIn(notes: readonly unknown[]): string | undefined {
  return DISK_ERRORS.find((text) =>
    notes.some((note) => Object(note).disk === text)
  );
}
