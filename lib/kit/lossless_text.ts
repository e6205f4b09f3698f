/**
 * Decodes a file that belongs to another program, so that it can be written back byte for byte.
 *
 * A file such as /etc/hosts may have a comment in ISO 8859-1, which is not valid UTF-8. Each such
 * byte becomes half of a surrogate pair, U+DC80 to U+DCFF, which valid text never contains alone:
 *
 *     63 61 66 e9   "caf\udce9"   63 61 66 e9
 *
 * Files that users write for Serf are decoded by `text_file.ts`.
 *
 * Source: Python's error handler "surrogateescape", PEP 383.
 */

import { concatBytes, utf8Bytes, utf8Text } from "./bytes.ts";

const LINE_FEED = 0x0a;
/** The offset that is added to an invalid byte (0x80 or above). */
const ESCAPE = 0xdc00;
const REPLACEMENT = "\ufffd";

/** Decodes UTF-8, and keeps invalid bytes as lone surrogates. A byte-order mark is kept too. */
export function decodeLossless(bytes: Uint8Array): string {
  const whole = utf8Text(bytes);
  if (!whole.includes(REPLACEMENT)) return whole;
  let text = "";
  for (let begin = 0; begin < bytes.length;) {
    const end = (bytes.indexOf(LINE_FEED, begin) + 1) || bytes.length;
    text += lineText(bytes.subarray(begin, end));
    begin = end;
  }
  return text;
}

/** The reverse of `decodeLossless`. The text may have been edited in between. */
export function encodeLossless(text: string): Uint8Array {
  if (text.isWellFormed()) return utf8Bytes(text);
  return concatBytes(
    text.split(/([\udc80-\udcff]+)/u).map((part, i) =>
      i % 2 === 0
        ? utf8Bytes(part)
        : Uint8Array.from(part, (half) => half.charCodeAt(0) - ESCAPE)
    ),
  );
}

function lineText(line: Uint8Array): string {
  const whole = utf8Text(line);
  if (!whole.includes(REPLACEMENT)) return whole;
  let text = "";
  for (let at = 0; at < line.length;) {
    const first = line[at] as number;
    const length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const character = utf8Text(line.subarray(at, at + length));
    const isValid = !character.includes(REPLACEMENT);
    text += isValid ? character : String.fromCharCode(ESCAPE + first);
    at += isValid ? length : 1;
  }
  return text;
}
