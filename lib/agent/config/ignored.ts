/**
 * Finds settings in text that the agent does not read.
 *
 * HashiCorp's agent reads the first JSON object of a file and ignores the text
 * after it. If a key appears twice, the last value wins. Working installations
 * may have such files, so we accept them with a warning. `lost_guards.ts`
 * decides when they are refused.
 */

import { FILE_SETTINGS, OUTER_KEYS } from "./table.ts";

/**
 * Whether a top-level key, in any case, is a setting or a group of settings.
 */
export function isKnown(written: string): boolean {
  const key = written.toLowerCase();
  return FILE_SETTINGS.has(key) || Object.hasOwn(OUTER_KEYS, key);
}

/** Maps keys, as their file spells them, to the first word of their value. */
export type WrittenSettings = ReadonlyMap<string, string>;

/**
 * Matches one token: a comment, a bracket, a quoted string or a word. A string
 * or word followed by `:` or `=` is a key, and an opening bracket may follow
 * it. `http://` is not a key.
 */
const WORDS =
  /(?<![^\s,{}])(?:(?:#|\/\/).*|\/\*[^]*?(?:\*\/|$))|([{}[\]])|(?:"((?:[^"\\\n]|\\.)*)"|'([\w.]+)'|([a-z][\w.]*))(?:(\s*[:=](?!\/\/))\s*([{[]?))?/gi;
/** A key at the beginning of a line. */
const LINE_KEY = /^["']?([a-z][\w.]*)["']?[ \t]*[:=][ \t]*/gim;
/** How many characters of a value are searched for its first word. */
const WORD_MAX = 64;

/**
 * Finds the settings in the text after a file's first object: the remainder of
 * an object that was closed too early, or further objects. Unquoted keys count
 * too, as in YAML. Comments are skipped.
 */
export function settingsIn(rest: string): WrittenSettings {
  const found = new Map<string, string>();
  /** How many brackets are open in the value of a key. */
  let depth = 0;
  for (const match of rest.matchAll(WORDS)) {
    const [word, bracket, quoted, single, bare, colon, opening] = match;
    if (bracket !== undefined && depth > 0) {
      depth += /[{[]/.test(bracket) ? 1 : -1;
    }
    const key = quoted ?? single ?? bare;
    if (key === undefined) continue;
    if (colon && depth === 0 && isKnown(key)) {
      const start = match.index + word.length - (opening?.length ?? 0);
      found.set(key, found.get(key) || firstWord(rest, start));
    }
    if (opening) depth++;
  }
  return found;
}

/**
 * Finds the settings in a YAML, TOML or HCL file. Indented keys are nested, and
 * are skipped.
 */
export function settingsInLines(text: string): WrittenSettings {
  return new Map(
    [...text.matchAll(LINE_KEY)].flatMap(({ 0: start, 1: key = "", index }) =>
      isKnown(key) ? [[key, firstWord(text, index + start.length)]] : []
    ),
  );
}

/**
 * Returns the first word of the value at `start`, or an empty string for an
 * empty value, an empty list or `null`.
 */
function firstWord(text: string, start: number): string {
  const value = text.slice(start, start + WORD_MAX);
  if (/^(null\b|\[\s*\]|#)/.test(value)) return "";
  return /^["']?([^"'\s,}]*)/.exec(value)?.[1] ?? "";
}
