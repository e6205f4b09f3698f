/**
 * Adds and removes the layers of a packet.
 *
 * From the inside out, the layers are: a message or a compound of messages; the mark of a
 * named cluster; compression, if that makes it shorter; a checksum, if the receiver is known to
 * understand it; encryption, if keys are installed; the label header. When we
 * receive, only one checksum is accepted, directly inside the encryption. Compounds
 * and compressed messages may be nested, within limits far above what real senders
 * use.
 *
 * Source: memberlist `net.go`, `rawSendMsgPacket` and `ingestPacket`.
 */

import { EMPTY_BYTES, unshared, utf8Bytes } from "../kit/bytes.ts";
import { runToCompletion } from "../kit/incremental_tasks.ts";
import { transient } from "../kit/small_bytes.ts";
import {
  addClusterMark,
  MARK_OVERHEAD_BYTES,
  readClusterMark,
} from "./cluster_mark.ts";
import {
  type CodecConfig,
  encryptionVersion,
  isEncrypting,
  PLAINTEXT,
  sealingKeyring,
} from "./codec_config.ts";
import { COMPOUND_HEADER_BYTES, decodeCompound } from "./compound.ts";
import { compressIfShorter, decompress } from "./compress.ts";
import { crc32 } from "./crc32.ts";
import { addLabel, checkLabel, peelLabel } from "./label.ts";
import { inContext } from "./message_codec.ts";
import { MessageType } from "./messages.ts";
import { uintAt } from "./msgpack_reader.ts";
import { sealedLength } from "./seal_size.ts";
import { WireError } from "./wire_error.ts";

export type { CodecConfig } from "./codec_config.ts";

/** Largest decompressed packet, bytes; no datagram is larger. */
export const PACKET_BYTES_MAX = 65_536;
/** Maximum number of nested compressions; real packets have one. */
const COMPRESS_LEVELS_MAX = 2;
/** Maximum number of nested compounds; real packets have one. */
const COMPOUND_LEVELS_MAX = 4;
/** Maximum number of bytes that all compressed messages of a packet may decompress to. */
const DECOMPRESSED_BYTES_MAX = 2 * PACKET_BYTES_MAX;
/** Maximum number of messages and errors of a packet; real packets have at most 255. */
const PARTS_MAX = 1_024;

const CRC_HEADER_BYTES = 5;

/** Layers that only some receivers understand. */
export interface LayerOptions {
  readonly crc?: boolean;
}

export class PacketCodec {
  #otherKey: Uint8Array | undefined;
  readonly #config: CodecConfig;
  readonly #label: Uint8Array;
  readonly #labelHeaderBytes: number;

  constructor(config: CodecConfig) {
    this.#config = config;
    this.#label = utf8Bytes(config.label);
    this.#labelHeaderBytes = addLabel(this.#label, EMPTY_BYTES).length;
  }

  /**
   * The key that decrypted the last packet, if it was not the primary. For a plaintext packet this
   * is `PLAINTEXT` if `speaksBoth` is set.
   */
  get otherKey(): Uint8Array | undefined {
    return this.#otherKey;
  }

