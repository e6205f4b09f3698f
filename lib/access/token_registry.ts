/**
 * The registry of the tokens in the tokens file. The agent stores only their
 * hashes.
 *
 * A holder's permissions are looked up in the registry at each use. So they
 * change when the entries are replaced, and end when the token expires or is
 * removed.
 *
 * Tokens are 256 random bits, so a fast hash without salt is enough.
 */

import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import type { Permissions, Scope, TokenHolder } from "./permissions.ts";
import { coversScope } from "./scope_patterns.ts";

/** The name of the entry for clients without a token. */
export const ANONYMOUS = "anonymous";

const TOKEN_BYTES = 32;

export interface TokenEntry {
  /** The name of the token, which is unique in the file. */
  readonly name: string;
  /** The SHA-256 of the token; `undefined` for `ANONYMOUS`. */
  readonly digest: Uint8Array | undefined;
  readonly allow: readonly string[];
  /** When the token expires, ms since 1970; `Infinity` if it does not. */
  readonly expiresMs: number;
}

/**
 * Generates a token. Its prefix lets people and secret scanners recognize it.
 */
export function newToken(): string {
  return `serf_${randomBytes(TOKEN_BYTES).toString("base64url")}`;
}

export function digestOf(token: string): Uint8Array {
  return createHash("sha256").update(token).digest();
}

export class TokenRegistry {
  /**
   * The entries by their hash in hexadecimal. `ANONYMOUS` has the empty key.
   */
  #entries: ReadonlyMap<string, TokenEntry> = new Map();

  constructor(readonly nowMs: () => number) {}

  /** When the next token expires; `Infinity` if none does. */
  get nextExpiryMs(): number {
    const nowMs = this.nowMs();
    const expiries = [...this.#entries.values()]
      .map(({ expiresMs }) => expiresMs)
      .filter((expiresMs) => expiresMs > nowMs);
    return Math.min(...expiries);
  }

  /** The permissions of clients without a token; `undefined` if they have none. */
  get anonymous(): Permissions | undefined {
    return this.#isValid("") ? this.#permissionsOf("") : undefined;
  }

  replace(entries: readonly TokenEntry[]): void {
    this.#entries = new Map(
      entries.map((entry) => [idOf(entry.digest), entry]),
    );
  }

  /**
   * Finds the holder of a token. Its running time reveals nothing about the
   * stored hashes.
   */
  find(token: string): TokenHolder | "expired" | "wrong" {
    const wanted = digestOf(token);
    // `filter` compares all entries, while `find` would stop at a match.
    const [found] = [...this.#entries.values()].filter(({ digest }) =>
      digest !== undefined && timingSafeEqual(digest, wanted)
    );
    if (found === undefined) return "wrong";
    const id = idOf(found.digest);
    if (!this.#isValid(id)) return "expired";
    return { name: found.name, id, permissions: this.#permissionsOf(id) };
  }

  #permissionsOf(id: string): Permissions {
    const endOf = () =>
      this.#isValid(id)
        ? undefined
        : this.#entries.has(id)
        ? "has expired"
        : "was revoked";
    return {
      get invalidReason() {
        return endOf();
      },
      allows: (scope: Scope) =>
        this.#isValid(id) &&
        coversScope(this.#entries.get(id)?.allow ?? [], scope),
    };
  }

  #isValid(id: string): boolean {
    const entry = this.#entries.get(id);
    return entry !== undefined && entry.expiresMs > this.nowMs();
  }
}

function idOf(digest: Uint8Array | undefined): string {
  return digest?.toHex() ?? "";
}
