/**
 * Adds and removes the layers of a stream.
 *
 * From the inside out, the layers are: a message (`stream_body.ts`); compression, if
 * it is on; a sealed frame, if keys are installed; the label header, from the side
 * that dialed. Only the sealed frame has a length. The others end where their msgpack
 * ends, and the sender keeps the connection open for the answer, so the reader must
 * find the end by itself.
 *
 * A reader goes through these phases:
 *
 *     label --> first --+--> frame -------> (opened)--+--> done
 *     (accepting only)  +--> compressed --> (opened)--+
 *                       +--> body --------------------+
 *
 * A watch connection carries more than one message, each with all its layers.
 *
 * The content of a frame or a compress message is complete, so it is decoded without
 * further input. Each layer may occur once, in this order.
 *
 * If the accepting side refuses an outer layer, it answers with an error message. It
 * never does so because of the message inside.
 *
 * Source: memberlist `net.go`, `handleConn`, `readStream`, `decryptRemoteState`.
 */

import { assert } from "../kit/assert.ts";
import { concatBytes, EMPTY_BYTES, unshared, utf8Bytes } from "../kit/bytes.ts";
import type { IncrementalTask } from "../kit/incremental_tasks.ts";
import {
  type CodecConfig,
  encryptionVersion,
  isEncrypting,
  PLAINTEXT,
  sealingKeyring,
} from "./codec_config.ts";
import { compress, decompress } from "./compress.ts";
import { addLabel, checkLabel, peelLabel } from "./label.ts";
import { inContext } from "./message_codec.ts";
import { MessageType, type StreamMessage } from "./messages.ts";
import { MsgpackScanner } from "./msgpack_scanner.ts";
import { sealedLength } from "./seal_size.ts";
import {
  BODY_BYTES_MAX,
  BodyScanner,
  decodeStreamBody,
  isStreamType,
  STREAM_BYTES_MAX,
} from "./stream_body.ts";
import { WireError, type WireErrorCode } from "./wire_error.ts";
import { ONLY_LOCAL_ENCRYPTS, ONLY_REMOTE_ENCRYPTS } from "../kit/wording.ts";

export { encodePushPull, encodeStreamMessage } from "./stream_body.ts";

/** Whether the peer opened the connection (accepting) or we did (dialing). */
export type StreamRole = "accepting" | "dialing";

/** Type byte and length of a sealed frame. */
const FRAME_HEADER_BYTES = 5;
/** Maximum overhead of a compress message around its buffer. */
const COMPRESS_SLACK_BYTES = 1_024;
const LABEL_FAILURE = "failed to receive and remove the stream label header";

/** A refused stream whose peer gets an answer. `detail` is the text of memberlist's log. */
export class StreamError extends WireError {
  override name = "StreamError";
  constructor(
    code: WireErrorCode,
    detail: string,
    /** The text of the error message for the peer. */
    readonly answer: string,
    options?: ErrorOptions,
  ) {
    super(code, detail, options);
  }
}

/**
 * Adds all layers to the message of a stream.
 *
 * @param body a message from `encodeStreamMessage`
 * @param key one of the keyring, or `PLAINTEXT`; the primary unless given
 */
export function* sealStream(
  body: Uint8Array,
  config: CodecConfig,
  role: StreamRole,
  key?: Uint8Array,
): IncrementalTask<Uint8Array> {
  const label = utf8Bytes(config.label);
  let bytes = config.compression ? yield* compress(body) : body;
  const keyring = key === PLAINTEXT ? undefined : sealingKeyring(config);
  if (keyring !== undefined) {
    const version = encryptionVersion(config);
    const header = new Uint8Array(FRAME_HEADER_BYTES);
    header[0] = MessageType.encrypt;
    const length = sealedLength(version, bytes.length);
    new DataView(header.buffer).setUint32(1, length);
    const associated = concatBytes([header, label]);
    const options = { version, nonce: config.nextNonce(), associated };
    bytes = concatBytes([header, keyring.seal(bytes, options, key)]);
  }
  return unshared(role === "dialing" ? addLabel(label, bytes) : bytes);
}

type Phase =
  | { readonly kind: "label" }
  | { readonly kind: "first" }
  | { readonly kind: "frame" }
  | { readonly kind: "compressed"; readonly scanner: MsgpackScanner }
  | { readonly kind: "body"; readonly scanner: BodyScanner }
  | { readonly kind: "done" };

export class StreamReader {
  #otherKey: Uint8Array | undefined;
  readonly #config: CodecConfig;
  readonly #role: StreamRole;
  readonly #label: Uint8Array;
  readonly #held = new HeldBytes();
  #phase: Phase;

  constructor(config: CodecConfig, role: StreamRole) {
    this.#config = config;
    this.#role = role;
    this.#label = utf8Bytes(config.label);
    this.#phase = this.#start;
  }

