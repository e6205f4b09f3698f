/**
 * Writes msgpack in the dialect that all of HashiCorp's versions read.
 *
 * Their older library has one "raw" type for strings and bytes and rejects `bin`
 * where it expects a string. So both are written as raw, and `str8` is never used.
 * Integers take their shortest unsigned form, even in signed fields. This gives the
 * same bytes as HashiCorp's encoder. Our own code, because libraries have no options
 * for this.
 *
 * Source: go-msgpack 0.5.5 in its default configuration.
 */

import { assert } from "../kit/assert.ts";
import { resized, utf8Bytes } from "../kit/bytes.ts";
import { transient } from "../kit/small_bytes.ts";

const INITIAL_BYTES = 2_048;
/** A larger buffer is not kept for the next encoding. */
const KEPT_BYTES_MAX = 1_048_576;

/** Writes one encoding at a time; reuse it for the next. */
export class MsgpackWriter {
  #bytes = new Uint8Array(INITIAL_BYTES);
  #view = new DataView(this.#bytes.buffer);
  /** How many bytes were written since `begin`. */
  length = 0;

  /** Starts a new encoding. */
  begin(): this {
    this.length = 0;
    return this;
  }

  /** Returns everything written since `begin`, in `transient` memory. */
  finish(): Uint8Array {
    if (this.#bytes.length <= KEPT_BYTES_MAX) {
      return transient.copy(this.#bytes.subarray(0, this.length));
    }
    const whole = resized(this.#bytes, this.length);
    this.#use(new Uint8Array(INITIAL_BYTES));
    return whole;
  }

  /** Appends a byte that is not msgpack, such as a message type. */
  byte(value: number): this {
    this.#reserve(1);
    this.#bytes[this.length++] = value;
    return this;
  }

  /** Appends bytes that are not a msgpack value of their own. */
  append(bytes: Uint8Array): this {
    const length = bytes.length;
    this.#reserve(length);
    if (length < 32) {
      // A loop is faster than `set` for a few bytes.
      const target = this.#bytes;
      const start = this.length;
      for (let i = 0; i < length; i++) target[start + i] = bytes[i] as number;
    } else {
      this.#bytes.set(bytes, this.length);
    }
    this.length += length;
    return this;
  }

  /** Starts a map; write `size` keys next, each followed by its value. */
  map(size: number): this {
    return this.#container(size, 0x80, 0xde);
  }

  /**
   * Changes the size of a map of at most 15 pairs, some of which were left out.
   *
   * @param start the `length` before the map
   */
  resizeMap(start: number, size: number): void {
    const head = this.#bytes[start] as number;
    assert(head >= 0x80 && head < 0x90 && size < 16, "the map is small");
    this.#bytes[start] = 0x80 | size;
  }

  /** Starts an array; write `size` values next. */
  array(size: number): this {
    return this.#container(size, 0x90, 0xdc);
  }

  nil(): this {
    return this.byte(0xc0);
  }

  bool(value: boolean): this {
    return this.byte(value ? 0xc3 : 0xc2);
  }

  /** @param value an integer from 0 to 2^53 - 1 */
  uint(value: number): this {
    assert(
      Number.isSafeInteger(value) && value >= 0,
      "an integer to be written is from 0 to 2^53 - 1",
    );
    this.#reserve(9);
    const bytes = this.#bytes;
    if (value < 0x80) {
      bytes[this.length++] = value;
    } else if (value < 0x100) {
      bytes[this.length++] = 0xcc;
      bytes[this.length++] = value;
    } else if (value < 0x1_0000) {
      this.#head16(0xcd, value);
    } else if (value < 0x1_0000_0000) {
      this.#head32(0xce, value);
    } else {
      this.uint64(BigInt(value));
    }
    return this;
  }

  /** @param value from 0 to 2^64 - 1 */
  uint64(value: bigint): this {
    const rounded = Number(value);
    if (rounded >= 0 && rounded < 0x1_0000_0000) return this.uint(rounded);
    assert(
      value >= 0n && value < 0x1_0000_0000_0000_0000n,
      "an integer to be written is from 0 to 2^64 - 1",
    );
    this.#reserve(9);
    this.#bytes[this.length] = 0xcf;
    this.#view.setBigUint64(this.length + 1, value);
    this.length += 9;
    return this;
  }

  /** @param value from -2^63 to 2^63 - 1; written unsigned unless negative */
  int64(value: bigint): this {
    if (value >= 0n) return this.uint64(value);
    assert(
      value >= -0x8000_0000_0000_0000n,
      "an integer to be written is at least -2^63",
    );
    if (value >= -32n) return this.byte(Number(value));
    // The heads d0 to d3 have 1, 2, 4 or 8 bytes.
    let size = 0;
    while (BigInt.asIntN(8 << size, value) !== value) size++;
    this.byte(0xd0 + size);
    for (let shift = (8 << size) - 8; shift >= 0; shift -= 8) {
      this.byte(Number(BigInt.asUintN(8, value >> BigInt(shift))));
    }
    return this;
  }

  float64(value: number): this {
    this.#reserve(9);
    this.#bytes[this.length] = 0xcb;
    this.#view.setFloat64(this.length + 1, value);
    this.length += 9;
    return this;
  }

  /** Writes text; lone surrogates become U+FFFD. */
  text(value: string): this {
    if (value.length < 32 && this.#shortAscii(value)) return this;
    return this.longText(utf8Bytes(value));
  }

  /** Writes the UTF-8 bytes of text that is long or not ASCII. */
  protected longText(value: Uint8Array): this {
    return this.raw(value);
  }

  bytes(value: Uint8Array): this {
    return this.raw(value);
  }

  /** Writes the text if it is all ASCII; otherwise writes nothing. */
  #shortAscii(value: string): boolean {
    this.#reserve(32);
    const bytes = this.#bytes;
    const start = this.length + 1;
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i);
      if (code >= 0x80) return false;
      bytes[start + i] = code;
    }
    bytes[this.length] = 0xa0 | value.length;
    this.length = start + value.length;
    return true;
  }

  /** Writes bytes as the old "raw" type. */
  protected raw(value: Uint8Array): this {
    const length = value.length;
    this.#reserve(5 + length);
    if (length < 32) {
      this.#bytes[this.length++] = 0xa0 | length;
    } else if (length < 0x1_0000) {
      this.#head16(0xda, length);
    } else {
      this.#head32(0xdb, length);
    }
    return this.append(value);
  }

  #container(size: number, fixHead: number, wideHead: number): this {
    this.#reserve(5);
    if (size < 16) {
      this.#bytes[this.length++] = fixHead | size;
    } else if (size < 0x1_0000) {
      this.#head16(wideHead, size);
    } else {
      this.#head32(wideHead + 1, size);
    }
    return this;
  }

  #head16(head: number, value: number): void {
    this.#bytes[this.length] = head;
    this.#view.setUint16(this.length + 1, value);
    this.length += 3;
  }

  #head32(head: number, value: number): void {
    this.#bytes[this.length] = head;
    this.#view.setUint32(this.length + 1, value);
    this.length += 5;
  }

  #reserve(more: number): void {
    const needed = this.length + more;
    if (needed <= this.#bytes.length) return;
    // `resized` frees the old buffer at once. Otherwise megabytes would wait for the garbage
    // collector.
    this.#use(resized(this.#bytes, Math.max(needed, 2 * this.#bytes.length)));
  }

  #use(bytes: Uint8Array<ArrayBuffer>): void {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}
