/**
 * Makes a keyring from keys as users write them. The ciphers take about 6 MB, so
 * they are loaded here, for nodes with keys only.
 */

import { copyBytes } from "../kit/bytes.ts";
import { decodeBase64 } from "../kit/base64.ts";
import type { Keyring } from "../wire/keyring.ts";

/** A key of 16, 24 or 32 bytes, or its base64, as `serf keygen` prints it. */
export type EncryptKey = string | Uint8Array;

/**
 * Loads the ciphers and makes a keyring.
 *
 * @param keys at least one; the first encrypts, all of them decrypt
 * @throws {SyntaxError} when a string is not base64
 * @throws {RangeError} when there is no key, or a key is not 16, 24 or 32 bytes long
 */
export async function loadKeyring(
  keys: readonly EncryptKey[],
): Promise<Keyring> {
  if (keys.length === 0) throw new RangeError("there is no key");
  const decoded = keys.map((key) =>
    typeof key === "string" ? decodeBase64(key) : copyBytes(key)
  );
  const { Keyring } = await import("../wire/keyring.ts");
  return new Keyring(decoded);
}
