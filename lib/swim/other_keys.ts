/**
 * The peers that still encrypt with another key of our ring than the primary.
 *
 * A member that was away while the cluster got a new key knows only the old one. It can neither
 * read what the others send nor learn the new key. So we answer each peer in the key that it
 * uses:
 *
 *     sleeper ── sealed with the old key ──▶ us    remembered, by address
 *     sleeper ◀── the packet, with the old key ── us
 *     sleeper ◀── the packet, with the new key ── us
 *
 * It gets every packet twice, because two members that each have both keys could otherwise keep
 * each other at the old one. A packet with the primary key ends it, and so does the removal of
 * the old key. HashiCorp's agents do not do this, so such a member comes back through one of
 * ours. If we lack the primary key of a peer as well, `key_search.ts` finds one that we share.
 *
 * While a running cluster turns on encryption (`speaksBoth`), plaintext counts as such a key:
 * it is what a peer uses until it has sent something encrypted.
 */

import { putNewest } from "../kit/newest.ts";
import { type CodecConfig, PLAINTEXT } from "../wire/codec_config.ts";

/** More members than are away at the same time. */
const PEERS_MAX = 1_024;

export class OtherKeys {
  readonly #config: Pick<CodecConfig, "keyring" | "speaksBoth">;
  readonly #keys = new Map<string, Uint8Array>();
  /** Peers that have the key. Only those can add themselves, so members limit it. */
  readonly #keyHolders = new Set<string>();

  /** @param config may change */
  constructor(config: Pick<CodecConfig, "keyring" | "speaksBoth">) {
    this.#config = config;
  }

  /** Whether peers may send us packets twice, as we do to those with another key. */
  get canRepeat(): boolean {
    const { keyring, speaksBoth } = this.#config;
    return speaksBoth === true || (keyring?.keys().length ?? 0) > 1;
  }

  /** The key for a peer at `ip:port`; `undefined` if it is the primary. */
  of(address: string): Uint8Array | undefined {
    const { keyring, speaksBoth } = this.#config;
    if (speaksBoth && !this.#keyHolders.has(address)) return PLAINTEXT;
    if (this.#keys.size === 0) return undefined;
    const key = this.#keys.get(address);
    return key !== undefined && keyring?.isOther(key) ? key : undefined;
  }

  /**
   * Something came from a peer.
   *
   * @param key that it was encrypted with; `undefined` for the primary
   */
  heard(address: string, key: Uint8Array | undefined): void {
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
