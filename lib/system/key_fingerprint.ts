/** Fingerprints identify keys in logs and messages without revealing them. */

import { createHash } from "node:crypto";

/** The first 64 bits of the SHA-256 of a key. A random key cannot be guessed from it. */
export function fingerprintOf(key: Uint8Array): string {
  return createHash("sha256").update(key).digest("hex").slice(0, 16);
}
