/** How a node wraps packets and streams, and what it requires of those it receives. */

import type { Keyring } from "./keyring.ts";
import type { EncryptionVersion } from "./seal_size.ts";

/** What a node with keys does with plaintext. Both may change at any time. */
export interface EncryptionRules {
  /** Refuse plaintext while keys are installed. */
  verifyIncoming: boolean;
  /** Encrypt what we send while keys are installed. */
  verifyOutgoing: boolean;
  /**
   * Also send plaintext to peers that have not sent anything encrypted yet. Only while a
   * running cluster turns on encryption; see `lib/swim/transport/other_keys.ts`.
   */
  speaksBoth?: boolean;
}

/**
 * A placeholder that is passed instead of a key for a peer that sends plaintext, and may lack keys.
 */
export const PLAINTEXT: Uint8Array = new Uint8Array(0);

export interface CodecConfig extends EncryptionRules {
  /** The cluster's label, at most 255 bytes of UTF-8; empty for none. */
  readonly label: string;
  /** Added to every packet that we send, see `cluster_mark.ts`. */
  readonly clusterMark?: number | undefined;
  /** Without it, or without keys in it, nothing is encrypted. Its keys may change. */
  keyring: Keyring | undefined;
  /** Whether to compress what we send. We always accept compressed messages. */
  readonly compression: boolean;
  /** The protocol version we speak, 1 to 5. Version 1 encrypts differently. */
  readonly protocolVersion: number;
  /** Returns 12 bytes that it has never returned before. */
  readonly nextNonce: () => Uint8Array;
}

export function isEncrypting(config: CodecConfig): boolean {
  return config.keyring !== undefined && config.keyring.size > 0;
}

/** The keys that encrypt what we send; `undefined` if we send plaintext. */
export function sealingKeyring(config: CodecConfig): Keyring | undefined {
  const isSealing = isEncrypting(config) && config.verifyOutgoing;
  return isSealing ? config.keyring : undefined;
}

/** The encryption version that belongs to the protocol version we speak. */
export function encryptionVersion(config: CodecConfig): EncryptionVersion {
  return config.protocolVersion < 2 ? 0 : 1;
}
