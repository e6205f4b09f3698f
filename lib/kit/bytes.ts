/** Small operations on byte arrays that the platform lacks or makes verbose. */

import type { SharedBuffer } from "./small_bytes.ts";

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

const textEncoder = new TextEncoder();
const textDecoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Encodes text as UTF-8; lone surrogates become U+FFFD. */
export function utf8Bytes(text: string): Uint8Array {
  return textEncoder.encode(text);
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

/** From 0 to 2^32 - 1, far apart for similar texts: FNV-1a, then the end of MurmurHash3. */
export function hashOfText(text: string): number {
  let hash = 0x811c_9dc5;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x0100_0193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** Joins byte arrays into one. @param buffer makes it; without one it has a buffer of its own */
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

// `Uint8Array` has these itself, but not in Node 24.

/** Two hex digits for each byte. */
export function hexText(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += byte.toString(16).padStart(2, "0");
  return text;
}

export function base64Text(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

/** @throws {DOMException} if it is no base64; `base64.ts` says where */
export function base64Bytes(text: string): Uint8Array {
  const characters = atob(text);
  const bytes = new Uint8Array(characters.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = characters.charCodeAt(i);
  return bytes;
}

/**
 * Gives the memory of a long array back at once, not with the next collection of garbage. Neither
 * it nor another view of its buffer may be used any more. One that shares its buffer stays.
 */
export function release(bytes: Uint8Array): void {
  if (fillsBuffer(bytes)) resized(bytes, 0);
}

/**
 * An array in another size. The old one may not be used any more.
 *
 * Copies only one that shares its buffer, and on Node 20, which cannot do without.
 */
export function resized(
  bytes: Uint8Array,
  size: number,
): Uint8Array<ArrayBuffer> {
  const buffer = bytes.buffer as ArrayBuffer;
  if (typeof buffer.transfer === "function" && fillsBuffer(bytes)) {
    return new Uint8Array(buffer.transfer(size));
  }
  const copy = new Uint8Array(size);
  copy.set(bytes.subarray(0, size));
  return copy;
}

/** The array if it has a buffer of its own, or else a copy that has: for other programs. */
export function unshared(bytes: Uint8Array): Uint8Array {
  return fillsBuffer(bytes) ? bytes : copyBytes(bytes);
}

function fillsBuffer(bytes: Uint8Array): boolean {
  return bytes.length === bytes.buffer.byteLength;
}
