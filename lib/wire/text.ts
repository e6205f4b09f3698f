/**
 * Decodes UTF-8, with a cache for the short names that messages repeat.
 *
 * Messages contain the same few hundred names over and over. So short ASCII strings are
 * first looked up in a small table: this is faster than decoding, and all messages
 * share one string per name. The table has a fixed size; a collision overwrites.
 */

import { isPacked, packBytes } from "../kit/small_bytes.ts";

const SLOTS = 2_048;
const CACHED_BYTES_MAX = 48;

const slots: string[] = new Array<string>(SLOTS).fill("");
const strictDecoder = new TextDecoder("utf-8", {
  fatal: true,
  ignoreBOM: true,
});

/**
 * Decodes `bytes` from `start` to `end`. A byte order mark is kept.
 *
 * @returns `undefined` if the bytes are not valid UTF-8
 */
export function decodeText(
  bytes: Uint8Array,
  start = 0,
  end: number = bytes.length,
): string | undefined {
  const length = end - start;
  if (length > CACHED_BYTES_MAX) return decodeStrictly(bytes, start, end);
  if (length === 0) return "";
  let hash = length;
  let union = 0;
  for (let i = start; i < end; i++) {
    const byte = bytes[i] as number;
    union |= byte;
    hash = Math.imul(hash ^ byte, 0x0100_0193);
  }
  // Only ASCII is cached: one character is one byte, so comparing is cheap.
  if (union >= 0x80) return decodeStrictly(bytes, start, end);
  const slot = (hash ^ (hash >>> 15)) & (SLOTS - 1);
  const cached = slots[slot] as string;
  if (isPacked(cached, bytes, start, end)) return cached;
  return slots[slot] = packBytes(bytes.subarray(start, end));
}

function decodeStrictly(
  bytes: Uint8Array,
  start: number,
  end: number,
): string | undefined {
  try {
    return strictDecoder.decode(bytes.subarray(start, end));
  } catch {
    return undefined;
  }
}

/** A byte from 0x80 on is kept as the lone surrogate with this base, as in Python's PEP 383. */
const ESCAPE_BASE = 0xdc00;
const ESCAPED = /^[^\u0080-\udc7f\udd00-\uffff]*$/;

/**
 * Stores bytes that are not valid UTF-8 in a string. The result differs from every decoded string,
 * and is printed with U+FFFD for each byte that is not ASCII.
 */
export function escapeBytes(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) {
    text += String.fromCharCode(byte < 0x80 ? byte : ESCAPE_BASE + byte);
  }
  return text;
}

/** The reverse of `escapeBytes`. */
export function unescapeBytes(text: string): Uint8Array {
  return Uint8Array.from(text, (char) => char.charCodeAt(0) & 0xff);
}

/** False for a string from `escapeBytes`. */
export function isUtf8(text: string): boolean {
  return text.isWellFormed() || !ESCAPED.test(text);
}
