/**
 * Parses the JSON of other programs, so that its texts are valid Unicode.
 *
 * JSON can escape half of a character, such as `\ud83d`. Gossip and files replace such a half
 * with U+FFFD, so a text that kept it would differ from its own copy there.
 *
 * Not for: files that people write (`json_reader.ts`), which need better error messages.
 */

/** A surrogate pair, a lone surrogate, which is captured, or any other escape. */
const ESCAPE =
  /\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|(\\u[dD][89a-fA-F][\da-fA-F]{2})|\\./g;
const SURROGATE = /\\ud[89a-f]/i;

/**
 * As `JSON.parse`, but each escaped lone surrogate becomes U+FFFD, also in keys.
 *
 * @throws {SyntaxError} if the text is no JSON
 */
export function parseJson(text: string): ReturnType<typeof JSON.parse> {
  if (!SURROGATE.test(text)) return JSON.parse(text);
  return JSON.parse(
    text.replace(ESCAPE, (whole, lone) => lone ? "\\ufffd" : whole),
  );
}
