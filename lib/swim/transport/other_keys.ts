/**
 * Tracks the peers that encrypt with a key of our keyring other than the primary key.
 *
 * A member that was offline while the cluster got a new key knows only the old one. It can neither
 * read what the others send nor learn the new key, so it would stay out although all members still
 * accept the old key. So we answer each peer in the key that it uses:
 *
 *     peer ── encrypted with the old key ──▶ us    we remember its address and key
 *     peer ◀── each packet with the old key ── us
 *     peer ◀── each packet with the new key ── us
 *
 * The peer gets every packet in both keys, because two members that have both keys could otherwise
 * keep each other on the old one. This ends when the peer sends a packet with the primary key, or
 * when the old key is removed. HashiCorp's agents do not do this, so such a member can only return
 * through one of our agents. If we also lack the peer's primary key, `key_search.ts` finds a shared
 * one.
 *
 * While a running cluster turns on encryption, we send both encrypted and plaintext packets
 * (`speaksBoth`). Plaintext then counts as another key, represented by `PLAINTEXT`. We
 * assume that a peer uses plaintext until it has sent something encrypted.
 */

import { putNewest } from "../../kit/bounded_map.ts";
import { type CodecConfig, PLAINTEXT } from "../../wire/codec_config.ts";

/**
 * Maximum number of peers that we remember. A further peer replaces the oldest, which is then sent
 * only the primary key until its next packet arrives.
 */
const PEERS_MAX = 1_024;

export class OtherKeys {
  readonly #config: Pick<CodecConfig, "keyring" | "speaksBoth">;
  /** The last key of each peer that does not use the primary key, by address. */
  readonly #keys = new Map<string, Uint8Array>();
  /**
   * During `speaksBoth`, the addresses whose last packet was encrypted. Only a peer with the key
   * can add an entry, so the size of the cluster limits this set.
   */
  readonly #keyHolders = new Set<string>();

  /** @param config read on each call, because the keyring and `speaksBoth` change at run time */
  constructor(config: Pick<CodecConfig, "keyring" | "speaksBoth">) {
    this.#config = config;
  }

  /** Whether peers may send us each packet in two keys, so that duplicates are expected. */
  get expectsDuplicates(): boolean {
    const { keyring, speaksBoth } = this.#config;
    return speaksBoth === true || (keyring?.keys().length ?? 0) > 1;
  }

  /** Returns the key that the peer at `ip:port` uses, or `undefined` if it uses the primary key. */
  keyOf(address: string): Uint8Array | undefined {
    const { keyring, speaksBoth } = this.#config;
    if (speaksBoth && !this.#keyHolders.has(address)) return PLAINTEXT;
    if (this.#keys.size === 0) return undefined;
    const key = this.#keys.get(address);
    return key !== undefined && keyring?.isOther(key) ? key : undefined;
  }

  /**
   * Records which key a peer has just used.
   *
   * @param key the key that decrypted its message; `undefined` for the primary key, and
   *   `PLAINTEXT` if it was not encrypted
   */
  recordKey(address: string, key: Uint8Array | undefined): void {
    if (this.#config.speaksBoth) {
      if (key === PLAINTEXT) this.#keyHolders.delete(address);
      else this.#keyHolders.add(address);
    } else if (key === undefined) {
      if (this.#keys.size > 0) this.#keys.delete(address);
    } else if (this.#keys.get(address) !== key) {
      putNewest(this.#keys, address, key, PEERS_MAX);
    }
  }
}
