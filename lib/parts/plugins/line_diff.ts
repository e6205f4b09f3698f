/** Summarizes a change of a plug-in's file for `serf plugin status`. */

import { shortText } from "../../kit/short_text.ts";
import type { FileContent } from "./target_file.ts";

/**
 * Stands for all lines of a new file. Those that come from a template may be secret, and
 * everyone who may read from the agent sees them.
 */
const NEW_FILE = "(new file)";

/** Most lines of a difference, and their length, characters. */
const LINES_MAX = 40;
const LINE_MAX = 200;

/**
 * The lines that are only in one of two texts, as `-old` and `+new`. Order does not
 * count, so a moved line is no difference.
 *
 * @returns at most 41 lines, of which the last one tells how many are left out; none for
 * bytes, which may be anything
 */
export function lineDiff(
  before: FileContent | undefined,
  after: FileContent = "",
): readonly string[] {
  if (before === undefined) return [NEW_FILE];
  if (typeof before !== "string" || typeof after !== "string") return [];
  const [old, next] = [before.split("\n"), after.split("\n")];
  const lines = [
    ...linesWithout(old, next).map((line) => `-${line}`),
    ...linesWithout(next, old).map((line) => `+${line}`),
  ].filter((line) => line.length > 1).map((line) => shortText(line, LINE_MAX));
  const more = lines.length - LINES_MAX;
  return more > 0 ? [...lines.slice(0, LINES_MAX), `(${more} more)`] : lines;
}

/** The lines without as many equal ones as the others have. */
function linesWithout(
  lines: readonly string[],
  others: readonly string[],
): string[] {
  const counts = new Map<string, number>();
  for (const line of others) counts.set(line, (counts.get(line) ?? 0) + 1);
  return lines.filter((line) => {
    const count = counts.get(line) ?? 0;
    counts.set(line, count - 1);
    return count <= 0;
  });
}
