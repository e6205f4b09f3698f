/** Reads what commands have printed on a terminal, for transcripts of what a person sees. */

import { wrapProse } from "../../cmd/cli/prose.ts";
import { commandsOf, type TranscriptBlock } from "./transcript.ts";

/** The width of that terminal. */
export const COLUMNS = 80;

/** Matches a countdown or a status line, and the sequence that has cleared it. */
// deno-lint-ignore no-control-regex -- the sequence is what is looked for
const CLEARED = /[^\n]*\r\x1b\[2?K/g;
/** Matches a row of a table, a line of a timeline or log, and a member's result in a rollout. */
const ROW = /^\S+ {2}|^\S+ \S+Z {2}|^ +\d{4}\/|^ {2}\S+ (ok|failed) after /;

/** Matches a row that begins with a member or a setting, or a record of the timeline. */
const TABLE_ROW = /^(?!!!|ok |WARN|FAIL)(?: {4})?\S+ {2,}\S|^\S+ \S+Z {2}/;

/** Returns the lines that stay on the screen, and the exit code unless it is 0. A transcript has no empty lines. */
export function screenLines(output: string, code: number): string[] {
  const lines = output.replace(CLEARED, "").split(/\r?\n/)
    .map((line) => line.trimEnd()).filter((line) => line !== "");
  return code === 0 ? lines : [...lines, `[exit code ${code}]`];
}

/** Selects the lines with a printed `\n`, and the prose that is too wide although it could be wrapped. */
export function unreadableLines(lines: readonly string[]): string[] {
  return lines.filter((line) =>
    line.includes("\\n") || !ROW.test(line) && wrapProse(line, COLUMNS) !== line
  );
}

/** The lines of a terminal. A longer output has scrolled its result away. */
const LINES_MAX = 24;

/**
 * Selects the commands whose output is longer than a screen. Rows of a table, which has one for each
 * member or setting, do not count.
 */
export function overlongBlocks(blocks: readonly TranscriptBlock[]): string[] {
  return blocks
    .filter(({ output }) =>
      output.filter((line) => !TABLE_ROW.test(line)).length > LINES_MAX
    )
    .map((block) => commandsOf(block).join("; "));
}

/** Hides the times, ids, ports and places of line breaks, which any change of the program may move. */
export function withoutChance(text: string): string {
  return text
    .replaceAll(/\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?Z?/g, "DATE")
    .replaceAll(/\b\d\d:\d\d\b/g, "CLOCK")
    .replaceAll(/[\w+/]{43}=?/g, "KEY")
    .replaceAll(/\b[\da-f]{8,64}\b/g, "HASH")
    .replaceAll(/:[3-6]\d{4}\b/g, ":PORT")
    .replaceAll(/\n +/g, " ")
    .replaceAll(/ *\b(\d+m)?\d+(\.\d+)? ?(ms|s|min)\b/g, " TIME");
}
