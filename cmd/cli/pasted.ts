/**
 * Recognises typographic characters that word processors and web pages
 * substitute for ASCII: `–status` for `-status`, `“a”` for `"a"`, a no-break
 * space for a space.
 *
 * They are an error only where the user meant a flag or shell quotes. Inside a
 * value they are allowed.
 */

import { nearest } from "../../lib/kit/nearest.ts";

/** Hyphens, dashes and minus signs. */
const DASH = "[\u2010-\u2015\u2212\ufe58\ufe63\uff0d]";
/** Unicode spaces that a shell does not treat as separators. */
const SPACE = "[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000\ufeff]";
const QUOTE = /^[\u00ab\u00bb\u2018-\u201f\u2039\u203a]/;
const FLAG = new RegExp(`^${SPACE}*(?:-|${DASH})+([a-zA-Z][\\w-]*)`);
const WORD = new RegExp(
  `^(?:[-/\\s]|${DASH}|${SPACE})*([a-zA-Z][\\w-]*)(?:([=:])|$)`,
);
const MARK = new RegExp(`${DASH}|${SPACE}`);

/**
 * Returns the name of the flag that an argument looks like, with any kind of
 * dash, or `undefined` if it does not look like a flag.
 */
export function meantFlag(arg: string): string | undefined {
  return FLAG.exec(arg)?.[1];
}

/**
 * Returns the flag that a word was meant to be although its dash is missing or
 * wrong: `encrypt=KEY`, `/encrypt:KEY`, `– encrypt=KEY`.
 *
 * @param names the known flags. Only these are returned, because any other word
 *   may be a secret
 */
export function dashlessFlag(
  arg: string,
  names: readonly string[],
): string | undefined {
  const [, name = "", end] = WORD.exec(arg) ?? [];
  if (names.includes(name)) return name;
  return end === "=" ? nearest(name, names) : undefined;
}

/**
 * Returns the first typographic dash or space in the name of a flag, such as
 * `U+2013`.
 */
export function pastedMark(arg: string): string | undefined {
  const found = MARK.exec(arg.replace(/=.*/s, ""))?.[0];
  return found && codeOf(found);
}

/**
 * Returns the first Unicode space in a word that a shell does not split at,
 * such as `U+00A0`.
 */
export function pastedSpace(word: string): string | undefined {
  const found = new RegExp(SPACE).exec(word)?.[0];
  return found && codeOf(found);
}

/** Returns the typographic quote at the start of a value, such as `U+201C`. */
export function pastedQuote(value: string): string | undefined {
  const found = QUOTE.exec(value)?.[0];
  return found && codeOf(found);
}

function codeOf(char: string): string {
  const digits = char.charCodeAt(0).toString(16).toUpperCase();
  return `U+${digits.padStart(4, "0")}`;
}
