/**
 * Wraps sentences at the width of a terminal, which would otherwise break them within a word.
 *
 * People copy commands, paths and lines for other programs' files out of our messages. These stay
 * whole, even if they are too wide. Do not use this for rows, JSON or log lines.
 */

import { widthOf } from "./width.ts";
import { LINE_EDIT } from "../../lib/kit/wording.ts";

/** A text in quotes. An apostrophe within a word neither begins nor ends one. */
const QUOTED = String.raw`\x60[^\x60]*\x60|"[^"]*"|'(?:[^']|'(?=\w))*'`;
/** A command without quotes, at the start of a clause or after "run". It reaches to the clause's end. */
const COMMAND = String
  .raw`(?<=^ *|[:;] |\b[Rr]un )(?:serf|openssl) (?:${QUOTED}|[^'"\x60])*?(?:[.,;](?= )|$)`;
/** A line for another file, such as root's list of commands. Nothing marks its end. */
const FILE_LINE = `(?<=${LINE_EDIT}).+`;
/** A flag, if its value in quotes or its `KEY=VALUE` follows. */
const FLAG = String.raw`-[a-z-]+ (?=['"]|[^ =]+=)`;
/** Matches the spaces before a piece that must not be broken, and that piece. */
const PIECE = new RegExp(
  `( *)(${FILE_LINE}|${COMMAND}|(?:${FLAG})?(?:(?<![\\p{L}\\p{N}])(?:${QUOTED})|[^ ])+)`,
  "gu",
);
/** A longer line is not wrapped. Only an agent's text can be this long, and `PIECE` would be slow. */
const LINE_LENGTH_MAX = 4_096;

/**
 * Wraps each line of a text.
 *
 * @param columns the width of the terminal; `Infinity` leaves the text as it is
 * @param indent the spaces before each further line; by default two more than the line has
 */
export function wrapProse(
  text: string,
  columns: number,
  indent?: number,
): string {
  return text.split("\n")
    .map((line) => wrapLine(line, columns, indent ?? line.search(/\S|$/) + 2))
    .join("\n");
}

function wrapLine(line: string, columns: number, indent: number): string {
  if (line.length > LINE_LENGTH_MAX || widthOf(line) <= columns) return line;
  const lines: string[] = [];
  let current = "";
  for (const [, gap = "", piece = ""] of line.matchAll(PIECE)) {
    // A break after a label or an indent would gain nothing.
    const mayBreak = current !== "" && widthOf(current + gap) > indent;
    if (mayBreak && widthOf(current + gap + piece) > columns) {
      lines.push(current);
      current = " ".repeat(indent) + piece;
    } else current += gap + piece;
  }
  return [...lines, current].join("\n");
}