  /**
   * Adds all layers to a message, and returns the packet.
   *
   * @param message a message or compound, type byte included, not empty
   * @param options.crc whether the receiver is known to speak protocol 5 or later
   */
  seal(message: Uint8Array, { crc = false }: LayerOptions = {}): Uint8Array {
    const { clusterMark: mark } = this.#config;
    let packet = mark === undefined ? message : addClusterMark(message, mark);
    if (this.#config.compression) packet = compressIfShorter(packet) ?? packet;
    if (crc) packet = addCrc(packet);
    return unshared(addLabel(this.#label, this.#encrypt(packet)));
  }

  /**
   * The same packet, encrypted with another key.
   *
   * @param packet from `seal`, just now
   * @param key one of the keyring, or `PLAINTEXT`
   * @returns `undefined` if we send plaintext
   */
  resealed(packet: Uint8Array, key: Uint8Array): Uint8Array | undefined {
    const keyring = sealingKeyring(this.#config);
    if (keyring === undefined) return undefined;
    const sealed = this.#acceptLabel(packet);
    const message = keyring.open(sealed, this.#label);
    const other = key === PLAINTEXT ? message : this.#encrypt(message, key);
    return unshared(addLabel(this.#label, other));
  }

  #encrypt(message: Uint8Array, key?: Uint8Array): Uint8Array {
    const keyring = sealingKeyring(this.#config);
    if (keyring === undefined) return message;
    return keyring.seal(message, {
      version: encryptionVersion(this.#config),
      nonce: this.#config.nextNonce(),
      associated: this.#label,
    }, key);
  }

  /**
   * Removes all layers of a packet, and returns its messages. Invalid parts are listed in `errors`.
   *
   * @throws {WireError} if the whole packet is refused, with the texts of memberlist's log
   */
  open(
    packet: Uint8Array,
  ): Pick<PacketContents, "parts" | "errors" | "clusterMark"> {
    if (packet.length === 0) {
      throw new WireError(
        "empty",
        `UDP packet too short (${PACKET_BYTES_MAX} bytes)`,
      );
    }
    const sealed = this.#acceptLabel(packet);
    const content = checkCrc(this.#decrypt(sealed));
    const contents = new PacketContents();
    contents.take(content, 0, 0);
    return contents;
  }

  /**
   * Room for broadcasts next to a message of `messageBytes`. Each broadcast also needs
   * `COMPOUND_PART_BYTES` of it. May be negative.
   */
  piggybackRoomBytes(messageBytes: number, packetBytesMax: number): number {
    const isSealing = sealingKeyring(this.#config) !== undefined;
    return packetBytesMax - messageBytes - this.#overheadBytes(isSealing);
  }

  /**
   * Room for broadcasts in a packet without another message. Like memberlist, it
   * subtracts the overhead of encryption even if `verifyOutgoing` is off.
   */
  gossipRoomBytes(packetBytesMax: number): number {
    return packetBytesMax - this.#overheadBytes(isEncrypting(this.#config));
  }

  #overheadBytes(isSealing: boolean): number {
    return COMPOUND_HEADER_BYTES + this.#labelHeaderBytes +
      (this.#config.clusterMark === undefined ? 0 : MARK_OVERHEAD_BYTES) +
      (isSealing ? sealedLength(encryptionVersion(this.#config), 0) : 0);
  }

  #acceptLabel(packet: Uint8Array): Uint8Array {
    const labelled = peelLabel(packet);
    if (labelled === undefined) {
      throw new WireError(
        "badLabel",
        "cannot decode label; packet has been truncated",
      );
    }
    checkLabel(labelled.label, this.#label, "packet");
    return labelled.rest;
  }

  #decrypt(bytes: Uint8Array): Uint8Array {
    const { keyring, verifyIncoming } = this.#config;
    this.#otherKey = undefined;
    if (keyring === undefined || keyring.size === 0) return bytes;
    try {
      const message = keyring.open(bytes, this.#label);
      this.#otherKey = keyring.lastOpenedOther;
      return message;
    } catch (cause) {
      if (!(cause instanceof WireError) || verifyIncoming) {
        throw inContext("Decrypt packet failed", cause);
      }
      if (this.#config.speaksBoth) this.#otherKey = PLAINTEXT;
      return bytes;
    }
  }
}

function addCrc(message: Uint8Array): Uint8Array {
  const wrapped = transient.take(CRC_HEADER_BYTES + message.length);
  wrapped[0] = MessageType.crc;
  const sum = crc32(message);
  for (let i = 1; i <= 4; i++) wrapped[i] = sum >>> (32 - 8 * i);
  wrapped.set(message, CRC_HEADER_BYTES);
  return wrapped;
}

/** Removes the checksum if there is one. */
function checkCrc(bytes: Uint8Array): Uint8Array {
  if (bytes[0] !== MessageType.crc || bytes.length < CRC_HEADER_BYTES) {
    return bytes;
  }
  const message = bytes.subarray(CRC_HEADER_BYTES);
  const received = uintAt(bytes, 1, 4);
  const computed = crc32(message);
  if (computed === received) return message;
  const sums = `${computed.toString(16)}, ${received.toString(16)}`;
  throw new WireError(
    "badChecksum",
    `Got invalid checksum for UDP packet: ${sums}`,
  );
}

function nestedTooDeeply(): WireError {
  return new WireError("oversized", "nested too deeply");
}

/** Splits compounds and compressed messages into single messages. */
class PacketContents {
  /** The messages in order, none of them empty; views into the packet if possible. */
  readonly parts: Uint8Array[] = [];
  /** Why parts were dropped: incomplete parts and broken inner layers. */
  readonly errors: WireError[] = [];
  /** The mark after the outermost compound, if there is one. */
  clusterMark: number | undefined;
  #bytesLeft = DECOMPRESSED_BYTES_MAX;

  /** Adds the messages in a message, or notes why there are none. */
  take(message: Uint8Array, compressions: number, compounds: number): void {
    const taken = this.parts.length + this.errors.length;
    if (taken > PARTS_MAX) return;
    if (taken === PARTS_MAX) {
      return this.#refuse(
        new WireError(
          "oversized",
          `packet holds more than ${PARTS_MAX} messages`,
        ),
      );
    }
    switch (message[0]) {
      case undefined: {
        return this.#refuse(
          new WireError("empty", "missing message type byte"),
        );
      }
      case MessageType.compress:
        return this.#open("Failed to decompress payload", () => {
          if (compressions === COMPRESS_LEVELS_MAX) throw nestedTooDeeply();
          this.take(this.#decompressed(message), compressions + 1, compounds);
        });
      case MessageType.compound:
        return this.#open("Failed to decode compound request", () => {
          if (compounds === COMPOUND_LEVELS_MAX) throw nestedTooDeeply();
          const { parts, truncated, end } = decodeCompound(message);
          if (compounds === 0) this.clusterMark = readClusterMark(message, end);
          if (truncated > 0) {
            this.#refuse(
              new WireError(
                "truncated",
                `Compound request had ${truncated} truncated messages`,
              ),
            );
          }
          for (const part of parts) {
            this.take(part, compressions, compounds + 1);
          }
        });
      default:
        this.parts.push(message);
    }
  }

  #decompressed(message: Uint8Array): Uint8Array {
    const lengthMax = Math.min(PACKET_BYTES_MAX, this.#bytesLeft);
    // After a failure, we don't know how much was decompressed.
    this.#bytesLeft -= lengthMax;
    const inner = runToCompletion(decompress(message, lengthMax));
    this.#bytesLeft += lengthMax - inner.length;
    return inner;
  }

  #open(failure: string, open: () => void): void {
    try {
      open();
    } catch (error) {
      this.#refuse(inContext(failure, error));
    }
  }

  #refuse(error: unknown): void {
    if (!(error instanceof WireError)) throw error;
    this.errors.push(error);
  }
}
