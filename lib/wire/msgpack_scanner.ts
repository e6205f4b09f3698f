/**
 * Finds the end of a msgpack value without decoding it.
 *
 * There are two reasons. A stream has no outer length, so only the value itself tells
 * when it is complete. The scanner resumes where it stopped, so a value that arrives
 * byte by byte is still scanned in linear time. And a decoder must not allocate
 * memory for a size that was only announced: once the end is found, all bytes and
 * items are there, and the decoder can trust every header.
 *
 * The scanner keeps one count per open container and does not recurse.
 *
 * Source: the msgpack specification, https://github.com/msgpack/msgpack.
 */

import { EXTRA_BYTES, LENGTH_BYTES, uintAt } from "./msgpack_reader.ts";
import { msgpackError, WireError } from "./wire_error.ts";

/** Deepest nesting, as in go-msgpack 2; real messages have five levels. */
const DEPTH_MAX = 1_024;

export interface ScanLimits {
  /** Longest value, bytes; a longer announced length is refused immediately. */
  readonly bytesMax: number;
  /** Maximum number of values, counting each key, item and container. */
  readonly valuesMax: number;
}

/** Limits for one struct with a few fields. */
export const STRUCT_LIMITS: ScanLimits = {
  bytesMax: 41_943_040,
  valuesMax: 65_536,
};

export class MsgpackScanner {
  readonly #limits: ScanLimits;
  /**
   * Items left in each open container, the innermost last. The entries from `#depth`
   * on are free; removing them would make the next scan allocate memory.
   */
  readonly #open: number[] = [];
  #depth = 0;
  #start = 0;
  #offset = 0;
  #values = 0;

  constructor(limits: ScanLimits) {
    this.#limits = limits;
  }

  restart(offset: number): void {
    this.#depth = 0;
    this.#start = offset;
    this.#offset = offset;
    this.#values = 0;
  }

  /**
   * Continues the scan with the bytes that have arrived.
   *
   * @param bytes all bytes so far, with the same offsets in each call
   * @returns the offset after the value, or `undefined` if it is incomplete
   * @throws {WireError} for an invalid byte or beyond a limit
   */
  scan(bytes: Uint8Array, available: number): number | undefined {
    const { bytesMax, valuesMax } = this.#limits;
    let offset = this.#offset;
    while (offset < available) {
      const head = bytes[offset] as number;
      let size = 1;
      let items = 0;
      if (head < 0x80 || head >= 0xe0) {
        // A small integer is a single byte.
      } else if (head < 0x90) {
        items = 2 * (head & 0x0f);
      } else if (head < 0xa0) {
        items = head & 0x0f;
      } else if (head < 0xc0) {
        size = 1 + (head & 0x1f);
      } else {
        const lengthBytes = LENGTH_BYTES[head - 0xc0] as number;
        if (offset + 1 + lengthBytes > available) break;
        const length = lengthBytes === 0
          ? 0
          : uintAt(bytes, offset + 1, lengthBytes);
        size = 1 + lengthBytes + (EXTRA_BYTES[head - 0xc0] as number);
        if (head >= 0xdc) {
          items = head >= 0xde ? 2 * length : length;
        } else {
          size += length;
          if (head === 0xc1) {
            throw msgpackError("unrecognized descriptor byte: c1");
          }
        }
      }
      if (offset - this.#start + size + items > bytesMax) {
        throw msgpackError(
          `value is larger than limit (${bytesMax})`,
          "oversized",
        );
      }
      if (offset + size > available) break;
      offset += size;
      if (++this.#values > valuesMax) {
        throw msgpackError(
          `more values than limit (${valuesMax})`,
          "oversized",
        );
      }
      if (items > 0) {
        if (this.#depth === DEPTH_MAX) {
          throw msgpackError("nested too deeply", "oversized");
        }
        this.#open[this.#depth++] = items;
      } else {
        this.#closeFinished();
        if (this.#depth === 0) {
          this.#offset = offset;
          return offset;
        }
      }
    }
    this.#offset = offset;
    return undefined;
  }

  /** Counts a finished item in its container, which may finish the container too. */
  #closeFinished(): void {
    while (this.#depth > 0) {
      const left = (this.#open[this.#depth - 1] as number) - 1;
      this.#open[this.#depth - 1] = left;
      if (left > 0) return;
      this.#depth--;
    }
  }
}

const structScanner = new MsgpackScanner(STRUCT_LIMITS);

/**
 * Returns the offset after the value that begins at `offset`.
 *
 * @throws {WireError} if the value is incomplete, malformed or beyond a limit
 */
export function endOfValue(
  bytes: Uint8Array,
  offset: number,
  limits: ScanLimits = STRUCT_LIMITS,
): number {
  const scanner = limits === STRUCT_LIMITS
    ? structScanner
    : new MsgpackScanner(limits);
  scanner.restart(offset);
  const end = scanner.scan(bytes, bytes.length);
  if (end === undefined) throw new WireError("truncated", "EOF");
  return end;
}
