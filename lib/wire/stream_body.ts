/**
 * The message that a stream carries inside its layers, and how to find its end.
 *
 * A stream body has no outer length, so the end is found by scanning. A ping, an ack, an error and
 * a release are one struct. A user message is a struct with the number of bytes that follow. A
 * push/pull is a struct with the number of node states and the length of the user state, then the
 * node states (a struct each), then the user state.
 *
 * `stream_frame.ts` removes the layers.
 *
 * Source: memberlist `net.go` and `state.go`.
 */

import { concatBytes } from "../kit/bytes.ts";
import {
  type IncrementalTask,
  runToCompletion,
} from "../kit/incremental_tasks.ts";
import { encodeStruct } from "./message_codec.ts";
import {
  ACK,
  encodeMessage,
  ERROR,
  MessageType,
  NODE_STATE,
  type NodeState,
  PING,
  type PushPull,
  RELEASED,
  type StreamMessage,
} from "./messages.ts";
import { endAt } from "./msgpack_reader.ts";
import { MsgpackScanner, STRUCT_LIMITS } from "./msgpack_scanner.ts";
import { MsgpackWriter } from "./msgpack_writer.ts";
import { bool, decode, int, type Of, struct, u32 } from "./record.ts";
import { WireError } from "./wire_error.ts";

/**
 * The most node states in a push/pull: twice the limit of the member table. Reading that many
 * blocks the node for about a second.
 */
export const NODES_MAX = 131_072;
/** Longest user state, user message, sealed frame and compressed body, bytes. */
export const STREAM_BYTES_MAX = 20_971_520;
/** Longest body without layers, bytes. */
export const BODY_BYTES_MAX = 41_943_040;

/** The header of a push/pull, before the node states and the user state. */
const PUSH_PULL = struct({
  nodes: ["Nodes", int],
  userStateBytes: ["UserStateLen", int],
  join: ["Join", bool],
});

/** What precedes a user message. */
const USER = struct(
  { bodyBytes: ["UserMsgLen", int] },
  { clusterMark: ["Cluster", u32] },
);

/** Encodes a message without layers, type byte included. */
export function encodeStreamMessage(message: StreamMessage): Uint8Array {
  switch (message.kind) {
    case "ping":
    case "ack":
      return encodeMessage(message);
    case "error":
      return encodeStruct(MessageType.error, ERROR, message);
    case "released":
      return encodeStruct(MessageType.released, RELEASED, message);
    case "user": {
      const { kind: _kind, body, ...mark } = message;
      const header = { bodyBytes: body.length, ...mark };
      return concatBytes([encodeStruct(MessageType.user, USER, header), body]);
    }
    case "pushPull":
      return runToCompletion(encodePushPull(message));
  }
}

/**
 * Encodes a push/pull incrementally. The node states may change between two steps, but not their
 * number.
 *
 * @param latest returns the current state of a member, in case its object was replaced meanwhile
 */
export function* encodePushPull(
  { join, states, userState }: PushPull,
  latest = (state: NodeState): NodeState => state,
): IncrementalTask<Uint8Array> {
  const writer = new MsgpackWriter().begin().byte(MessageType.pushPull);
  const userStateBytes = userState.length;
  PUSH_PULL.write(writer, { join, nodes: states.length, userStateBytes });
  for (const state of states) {
    const start = writer.length;
    NODE_STATE.write(writer, latest(state));
    yield writer.length - start;
  }
  return writer.append(userState).finish();
}

/** Whether a stream may carry this type of message; other types end the stream. */
export function isStreamType(type: number): boolean {
  return type === MessageType.ping || type === MessageType.ack ||
    type === MessageType.pushPull || type === MessageType.user ||
    type === MessageType.error || type === MessageType.released;
}

/** Finds the end of a body that arrives in chunks. */
export class BodyScanner {
  readonly #scanner = new MsgpackScanner(STRUCT_LIMITS);
  /** The structs left to scan. The first one, the header, tells how many node states follow. */
  #structsLeft = 1;
  /** Offset after the last scanned struct. */
  #offset = 1;
  /** Number of bytes after the last struct. */
  #tailBytes = 0;

