/**
 * Reads the requests of one connection: heads, and bodies of a known length or in chunks.
 *
 * Source: RFC 9112, sections 2.2 and 7.1.
 */

import { utf8Text } from "../../kit/bytes.ts";
import { HttpProblem } from "./problem.ts";

/** The initial size of the buffer. It doubles when a head needs more. */
const FIRST_BYTES = 1_024;
/** The longest size line of a chunk, or trailer line, bytes. */
const LINE_BYTES_MAX = 256;
const CHUNK_SIZE = /^([\da-f]{1,8})[ \t]*(;.*)?$/i;
/** The maximum number of trailer lines after the last chunk. */
const TRAILERS_MAX = 16;
const CR = 0x0d;
const LINE_END = [CR, 0x0a];
const HEAD_END = [...LINE_END, ...LINE_END];

/** The client ended the connection in the middle of a request. */
export class ClientGone extends Error {
  override name = "ClientGone";
}

export class RequestInput {
  #buffer = new Uint8Array(FIRST_BYTES);
  #start = 0;
  #end = 0;
  #filling: Promise<boolean> | undefined;

  /** @param read reads from the connection into an array, and returns `null` at its end */
  constructor(readonly read: (into: Uint8Array) => Promise<number | null>) {}

  /** How many bytes are buffered and not yet consumed. */
  get waitingBytes(): number {
    return this.#end - this.#start;
  }

  /**
   * Reads more bytes into the buffer. Concurrent calls share one read. Returns false at the end.
   */
  fill(): Promise<boolean> {
    return this.#filling ??= this.#fill();
  }

  /** Like `fill`, but first drops all buffered bytes. */
  discard(): Promise<boolean> {
    this.#start = this.#end;
    return this.fill();
  }

  async #fill(): Promise<boolean> {
    this.#ensureCapacity();
    try {
      const count = await this.read(this.#buffer.subarray(this.#end));
      this.#end += count ?? 0;
      return count !== null;
    } catch {
      // The client has reset the connection, or we have closed it.
      return false;
    } finally {
      this.#filling = undefined;
    }
  }

  #ensureCapacity(): void {
    const waiting = this.#buffer.subarray(this.#start, this.#end);
    if (waiting.length === 0) this.#start = this.#end = 0;
    if (this.#end < this.#buffer.length) return;
    const isHalfFree = waiting.length <= this.#buffer.length / 2;
    const next = isHalfFree
      ? this.#buffer
      : new Uint8Array(2 * this.#buffer.length);
    next.set(waiting);
    this.#buffer = next;
    this.#start = 0;
    this.#end = waiting.length;
  }

  /**
   * Reads the next head, and returns it without its empty line. Invalid UTF-8 becomes U+FFFD.
   *
   * @throws {HttpProblem} 431 if it is too long
   * @throws {ClientGone} if the connection ends first
   */
  async head(bytesMax: number): Promise<string> {
    let head: string | undefined;
    do {
      const text = await this.#textBefore(HEAD_END, bytesMax);
      // Empty lines before a request are allowed.
      head = text?.replace(/^(\r\n)+/, "");
    } while (head === "");
    if (head !== undefined) return head;
    throw new HttpProblem(
      431,
      `The request line and the headers may have ${bytesMax} bytes together`,
    );
  }

  /**
   * Reads a chunked body. The chunks go straight into one array, because thousands of tiny chunks
   * would otherwise take a hundred times the memory.
   *
   * @throws {HttpProblem} if the body is malformed or too long
   * @throws {ClientGone} if the connection ends first
   */
  async chunks(bytesMax: number): Promise<Uint8Array> {
    const body = new Uint8Array(bytesMax);
    let total = 0;
    while (true) {
      const [, size] = CHUNK_SIZE.exec(await this.#line()) ?? [];
      if (size === undefined) throw malformedChunk();
      const start = total;
      total += parseInt(size, 16);
      if (total === start) break;
      if (total > bytesMax) throw tooLong(bytesMax);
      await this.readInto(body.subarray(start, total));
      if (await this.#line() !== "") throw malformedChunk();
    }
    for (let i = 0; await this.#line() !== ""; i++) {
      if (i >= TRAILERS_MAX) throw malformedChunk();
    }
    return body.slice(0, total);
  }

  /**
   * Fills an array with the next bytes.
   *
   * @throws {ClientGone} if the connection ends first
   */
  async readInto(bytes: Uint8Array): Promise<Uint8Array> {
    let filled = 0;
    while (true) {
      const end = Math.min(this.#end, this.#start + bytes.length - filled);
      bytes.set(this.#buffer.subarray(this.#start, end), filled);
      filled += end - this.#start;
      this.#start = end;
      if (filled === bytes.length) return bytes;
      if (!await this.fill()) throw new ClientGone();
    }
  }

  async #line(): Promise<string> {
    const line = await this.#textBefore(LINE_END, LINE_BYTES_MAX);
    if (line === undefined || line.includes("\n")) throw malformedChunk();
    return line;
  }

  /**
   * Consumes the text up to and including a delimiter.
   *
   * @returns the text before the delimiter, or `undefined` if that is longer than `bytesMax`
   */
  async #textBefore(
    mark: readonly number[],
    bytesMax: number,
  ): Promise<string | undefined> {
    const most = bytesMax + mark.length;
    while (true) {
      const end = Math.min(this.#end, this.#start + most);
      const bytes = this.#buffer.subarray(this.#start, end);
      const length = indexOfMark(bytes, mark);
      if (length >= 0) {
        this.#start += length + mark.length;
        return utf8Text(bytes.subarray(0, length));
      }
      if (bytes.length === most) return undefined;
      if (!await this.fill()) throw new ClientGone();
    }
  }
}

/** Finds a delimiter, which begins with a carriage return. Returns -1 if there is none. */
function indexOfMark(bytes: Uint8Array, mark: readonly number[]): number {
  let at = bytes.indexOf(CR);
  while (at >= 0 && !mark.every((byte, i) => bytes[at + i] === byte)) {
    at = bytes.indexOf(CR, at + 1);
  }
  return at;
}

export function tooLong(bytesMax: number): HttpProblem {
  return new HttpProblem(413, `A body may have at most ${bytesMax} bytes`);
}

function malformedChunk(): HttpProblem {
  return new HttpProblem(400, "The chunks of the body are malformed");
}
