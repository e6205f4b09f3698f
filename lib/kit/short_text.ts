/**
 * Truncates strings, but never in the middle of a character.
 *
 * `slice` counts UTF-16 units, and an emoji has two. A lone surrogate is not valid Unicode: JSON
 * writes it as `\ud83d`, which other programs refuse to print.
 */

/** Longer than the name of any member, and than the address of any machine, characters. */
const LENGTH_MAX = 512;

/**
 * The beginning of a string, without splitting a surrogate pair.
 *
 * @param lengthMax in UTF-16 units
 */
export function cutText(text: string, lengthMax: number): string {
  const dividesPair = (text.codePointAt(lengthMax - 1) ?? 0) > 0xffff;
  return text.slice(0, dividesPair ? lengthMax - 1 : lengthMax);
}

/**
 * Cuts a string for a log line or a message, and marks the cut with dots.
 *
 * @param lengthMax of the text without the dots at its end
 */
export function shortText(text: string, lengthMax = LENGTH_MAX): string {
  return text.length <= lengthMax ? text : `${cutText(text, lengthMax)}...`;
}