  constructor() {
    this.#scanner.restart(this.#offset);
  }

  /**
   * Continues the scan, in time proportional to the new bytes.
   *
   * @param bytes the body so far, whose type byte must satisfy `isStreamType`
   * @returns the offset after the body, or `undefined` if it is incomplete
   * @throws {WireError} if the bytes are not the beginning of a valid body
   */
  scan(bytes: Uint8Array, available: number): number | undefined {
    while (this.#structsLeft > 0) {
      const end = this.#scanner.scan(bytes, available);
      if (end === undefined) return undefined;
      if (this.#offset === 1) this.#readHeader(bytes.subarray(0, end));
      this.#structsLeft--;
      this.#offset = end;
      this.#scanner.restart(end);
    }
    const end = this.#offset + this.#tailBytes;
    return end <= available ? end : undefined;
  }

  /** Go's error for a body that ends here. */
  endOfInput(available: number): "EOF" | "unexpected EOF" {
    const isInTail = this.#structsLeft === 0 && available > this.#offset;
    return isInTail ? "unexpected EOF" : "EOF";
  }

  #readHeader(bytes: Uint8Array): void {
    if (bytes[0] === MessageType.pushPull) {
      const header = decodePushPullHeader(bytes);
      this.#structsLeft += header.nodes;
      this.#tailBytes = header.userStateBytes;
    } else if (bytes[0] === MessageType.user) {
      this.#tailBytes = decodeUserHeader(bytes).bodyBytes;
    }
  }
}

/**
 * Decodes a body, type byte included. Byte fields are views into it.
 *
 * @param body found complete by a `BodyScanner`
 * @throws {WireError}
 */
export function* decodeStreamBody(
  body: Uint8Array,
): IncrementalTask<StreamMessage> {
  const type = body[0];
  switch (type) {
    case MessageType.ping:
      return decode(PING, body, 1);
    case MessageType.ack:
      return decode(ACK, body, 1);
    case MessageType.pushPull:
      return yield* decodePushPull(body);
    case MessageType.user: {
      const start = endAt(body, 1);
      const { bodyBytes, ...mark } = decodeUserHeader(body);
      const end = start + bodyBytes;
      return { kind: "user", body: body.subarray(start, end), ...mark };
    }
    case MessageType.error:
      return decode(ERROR, body, 1);
    case MessageType.released:
      return decode(RELEASED, body, 1);
    default:
      throw new WireError("badType", `msg type (${type}) not supported`);
  }
}

function decodePushPullHeader(bytes: Uint8Array): Of<typeof PUSH_PULL> {
  const header = decode(PUSH_PULL, bytes, 1);
  const { nodes, userStateBytes } = header;
  checkSize("number of nodes in header", nodes, NODES_MAX);
  checkSize("user state length", userStateBytes, STREAM_BYTES_MAX);
  return header;
}

function decodeUserHeader(bytes: Uint8Array): Of<typeof USER> {
  const header = decode(USER, bytes, 1);
  checkSize("user message length", header.bodyBytes, STREAM_BYTES_MAX);
  return header;
}

function checkSize(what: string, size: number, max: number): void {
  if (size >= 0 && size <= max) return;
  throw new WireError("oversized", `${what} (${size}) exceeds limit`);
}

function* decodePushPull(body: Uint8Array): IncrementalTask<PushPull> {
  const { join, nodes, userStateBytes } = decodePushPullHeader(body);
  const states: NodeState[] = [];
  let offset = endAt(body, 1);
  for (let i = 0; i < nodes; i++) {
    states.push(NODE_STATE.read(body, offset, "value"));
    const end = endAt(body, offset);
    yield end - offset;
    offset = end;
  }
  const userState = body.subarray(offset, offset + userStateBytes);
  return { kind: "pushPull", join, states, userState };
}
