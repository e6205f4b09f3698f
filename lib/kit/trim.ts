/**
 * Strips characters from both ends of a string, in linear time.
 *
 * A regular expression such as `/ +$/` starts again at each character of each run inside the text.
 * With untrusted input, that can take minutes.
 */
export function trimWhere(
  text: string,
  isStripped: (char: string) => boolean,
): string {
  let start = 0;
  let end = text.length;
  while (start < end && isStripped(text.charAt(start))) start++;
  while (start < end && isStripped(text.charAt(end - 1))) end--;
  return text.slice(start, end);
}