  /**
   * The key that decrypted the message, if it was not the primary. For a plaintext message this is
   * `PLAINTEXT` if `speaksBoth` is set.
   */
  get otherKey(): Uint8Array | undefined {
    return this.#otherKey;
  }

  get #start(): Phase {
    return { kind: this.#role === "accepting" ? "label" : "first" };
  }

  /**
   * Adds bytes that have arrived. Bytes after the message are ignored.
   *
   * Byte fields of the message may be views into `bytes`; copy them to keep them.
   *
   * @returns `undefined` while the message is incomplete; then an incremental task that decodes it,
   * and throws a `WireError` if it is invalid
   * @throws {WireError} if the stream is refused; don't call `add` again
   */
  add(bytes: Uint8Array): IncrementalTask<StreamMessage> | undefined {
    if (this.#phase.kind === "done") return undefined;
    this.#held.add(bytes);
    const message = this.#advance();
    if (message === undefined) {
      this.#held.keep();
    } else {
      this.#held.replace(EMPTY_BYTES);
      this.#phase = { kind: "done" };
    }
    return message;
  }

  /** Reads another message of the same stream, after a complete one. */
  restart(): void {
    this.#phase = this.#start;
  }

  /**
   * Reports the end of the input. As in memberlist, it is no error if a peer that dialed us goes
   * away without sending anything, or within the encryption or compression layer.
   *
   * @throws {WireError} if the message is incomplete
   */
  end(): void {
    const held = this.#held.bytes;
    switch (this.#phase.kind) {
      case "done":
        return;
      case "label":
        if (held.length > 0) {
          const why = "cannot decode label; stream has been truncated";
          throw inContext(LABEL_FAILURE, new WireError("badLabel", why));
        }
        return checkLabel(EMPTY_BYTES, this.#label, "stream");
      case "body":
        throw this.#truncated(held, this.#phase.scanner);
      default:
        if (this.#role === "dialing") throw new WireError("truncated", "EOF");
    }
  }

  #advance(): IncrementalTask<StreamMessage> | undefined {
    while (true) {
      const phase = this.#phase;
      switch (phase.kind) {
        case "label":
          if (!this.#readLabel()) return undefined;
          break;
        case "first":
          if (!this.#outer(() => this.#readFirstByte())) return undefined;
          break;
        case "frame":
          return this.#outer(() => this.#readFrame());
        case "compressed":
          return this.#outer(() => this.#readCompressed(phase.scanner));
        case "body":
          return this.#readBody(phase.scanner);
        case "done":
          return undefined;
      }
    }
  }

  /** @returns whether the label was complete */
  #readLabel(): boolean {
    let labelled;
    try {
      labelled = peelLabel(this.#held.bytes);
    } catch (cause) {
      throw inContext(LABEL_FAILURE, cause);
    }
    if (labelled === undefined) return false;
    checkLabel(labelled.label, this.#label, "stream");
    this.#held.replace(labelled.rest);
    this.#phase = { kind: "first" };
    return true;
  }

  /** @returns whether the first byte after the label had arrived */
  #readFirstByte(): boolean {
    const type = this.#held.bytes[0];
    if (type === undefined) return false;
    if (type === MessageType.encrypt) {
      if (!isEncrypting(this.#config)) {
        throw new WireError(
          "notConfigured",
          ONLY_REMOTE_ENCRYPTS,
        );
      }
      this.#phase = { kind: "frame" };
      return true;
    }
    if (isEncrypting(this.#config) && this.#config.verifyIncoming) {
      throw new WireError(
        "notEncrypted",
        ONLY_LOCAL_ENCRYPTS,
      );
    }
    if (this.#config.speaksBoth) this.#otherKey = PLAINTEXT;
    if (type === MessageType.compress) {
      const scanner = new MsgpackScanner({
        bytesMax: STREAM_BYTES_MAX + COMPRESS_SLACK_BYTES,
        valuesMax: COMPRESS_SLACK_BYTES,
      });
      scanner.restart(1);
      this.#phase = { kind: "compressed", scanner };
      return true;
    }
    this.#phase = { kind: "body", scanner: new BodyScanner() };
    return true;
  }

  #readFrame(): IncrementalTask<StreamMessage> | undefined {
    const held = this.#held.bytes;
    if (held.length < FRAME_HEADER_BYTES) return undefined;
    const length = new DataView(held.buffer, held.byteOffset).getUint32(1);
    if (length > STREAM_BYTES_MAX) {
      throw new WireError(
        "oversized",
        `remote node state is larger than limit (${length})`,
      );
    }
    const end = FRAME_HEADER_BYTES + length;
    if (held.length < end) return undefined;
    const { keyring } = this.#config;
    assert(keyring !== undefined, "a sealed frame is read with a keyring");
    const content = keyring.open(
      held.subarray(FRAME_HEADER_BYTES, end),
      concatBytes([held.subarray(0, FRAME_HEADER_BYTES), this.#label]),
    );
    this.#otherKey = keyring.lastOpenedOther;
    if (content.length === 0) {
      throw new WireError("empty", "missing message type byte");
    }
    return content[0] === MessageType.compress
      ? this.#decompress(content)
      : this.#decodeWhole(content);
  }

  #readCompressed(
    scanner: MsgpackScanner,
  ): IncrementalTask<StreamMessage> | undefined {
    const held = this.#held.bytes;
    const end = scanner.scan(held, held.length);
    return end === undefined ? undefined : this.#decompress(held.slice(0, end));
  }

  *#decompress(message: Uint8Array): IncrementalTask<StreamMessage> {
    let body: Uint8Array;
    try {
      body = yield* decompress(message, BODY_BYTES_MAX);
      if (body.length === 0) {
        throw new WireError("empty", "decompressed message is empty");
      }
    } catch (cause) {
      throw this.#outerError(cause);
    }
    return yield* this.#decodeWhole(body);
  }

  /** Decodes a body that was inside an outer layer, and so must be complete. */
  *#decodeWhole(body: Uint8Array): IncrementalTask<StreamMessage> {
    const scanner = new BodyScanner();
    const end = this.#scan(body, scanner);
    if (end === undefined) throw this.#truncated(body, scanner);
    return yield* this.#decode(body.subarray(0, end));
  }

  #readBody(scanner: BodyScanner): IncrementalTask<StreamMessage> | undefined {
    const held = this.#held.bytes;
    const end = this.#scan(held, scanner);
    if (end !== undefined) return this.#decode(held.slice(0, end));
    if (held.length < BODY_BYTES_MAX) return undefined;
    throw this.#bodyError(
      held,
      new WireError(
        "oversized",
        `remote node state is larger than limit (${held.length})`,
      ),
    );
  }

  #scan(body: Uint8Array, scanner: BodyScanner): number | undefined {
    this.#checkType(body[0] as number);
    try {
      return scanner.scan(body, body.length);
    } catch (cause) {
      throw this.#bodyError(body, cause);
    }
  }

  *#decode(body: Uint8Array): IncrementalTask<StreamMessage> {
    try {
      return yield* decodeStreamBody(body);
    } catch (cause) {
      throw this.#bodyError(body, cause);
    }
  }

  /** Refuses unknown message types. An ack or error is also refused if the peer dialed us. */
  #checkType(type: number): void {
    const isReply = type === MessageType.ack || type === MessageType.error;
    if (isStreamType(type) && !(isReply && this.#role === "accepting")) return;
    const received = this.#role === "accepting" ? "Received" : "received";
    throw new WireError("badType", `${received} invalid msgType (${type})`);
  }

  #outer<T>(readLayer: () => T): T {
    try {
      return readLayer();
    } catch (cause) {
      throw this.#outerError(cause);
    }
  }

  #outerError(cause: unknown): unknown {
    const isAnswered = this.#role === "accepting" && cause instanceof WireError;
    if (!isAnswered) return cause;
    const { code, detail } = cause;
    return new StreamError(code, `failed to receive: ${detail}`, detail, {
      cause,
    });
  }

