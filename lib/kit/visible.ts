/**
 * Makes untrusted text safe for terminals and logs.
 *
 * Names, tags, events and reasons come from other members and may contain anything.
 * An escape sequence could set the title or the clipboard of the operator's
 * terminal, and a line feed could forge a log line. These functions replace such
 * characters by the escapes of Go's `%q`, without quotation marks: `\x1b`, `\n`,
 * `\u202e`.
 *
 * They escape control characters (C0, DEL, C1), line and paragraph separators, and characters that
 * change the direction of text. Everything else stays: all languages, joiners, emoji, and tabs,
 * which only move the cursor forward. A backslash also stays, because scripts match strings that
 * contain one. So `\n` may have been a line feed or two typed characters; both are harmless.
 * Applying a function twice changes nothing.
 *
 * From DEL up the escape is `\u007f`, which is also valid JSON: a document with all
 * lower control characters escaped keeps its meaning.
 */

import { quoteText } from "./quote.ts";
import { ERRORS_OCCURRED } from "./wording.ts";

/**
 * Characters that are always escaped. Line feeds, and carriage returns before them, are not
 * included.
 */
const CONTROLS =
  // deno-lint-ignore no-control-regex -- these are what is looked for
  /[\0-\x08\v\f\x0e-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069]|\r(?!\n)/g;
const LINE_BREAKS = /[\n\r]/g;

/** Escapes control characters except tabs and line breaks. */
export function visibleText(text: string): string {
  return text.replace(CONTROLS, escapeChar);
}

/** Escapes control characters except tabs, so that the text is one line. */
export function visibleLine(text: string): string {
  return oneLine(text).replace(CONTROLS, escapeChar);
}

/** Escapes only line breaks: for values in output that programs read line by line. */
export function oneLine(text: string): string {
  return text.replace(LINE_BREAKS, escapeChar);
}

/**
 * Escapes a log entry to one line, except for a list of errors in it:
 *
 *     agent: Join failed: 2 errors occurred:
 *     	* Failed to join 10.0.0.1: ...
 *     	* Failed to join 10.0.0.2: ...
 *
 *     , retrying in 30s
 *
 * HashiCorp's agent logs such lists, and scripts read them. Their lines begin with a
 * tab or a comma, so none can be mistaken for an entry.
 */
export function visibleEntry(text: string): string {
  if (!text.includes("\n")) return visibleLine(text);
  const lines = text.split("\n");
  const start = 1 +
    lines.findIndex((line, i) =>
      line.endsWith(ERRORS_OCCURRED) && isItem(lines[i + 1])
    );
  if (start === 0) return visibleLine(text);
  let end = start;
  while (isItem(lines[end])) end++;
  const rest = lines.slice(end).join("\n");
  // An empty line follows the last item, unless the entry was truncated there.
  const [, gap, more] = /^(\n?)((?:, .*)?)$/s.exec(rest) ?? [];
  if (gap === undefined || more === undefined) return visibleLine(text);
  return [
    lines.slice(0, start).join("\n"),
    ...lines.slice(start, end),
    ...(end < lines.length ? [""] : []),
  ].map(visibleLine).join("\n") + gap + visibleLine(more);
}

function isItem(line: string | undefined): boolean {
  return line?.startsWith("\t* ") === true;
}

function escapeChar(char: string): string {
  return char === "\x7f" ? "\\u007f" : quoteText(char).slice(1, -1);
}

/** Maximum number of names in a line. */
const NAMES_MAX = 8;

/** The first names of a list, in a line: `a, b and 12 more`. */
export function shortList(names: readonly string[]): string {
  const rest = names.length - NAMES_MAX;
  return oneLine(names.slice(0, NAMES_MAX).join(", ")) +
    (rest > 0 ? ` and ${rest} more` : "");
}
