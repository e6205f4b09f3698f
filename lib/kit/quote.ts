/**
 * Quotes text as Go's `%q` does.
 *
 * Serf quotes names and values this way in error messages, log lines and the
 * `monitor` output, and `JSON.stringify` escapes differently. Go also escapes the
 * bytes of invalid UTF-8; here `utf8Text` has already replaced them.
 *
 * Source: Go, package strconv, function Quote.
 */

const SHORT_ESCAPES: ReadonlyMap<string, string> = new Map([
  ['"', '\\"'],
  ["\\", "\\\\"],
  ["\x07", "\\a"],
  ["\b", "\\b"],
  ["\f", "\\f"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\v", "\\v"],
]);

/** Text without anything to escape: printable ASCII except `"` and `\`. */
const PLAIN = /^[ !#-[\]-~]*$/;

/** Puts `text` in double quotes and escapes everything that is not printable. */
export function quoteText(text: string): string {
  if (PLAIN.test(text)) return `"${text}"`;
  let quoted = "";
  for (const char of text) quoted += SHORT_ESCAPES.get(char) ?? quoteChar(char);
  return `"${quoted}"`;
}

function quoteChar(char: string): string {
  const code = char.codePointAt(0) as number;
  if (code < 0x20 || code === 0x7f) return `\\x${hexDigits(code, 2)}`;
  if (code >= 0xd800 && code <= 0xdfff) return "\\ufffd";
  if (isPrintable(char)) return char;
  return code < 0x1_0000
    ? `\\u${hexDigits(code, 4)}`
    : `\\U${hexDigits(code, 8)}`;
}

/**
 * Go's IsPrint: letters, marks, numbers, punctuation, symbols and the space. The expression is not
 * a constant, because compiling it takes a millisecond and most runs never need it.
 */
function isPrintable(char: string): boolean {
  return /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u.test(char);
}

function hexDigits(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}
