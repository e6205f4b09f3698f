/** Small operations on byte arrays that the platform lacks or makes verbose. */

import type { SharedBuffer } from "./small_bytes.ts";

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

const textEncoder = new TextEncoder();
const textDecoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Encodes text as UTF-8; lone surrogates become U+FFFD. */
export function utf8Bytes(text: string): Uint8Array {
  return textEncoder.encode(text);
}

/** The length of text in UTF-8. It allocates nothing for printable ASCII and line breaks. */
export function utf8Length(text: string): number {
  return /^[ -~\n]*$/.test(text) ? text.length : utf8Bytes(text).length;
}

/** Decodes UTF-8; invalid bytes become U+FFFD, and a byte order mark is kept, as in Go. */
export function utf8Text(bytes: Uint8Array): string {
  return textDecoder.decode(bytes);
}

/** A copy with memory of its own. `slice()` is not enough: for a `Buffer` of Node it is a view. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes);
}

/** Whether both hold the same bytes. Not constant-time: do not use it for secrets. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) {
    if (a[i] !== b[i]) return false;
  }
  return true;
}

/**
 * FNV-1a, 32 bits.
 *
 * @param start the hash of what comes before, if the bytes continue something
 */
export function hashOf(bytes: Uint8Array, start = 0x811c_9dc5): number {
  let hash = start | 0;
  for (let i = 0; i < bytes.length; i++) {
    hash = Math.imul(hash ^ (bytes[i] as number), 0x0100_0193);
  }
  return hash >>> 0;
}

/**
 * A 32-bit hash that differs widely for similar strings: FNV-1a with the finalizer of MurmurHash3.
 */
export function hashOfText(text: string): number {
  let hash = 0x811c_9dc5;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x0100_0193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/**
 * Joins byte arrays into one.
 *
 * @param buffer provides the memory; without it, the result has a buffer of its own
 */
export function concatBytes(
  parts: readonly Uint8Array[],
  buffer?: SharedBuffer,
): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = buffer?.take(length) ?? new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/**
 * Frees the memory of a large array at once, without waiting for the garbage collector. The array
 * and all other views of its buffer must not be used afterwards. Does nothing if the array covers
 * only a part of its buffer.
 */
export function release(bytes: Uint8Array): void {
  if (fillsBuffer(bytes)) resized(bytes, 0);
}

/**
 * Returns the same bytes in an array of another size. The old array must not be used afterwards.
 *
 * The buffer is transferred if possible. It is copied if the array covers only a part of it.
 */
export function resized(
  bytes: Uint8Array,
  size: number,
): Uint8Array<ArrayBuffer> {
  const buffer = bytes.buffer as ArrayBuffer;
  if (fillsBuffer(bytes)) return new Uint8Array(buffer.transfer(size));
  const copy = new Uint8Array(size);
  copy.set(bytes.subarray(0, size));
  return copy;
}

/**
 * The array itself if it covers its whole buffer, otherwise a copy. Use it for bytes that leave the
 * engine, so that other code cannot see the remainder of a shared buffer.
 */
export function unshared(bytes: Uint8Array): Uint8Array {
  return fillsBuffer(bytes) ? bytes : copyBytes(bytes);
}

function fillsBuffer(bytes: Uint8Array): boolean {
  return bytes.length === bytes.buffer.byteLength;
}
