/**
 * Seals and opens messages with AES-GCM, for packets and stream frames.
 *
 * Sealed bytes are a version, a 12-byte nonce, the ciphertext and a 16-byte tag.
 * Version 1 encrypts the message unchanged. Version 0, for memberlist's protocol 1,
 * first pads it to a multiple of 16 bytes (PKCS #7). The caller provides the nonce,
 * which must never repeat under one key.
 *
 * No other file uses a cipher library. Everything is synchronous, so that a packet
 * is handled in one go. The ciphers are the platform's, except for AES-192-GCM,
 * which Deno's `node:crypto` lacks (2.9). Such keys are rare, and a JavaScript
 * library handles them in about 20 us a packet.
 *
 * Source: memberlist `security.go`.
 */

import { createCipheriv, createDecipheriv } from "node:crypto";
import { gcm } from "@noble/ciphers/aes.js";
import { assert } from "../kit/assert.ts";
import { transient } from "../kit/small_bytes.ts";
import {
  BLOCK_BYTES,
  type EncryptionVersion,
  NONCE_BYTES,
  paddingBytes,
  SEAL_HEADER_BYTES,
  sealedLength,
  TAG_BYTES,
  VERSION_BYTES,
} from "./seal_size.ts";
import { WireError } from "./wire_error.ts";
import { NO_KEY_FITS } from "../kit/wording.ts";

/** The platform's ciphers by the length of the key; it lacks AES-192-GCM. */
const CIPHERS: Readonly<
  Partial<Record<number, "aes-128-gcm" | "aes-256-gcm">>
> = { 16: "aes-128-gcm", 32: "aes-256-gcm" };

/**
 * How to encrypt a message.
 *
 * @internal
 */
export interface SealOptions {
  readonly version: EncryptionVersion;
  /** 16, 24 or 32 bytes. */
  readonly key: Uint8Array;
  /** 12 bytes, never used before with this key. */
  readonly nonce: Uint8Array;
  /** Authenticated but not included in the result. */
  readonly associated: Uint8Array;
}

/** Encrypts a message. The result is in `transient` memory; copy it to keep it. */
export function seal(message: Uint8Array, options: SealOptions): Uint8Array {
  const { version, key, nonce, associated } = options;
  assert(nonce.length === NONCE_BYTES, `a nonce has ${nonce.length} bytes`);
  const sealed = transient.take(sealedLength(version, message.length));
  sealed[0] = version;
  sealed.set(nonce, VERSION_BYTES);
  const content = sealed.subarray(SEAL_HEADER_BYTES);
  const padded = version === 0 ? pad(message) : message;
  const name = CIPHERS[key.length];
  if (name === undefined) {
    content.set(gcm(key, nonce, associated).encrypt(padded));
    return sealed;
  }
  const cipher = createCipheriv(name, key, nonce);
  if (associated.length > 0) cipher.setAAD(associated);
  content.set(cipher.update(padded));
  cipher.final();
  content.set(cipher.getAuthTag(), padded.length);
  return sealed;
}

/**
 * Decrypts sealed bytes with the first key that authenticates them.
 *
 * @param onKey called with that key
 * @throws {WireError} with memberlist's error messages
 */
export function open(
  sealed: Uint8Array,
  keys: readonly Uint8Array[],
  associated: Uint8Array,
  onKey?: (key: Uint8Array) => void,
): Uint8Array {
  const version = sealed[0];
  if (version === undefined) {
    throw new WireError("empty", "cannot decrypt empty payload");
  }
  if (version !== 0 && version !== 1) {
    // Most plaintext messages end up here: their first byte is a type.
    throw new WireError(
      "notEncrypted",
      `unsupported encryption version ${version}`,
    );
  }
  if (sealed.length < sealedLength(version, 0)) {
    throw new WireError(
      "truncated",
      `payload is too small to decrypt: ${sealed.length}`,
    );
  }
  for (const key of keys) {
    const message = openWith(key, sealed, associated);
    if (message === undefined) continue;
    onKey?.(key);
    return version === 0 ? unpad(message) : message;
  }
  throw new WireError("badKey", NO_KEY_FITS);
}

/** Returns `undefined` if the key is wrong or the bytes were changed. */
function openWith(
  key: Uint8Array,
  sealed: Uint8Array,
  associated: Uint8Array,
): Uint8Array | undefined {
  const nonce = sealed.subarray(VERSION_BYTES, SEAL_HEADER_BYTES);
  const content = sealed.subarray(SEAL_HEADER_BYTES);
  const name = CIPHERS[key.length];
  try {
    if (name === undefined) return gcm(key, nonce, associated).decrypt(content);
    const decipher = createDecipheriv(name, key, nonce);
    if (associated.length > 0) decipher.setAAD(associated);
    const tagAt = content.length - TAG_BYTES;
    decipher.setAuthTag(content.subarray(tagAt));
    const message = decipher.update(content.subarray(0, tagAt));
    decipher.final();
    // Not a node Buffer, whose `slice` does not copy.
    return new Uint8Array(message.buffer, message.byteOffset, message.length);
  } catch {
    // All lengths were checked, so only the tag can be wrong.
    return undefined;
  }
}

function pad(message: Uint8Array): Uint8Array {
  const padding = paddingBytes(0, message.length);
  const padded = new Uint8Array(message.length + padding).fill(padding);
  padded.set(message);
  return padded;
}

/** Removes as many bytes as the last one says. Like memberlist, it checks no others. */
function unpad(padded: Uint8Array): Uint8Array {
  const padding = padded[padded.length - 1] ?? 0;
  if (padding < 1 || padding > BLOCK_BYTES || padding > padded.length) {
    throw new WireError("badValue", `padding of ${padding} bytes is not valid`);
  }
  return padded.subarray(0, padded.length - padding);
}
