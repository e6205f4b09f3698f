/** Encryption keys for situations. */

import { randomBytes } from "node:crypto";

/** A new key, as `serf keygen` prints it. */
export function randomKey(): string {
  return randomBytes(32).toString("base64");
}

export function writeKeyring(path: string, keys: readonly string[]): void {
  Deno.writeTextFileSync(path, JSON.stringify(keys), { mode: 0o600 });
}