  #truncated(body: Uint8Array, scanner: BodyScanner): unknown {
    const why = scanner.endOfInput(body.length);
    return this.#bodyError(body, new WireError("truncated", why));
  }

  #bodyError(body: Uint8Array, cause: unknown): unknown {
    return this.#role === "accepting"
      ? inContext(failureOf(body[0]), cause)
      : cause;
  }
}

/** The beginning of memberlist's log line for a broken body of that type. */
function failureOf(type: number | undefined): string {
  switch (type) {
    case MessageType.pushPull:
      return "Failed to read remote state";
    case MessageType.user:
      return "Failed to receive user message";
    default:
      return "Failed to decode ping";
  }
}

/**
 * The bytes that have arrived and are still needed. They are copied only if a message
 * arrives in several chunks, and the buffer grows with the bytes that have arrived.
 */
class HeldBytes {
  bytes: Uint8Array = EMPTY_BYTES;
  /** The buffer that contains `bytes`; empty while `bytes` belongs to the caller. */
  #buffer: Uint8Array = EMPTY_BYTES;

  add(more: Uint8Array): void {
    if (this.bytes.length === 0) {
      this.replace(more);
      return;
    }
    const length = this.bytes.length + more.length;
    if (length > this.#buffer.length) {
      this.#grow(Math.max(length, 2 * this.#buffer.length));
    }
    this.#buffer.set(more, this.bytes.length);
    this.bytes = this.#buffer.subarray(0, length);
  }

  /** Copies the bytes, because the caller may reuse its buffer. */
  keep(): void {
    if (this.#buffer.length === 0) this.#grow(this.bytes.length);
  }

  replace(bytes: Uint8Array): void {
    this.bytes = bytes;
    this.#buffer = EMPTY_BYTES;
  }

  #grow(size: number): void {
    const buffer = new Uint8Array(size);
    buffer.set(this.bytes);
    this.#buffer = buffer;
    this.bytes = buffer.subarray(0, this.bytes.length);
  }
}
