/**
 * The encryption keys of a node, in the order in which they are tried.
 *
 * The first key is the primary and encrypts what we send. Every key can decrypt
 * what we receive, so a key can be replaced while members still use the old one:
 * install the new key everywhere, use it everywhere, remove the old one.
 *
 * All encryption goes through the keyring, so only a node with keys loads the ciphers.
 *
 * Source: memberlist `keyring.go`. The errors have its texts, because Serf shows
 * them to the user.
 */

import { assert } from "../kit/assert.ts";
import { copyBytes, equalBytes } from "../kit/bytes.ts";
import { open, seal, type SealOptions } from "./aead.ts";
import { checkKeySize } from "./seal_size.ts";

/** The keys of a node: one encrypts, all of them decrypt. */
export class Keyring {
  /**
   * Called after `use` has changed the primary key.
   *
   * @internal
   */
  onNewPrimary: (() => void) | undefined;
  #keys: Uint8Array[] = [];
  #lastOpened: Uint8Array | undefined;
  readonly #noteOpened = (key: Uint8Array) => {
    this.#lastOpened = key;
  };

  /**
   * @param keys the primary first; none at all turns encryption off
   * @throws {RangeError} when a key has another length than 16, 24 or 32 bytes
   */
  constructor(keys: readonly Uint8Array[] = []) {
    if (keys[0] !== undefined) checkKeySize(keys[0], true);
    for (const key of keys) this.add(key);
  }

  get size(): number {
    return this.#keys.length;
  }

  /** The key that encrypts. */
  get primary(): Uint8Array | undefined {
    return this.#keys[0];
  }

  /** All keys, the primary first. Do not change their bytes. */
  keys(): readonly Uint8Array[] {
    return this.#keys;
  }

  /**
   * The key that decrypted the last message, if it is still installed and is not the
   * primary: what the sender of that message encrypts with.
   */
  get lastOpenedOther(): Uint8Array | undefined {
    const key = this.#lastOpened;
    return key !== undefined && this.isOther(key) ? key : undefined;
  }

  /** Whether a key is installed and not the primary. */
  isOther(key: Uint8Array): boolean {
    return this.#keys.indexOf(key, 1) > 0;
  }

  /**
   * Encrypts a message.
   *
   * @param key one of `keys`; the primary unless given
   */
  seal(
    message: Uint8Array,
    options: Omit<SealOptions, "key">,
    key = this.primary,
  ): Uint8Array {
    assert(key !== undefined, "a keyring that encrypts has a key");
    return seal(message, { ...options, key });
  }

  /**
   * Decrypts with the first key that authenticates the bytes.
   *
   * @throws {WireError} with memberlist's error messages
   */
  open(sealed: Uint8Array, associated: Uint8Array): Uint8Array {
    return open(sealed, this.#keys, associated, this.#noteOpened);
  }

  /**
   * Adds a key after the others, unless it is there.
   *
   * @throws {RangeError} if the key does not have 16, 24 or 32 bytes
   */
  add(key: Uint8Array): void {
    checkKeySize(key);
    if (this.#indexOf(key) < 0) this.#keys = [...this.#keys, copyBytes(key)];
  }

  /**
   * Makes an installed key the primary.
   *
   * @throws {RangeError} if the key is not installed
   */
  use(key: Uint8Array): void {
    const index = this.#indexOf(key);
    const found = this.#keys[index];
    if (found === undefined) {
      throw new RangeError("requested key is not in the keyring");
    }
    this.#keys = [found, ...this.#keys.toSpliced(index, 1)];
    if (index > 0) this.onNewPrimary?.();
  }

  /**
   * Removes a key; does nothing if it is not installed.
   *
   * @throws {RangeError} if the key is the primary
   */
  remove(key: Uint8Array): void {
    const index = this.#indexOf(key);
    if (index === 0) {
      throw new RangeError("removing the primary key is not allowed");
    }
    if (index > 0) this.#keys = this.#keys.toSpliced(index, 1);
  }

  #indexOf(key: Uint8Array): number {
    return this.#keys.findIndex((installed) => equalBytes(installed, key));
  }
}
