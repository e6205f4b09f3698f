/**
 * The tokens of an agent, of which it knows only the hashes.
 *
 * A holder's rights follow the book: they change when the book is replaced, and end
 * when the token expires or is no longer in it.
 *
 * Tokens are random, so a fast hash without salt is enough: none is likelier than others.
 */

import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import type { Holder, Rights, Scope } from "./rights.ts";
import { coversScope } from "./scope_patterns.ts";

/** Name of the entry for clients without a token. */
export const ANONYMOUS = "anonymous";

const TOKEN_BYTES = 32;

export interface TokenEntry {
  /** Unique in the book. */
  readonly name: string;
  /** SHA-256 of the token; `undefined` for `ANONYMOUS`. */
  readonly digest: Uint8Array | undefined;
  readonly allow: readonly string[];
  /** Wall clock, ms since 1970; `Infinity` if it does not expire. */
  readonly expiresMs: number;
}

/** A new token. Its prefix lets people and scanners of secrets recognize it. */
export function newToken(): string {
  return `serf_${randomBytes(TOKEN_BYTES).toString("base64url")}`;
}

export function digestOf(token: string): Uint8Array {
  return createHash("sha256").update(token).digest();
}

export class TokenBook {
  /** By the hash in hexadecimal; that of `ANONYMOUS` is empty. */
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

  /** What clients without a token may do; `undefined` for nothing. */
  get anonymous(): Rights | undefined {
    return this.#isValid("") ? this.#rightsOf("") : undefined;
  }

  replace(entries: readonly TokenEntry[]): void {
    this.#entries = new Map(
      entries.map((entry) => [idOf(entry.digest), entry]),
    );
  }

  /** Finds the holder of a token. The time it takes says nothing about those in the book. */
  find(token: string): Holder | "expired" | "wrong" {
    const wanted = digestOf(token);
    // Not `find`, which would stop there.
    const [found] = [...this.#entries.values()].filter(({ digest }) =>
      digest !== undefined && timingSafeEqual(digest, wanted)
    );
    if (found === undefined) return "wrong";
    const id = idOf(found.digest);
    if (!this.#isValid(id)) return "expired";
    return { name: found.name, rights: this.#rightsOf(id) };
  }

  #rightsOf(id: string): Rights {
    const endOf = () =>
      this.#isValid(id)
        ? undefined
        : this.#entries.has(id)
        ? "has expired"
        : "was revoked";
    return {
      get end() {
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
