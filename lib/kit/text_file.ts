/**
 * Decodes a text file that a user has written. It is in UTF-8, unless a byte-order mark says UTF-16.
 *
 * Every file that people write comes through here: replacing invalid bytes would silently
 * give a member or a tag another name than in the file.
 *
 * This is not used for payloads, whose bytes are kept, or for files that only the agent writes.
 */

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

/** The file is in another encoding. That concerns the whole file, so its position is not shown. */
class EncodingError extends TextSyntaxError {
  constructor() {
    super("text that is not UTF-8", 1, 1, "save the file as UTF-8");
  }

  override get position(): string {
    return `in another encoding: ${this.remedy}`;
  }
}

/**
 * Decodes a text file without its byte-order mark, and converts CRLF to line feeds.
 *
 * @throws {TextSyntaxError} if it is in another encoding
 */
export function decodeTextFile(bytes: Uint8Array): string {
  if (beginsWithWideCharacter(bytes)) throw new EncodingError();
  try {
    return new TextDecoder(markedEncoding(bytes), { fatal: true }).decode(bytes)
      .replaceAll("\r\n", "\n");
  } catch {
    throw new EncodingError();
  }
}

/** The encoding that a byte-order mark names. Without a mark, it is UTF-8. */
export function markedEncoding([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

/** UTF-16 without a mark can be valid UTF-8, with a NUL beside each letter. It must be refused. */
export function beginsWithWideCharacter([first, second]: Uint8Array): boolean {
  return (first === 0) !== (second === 0);
}
