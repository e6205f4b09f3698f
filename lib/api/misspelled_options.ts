/**
 * Finds misspelled options among the fields of an object.
 *
 * An unknown field is not an error: TypeScript lets a program pass any object that has the right
 * fields, such as its own settings or a received event. But a misspelled option counts as an
 * absent one, so a field that looks like an absent option is worth a warning.
 */

import { nearest } from "../kit/nearest.ts";

/** Shorter names, such as `ca`, are one letter away from too many others. */
const COMPARED_LENGTH_MIN = 4;
/** A process gets at most this many different warnings. */
const WARNINGS_MAX = 64;

export interface MisspelledOption {
  readonly field: string;
  /** The option that was probably meant. */
  readonly meant: string;
}

/**
 * The own fields of a plain object that look like an option which it lacks. Instances of
 * classes are skipped, because they usually have fields for other purposes.
 */
export function findMisspelledOptions(
  object: Readonly<Record<string, unknown>>,
  options: readonly string[],
): MisspelledOption[] {
  const prototype = Object.getPrototypeOf(object);
  if (prototype !== Object.prototype && prototype !== null) return [];
  const unknown = Object.keys(object).filter((key) => !options.includes(key));
  return unknown.flatMap((field) => {
    const absent = options.filter((option) => object[option] === undefined);
    const meant = closestOption(field, absent);
    const isMiss = meant !== undefined && object[field] !== undefined;
    return isMiss ? [{ field, meant }] : [];
  });
}

/** Finds `encryptKey` for `encrypt_key`, `encryptionKey` and `encrypt`. */
function closestOption(
  field: string,
  options: readonly string[],
): string | undefined {
  const word = field.replace(/[_-]/g, "").toLowerCase();
  const long = options.filter(({ length }) => length >= COMPARED_LENGTH_MIN);
  const isBegun = (option: string): boolean =>
    word.length >= COMPARED_LENGTH_MIN && option.toLowerCase().startsWith(word);
  return options.find((option) => option.toLowerCase() === word) ??
    nearest(word, long) ?? long.find(isBegun);
}

export type WarningSink = (text: string) => void;

const givenWarnings = new Set<string>();

/** Emits each warning once, because a program may make the same call in a loop. */
export function warnOnce(
  text: string,
  warn: WarningSink = console.error,
): void {
  if (givenWarnings.has(text) || givenWarnings.size >= WARNINGS_MAX) return;
  givenWarnings.add(text);
  warn(text);
}
