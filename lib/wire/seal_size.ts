/**
 * The length of keys, and the layout and length of sealed bytes: a version, a 12-byte
 * nonce, the ciphertext and a 16-byte tag. This is separate from `aead.ts` so that a
 * node without encryption does not load the ciphers.
 *
 * Source: memberlist `security.go`.
 */

/** Key lengths of AES-128, AES-192 and AES-256, bytes. */
const KEY_BYTES: readonly number[] = [16, 24, 32];

/**
 * Checks the length of a key.
 *
 * @throws {RangeError} with memberlist's error messages
 */
export function checkKeySize(key: Uint8Array, isPrimary = false): void {
  if (isPrimary && key.length === 0) {
    throw new RangeError("empty primary key not allowed");
  }
  if (!KEY_BYTES.includes(key.length)) {
    throw new RangeError("key size must be 16, 24 or 32 bytes");
  }
}

/**
 * Version 0 pads the message to whole blocks, version 1 does not.
 *
 * @internal
 */
export type EncryptionVersion = 0 | 1;

export const VERSION_BYTES = 1;
export const NONCE_BYTES = 12;
export const TAG_BYTES = 16;
/** Block size for the padding of version 0. */
export const BLOCK_BYTES = 16;
/** Length of everything before the ciphertext. */
export const SEAL_HEADER_BYTES = VERSION_BYTES + NONCE_BYTES;

/** The length of a sealed message. For an empty message, this is the largest possible overhead. */
export function sealedLength(
  version: EncryptionVersion,
  messageBytes: number,
): number {
  return SEAL_HEADER_BYTES + messageBytes +
    paddingBytes(version, messageBytes) + TAG_BYTES;
}

export function paddingBytes(
  version: EncryptionVersion,
  messageBytes: number,
): number {
  return version === 0 ? BLOCK_BYTES - messageBytes % BLOCK_BYTES : 0;
}
