/**
 * Recognises characters that word processors and web pages put in the place of those that
 * a shell knows: `–status` for `-status`, `“a”` for `"a"`, a no-break space for a space.
 *
 * They are only a mistake where a flag or the quotes of a shell are meant. A value may
 * have them inside.
 */

import { nearest } from "../lib/kit/nearest.ts";

/** Hyphens, dashes and minus signs. */
const DASH = "[\u2010-\u2015\u2212\ufe58\ufe63\uff0d]";
/** White space that a shell takes for a letter. */
const SPACE = "[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000\ufeff]";
const QUOTE = /^[\u00ab\u00bb\u2018-\u201f\u2039\u203a]/;
const FLAG = new RegExp(`^${SPACE}*(?:-|${DASH})+([a-zA-Z][\\w-]*)`);
const WORD = new RegExp(
  `^(?:[-/\\s]|${DASH}|${SPACE})*([a-zA-Z][\\w-]*)(?:([=:])|$)`,
);
const MARK = new RegExp(`${DASH}|${SPACE}`);

/**
 * The name of the flag that an argument was meant to be.
 *
 * @returns `undefined` if it looks like no flag, whatever the dash
 */
export function meantFlag(arg: string): string | undefined {
  return FLAG.exec(arg)?.[1];
}

/**
 * The flag that a word was meant to be which lacks a dash, or has something else in its
 * place: `encrypt=KEY`, `/encrypt:KEY`, `– encrypt=KEY`.
 *
 * @param names of the flags that there are. Another word is never returned, because it may
 * be a secret
 */
export function dashlessFlag(
  arg: string,
  names: readonly string[],
): string | undefined {
  const [, name = "", end] = WORD.exec(arg) ?? [];
  if (names.includes(name)) return name;
  return end === "=" ? nearest(name, names) : undefined;
}

/** The dash or space in the name of a flag that only looks like one, as `U+2013`. */
export function pastedMark(arg: string): string | undefined {
  const found = MARK.exec(arg.replace(/=.*/s, ""))?.[0];
  return found && codeOf(found);
}

/** The first space in a word that a shell takes for a letter, as `U+00A0`. */
export function pastedSpace(word: string): string | undefined {
  const found = new RegExp(SPACE).exec(word)?.[0];
  return found && codeOf(found);
}

/** The quote of a word processor with which a value begins. */
export function pastedQuote(value: string): string | undefined {
  const found = QUOTE.exec(value)?.[0];
  return found && codeOf(found);
}

function codeOf(char: string): string {
  const digits = char.charCodeAt(0).toString(16).toUpperCase();
  return `U+${digits.padStart(4, "0")}`;
}
