/**
 * Decodes a user-edited text file, whichever encoding and line endings the editor used.
 *
 *     UTF-8, UTF-16 with or without a byte-order mark     the same text
 *     CRLF                                                 a line feed
 *     another encoding, such as ISO 8859-1                 an error with its position
 *
 * Every file that people write comes through here: replacing invalid bytes would silently
 * give a member or a tag another name than in the file.
 *
 * This is not used for payloads, whose bytes are kept, or for files that only the agent writes.
 */

import { utf8Bytes, utf8Text } from "./bytes.ts";

/** A syntax error in user-written text, with its position. */
export class TextSyntaxError extends SyntaxError {
  override name = "TextSyntaxError";

  /**
   * @param message describes the error; it never contains a secret
   * @param column in characters; 1-based, like `line`
   * @param remedy the suggested fix, for users who do not know the format
   */
  constructor(
    message: string,
    readonly line: number,
    readonly column: number,
    readonly remedy = "",
  ) {
    super(message);
  }

  /** `line 3, column 7: REMEDY`. */
  get position(): string {
    const position = `line ${this.line}, column ${this.column}`;
    return this.remedy === "" ? position : `${position}: ${this.remedy}`;
  }

  /** The message, and below it the file and the position. */
  textIn(path: string): string {
    return `${this.message}\n    ${path}, ${this.position}`;
  }
}

/** Joins the lines of `textIn` for a log, whose entries are one line. */
export function inOneLine(text: string): string {
  return text.replaceAll("\n    ", "; ");
}

/**
 * Decodes a text file, and converts CRLF to line feeds.
 *
 * @throws {TextSyntaxError} for the first byte that belongs to another encoding
 */
export function decodeTextFile(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    // Leaves out a byte-order mark.
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    return text.includes("\r") ? text.replaceAll("\r\n", "\n") : text;
  } catch {
    if (encoding !== "utf-8") {
      const remedy = "save the file as UTF-8";
      throw new TextSyntaxError("text in damaged UTF-16", 1, 1, remedy);
    }
    throw invalidByte(bytes);
  }
}

/** Guesses the encoding from the first two bytes. Text contains no NUL, so a NUL means UTF-16. */
export function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  if (first === 0xfe && second === 0xff) return "utf-16be";
  if (first && second === 0) return "utf-16le";
  return first === 0 && second ? "utf-16be" : "utf-8";
}

function invalidByte(bytes: Uint8Array): TextSyntaxError {
  const text = utf8Text(bytes);
  let end = text.indexOf("\ufffd");
  let at = utf8Bytes(text.slice(0, end)).length;
  // Skip replacement characters that the file really contains.
  while (isReplacement(bytes, at)) {
    const next = text.indexOf("\ufffd", end + 1);
    at += utf8Bytes(text.slice(end, next)).length;
    end = next;
  }
  const lines = text.slice(0, end).split("\n");
  const byte = (bytes[at] as number).toString(16).toUpperCase();
  return new TextSyntaxError(
    "text that is not UTF-8",
    lines.length,
    (lines.at(-1) as string).length + 1,
    `the byte ${byte} is from another encoding, such as ISO 8859-1 or ` +
      "Windows-1252; save the file as UTF-8",
  );
}

function isReplacement(bytes: Uint8Array, at: number): boolean {
  return bytes[at] === 0xef && bytes[at + 1] === 0xbf && bytes[at + 2] === 0xbd;
}
