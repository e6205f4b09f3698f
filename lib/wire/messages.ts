/**
 * The messages of the SWIM layer.
 *
 * A message is a type byte and a struct; a user message is a type byte and bytes for
 * the layer above. Streams also carry some of these messages; `stream_body.ts` has
 * the others.
 *
 * Source: memberlist `net.go` and `state.go`.
 */

import { concatBytes } from "../kit/bytes.ts";
import { SharedBuffer } from "../kit/small_bytes.ts";
import { MessageCodec } from "./message_codec.ts";
import {
  anyName,
  bool,
  bytes,
  bytesOrNil,
  converted,
  int,
  lossyStr,
  message,
  type Of,
  omitEmpty,
  struct,
  type Type,
  u16,
  u32,
} from "./record.ts";
import { WireError } from "./wire_error.ts";

/** First byte of every message, numbered as in memberlist. */
export const MessageType = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  encrypt: 10,
  nack: 11,
  crc: 12,
  error: 13,
  /**
   * Our own type. It is numbered from the top, because memberlist adds its types from the bottom.
   */
  released: 243,
  label: 244,
} as const;

/** Where the sender of a ping wants the answer; empty from very old senders. */
const SOURCE = {
  /** Raw address, 4 or 16 bytes. */
  sourceAddr: omitEmpty("SourceAddr", bytes),
  sourcePort: omitEmpty("SourcePort", u16),
  sourceNode: omitEmpty("SourceNode", anyName),
};

/** Asks `node` for an ack with the same `seqNo`. */
export const PING = message("ping", {
  /** Matches the ack to the ping. */
  seqNo: ["SeqNo", u32],
  /** Name of the target; empty for any receiver. */
  node: ["Node", anyName],
  ...SOURCE,
}, {
  /** Only makes the ping longer. */
  padding: ["Padding", bytes],
  /** Over a stream: asks to keep it open as a watch connection, see `swim/crashes/watch_connections.ts`. */
  hold: ["Hold", bool],
  /** Over a stream: the mark of a named cluster, see `cluster_mark.ts`. */
  clusterMark: ["Cluster", u32],
});
export type Ping = Of<typeof PING>;

/** Asks a third member to ping `node` on our behalf. */
const INDIRECT_PING = message("indirectPing", {
  seqNo: ["SeqNo", u32],
  /** Address of `node`, raw bytes. */
  target: ["Target", bytesOrNil],
  port: ["Port", u16],
  node: ["Node", anyName],
  /** Whether to answer with a nack if no ack comes. */
  nack: ["Nack", bool],
  ...SOURCE,
}, {
  /** Instead of a ping, requests an ack if the receiver has a watch connection to `node`. */
  watched: ["Watched", bool],
});
export type IndirectPing = Of<typeof INDIRECT_PING>;

export const ACK = message("ack", {
  seqNo: ["SeqNo", u32],
  /** Belongs to the layer above (Serf: a network coordinate); may be empty. */
  payload: ["Payload", bytesOrNil],
}, {
  /** Whether the sender keeps the stream open. */
  held: ["Held", bool],
});
export type Ack = Of<typeof ACK>;

const NACK = message("nack", { seqNo: ["SeqNo", u32] });
export type Nack = Of<typeof NACK>;

const ACCUSATION = {
  incarnation: ["Incarnation", u32],
  node: ["Node", anyName],
  from: ["From", anyName],
} as const;

/** `from` got no answer from `node`. */
const SUSPECT = message("suspect", ACCUSATION, {
  /** Whether the accuser's dial was neither accepted nor refused, see `unreachability_detector.ts`. */
  isSilent: ["Silent", bool],
});
export type Suspect = Of<typeof SUSPECT>;

/** `node` is dead, or left when `from` is `node` itself. */
const DEAD = message("dead", ACCUSATION);
export type Dead = Of<typeof DEAD>;

/**
 * How a node describes itself, without its incarnation.
 *
 * @internal
 */
export interface NodeDescriptor {
  readonly name: string;
  /** Raw address, 4 or 16 bytes, as received. */
  readonly addr: Uint8Array;
  readonly port: number;
  /** Belongs to the layer above (Serf: tags); at most 512 bytes. */
  readonly meta: Uint8Array;
  /** Protocol versions, six bytes: PMin PMax PCur DMin DMax DCur. */
  readonly vsn: Uint8Array;
}

function descriptorOf(node: NodeDescriptor): NodeDescriptor {
  const { name, addr, port, meta, vsn } = node;
  return { name, addr, port, meta, vsn };
}

export interface Alive {
  readonly kind: "alive";
  readonly incarnation: number;
  readonly node: NodeDescriptor;
}

const ALIVE: Type<Alive> = converted(
  struct({
    incarnation: ["Incarnation", u32],
    name: ["Node", anyName],
    addr: ["Addr", bytesOrNil],
    port: ["Port", u16],
    meta: ["Meta", bytesOrNil],
    vsn: ["Vsn", bytesOrNil],
  }),
  // The fields are written out, because that takes a fifth less time than spreading `node`.
  ({ incarnation, node: { name, addr, port, meta, vsn } }) => ({
    incarnation,
    name,
    addr,
    port,
    meta,
    vsn,
  }),
  (fields) => ({
    kind: "alive",
    incarnation: fields.incarnation,
    node: descriptorOf(fields),
  }),
);

/** A message of the layer above. */
export interface UserMessage {
  readonly kind: "user";
  readonly body: Uint8Array;
  /** Only on streams, where no packet carries it; see `cluster_mark.ts`. */
  readonly clusterMark?: number;
}

/** The messages of packets that are a struct. */
type StructMessage = Ping | IndirectPing | Ack | Nack | Suspect | Alive | Dead;

/** Everything that a packet can carry inside its layers. */
export type Message = StructMessage | UserMessage;

const codec = new MessageCodec<StructMessage>("Failed to decode", {
  ping: [MessageType.ping, PING, "ping request"],
  indirectPing: [
    MessageType.indirectPing,
    INDIRECT_PING,
    "indirect ping request",
  ],
  ack: [MessageType.ack, ACK, "ack response"],
  suspect: [MessageType.suspect, SUSPECT, "suspect message"],
  alive: [MessageType.alive, ALIVE, "alive message"],
  dead: [MessageType.dead, DEAD, "dead message"],
  nack: [MessageType.nack, NACK, "nack response"],
});

const USER_TYPE = Uint8Array.of(MessageType.user);
/** User messages wait in a queue for some time, so they must not keep `transient` buffers alive. */
const userMessages = new SharedBuffer(2_048);

/** Encodes a message, type byte included. */
export function encodeMessage(message: Message): Uint8Array {
  return message.kind === "user"
    ? concatBytes([USER_TYPE, message.body], userMessages)
    : codec.encode(message);
}

/**
 * Decodes one message of a packet. Bytes after its struct are ignored, and byte fields are
 * views into `part`; copy them to keep them.
 *
 * @throws {WireError} with the texts of memberlist's log
 */
export function decodeMessage(part: Uint8Array): Message {
  if (part[0] === MessageType.user) {
    return { kind: "user", body: part.subarray(1) };
  }
  const message = codec.decode(part);
  if (message !== undefined) return message;
  throw new WireError("badType", `msg type (${part[0]}) not supported`);
}

/** States by their numbers on the wire. */
const STATES = ["alive", "suspect", "dead", "left"] as const;

/**
 * A state of SWIM.
 *
 * @internal
 */
export type NodeStateName = "alive" | "suspect" | "dead" | "left";

/** One entry of a push/pull: what the sender knows about a member. */
export interface NodeState {
  readonly node: NodeDescriptor;
  readonly incarnation: number;
  /** `undefined` for an unknown state number; such entries are skipped. */
  readonly state: NodeStateName | undefined;
}

export const NODE_STATE: Type<NodeState> = converted(
  struct({
    name: ["Name", anyName],
    addr: ["Addr", bytesOrNil],
    port: ["Port", u16],
    meta: ["Meta", bytesOrNil],
    incarnation: ["Incarnation", u32],
    state: ["State", int],
    vsn: ["Vsn", bytesOrNil],
  }),
  ({ node: { name, addr, port, meta, vsn }, incarnation, state }) => ({
    name,
    addr,
    port,
    meta,
    vsn,
    incarnation,
    state: state === undefined ? STATES.length : STATES.indexOf(state),
  }),
  (fields) => ({
    node: descriptorOf(fields),
    incarnation: fields.incarnation,
    state: STATES[fields.state],
  }),
);

/** A full exchange of state. */
export interface PushPull {
  readonly kind: "pushPull";
  readonly join: boolean;
  readonly states: readonly NodeState[];
  /** State of the layer above; may be empty. */
  readonly userState: Uint8Array;
}

/** Answers a stream whose outer layers could not be read. */
export const ERROR = message("error", { text: ["Error", lossyStr] });

/**
 * Ends a watch connection on purpose. A close without it means that the sender's process has ended.
 */
export const RELEASED = message("released", {});

/** Everything that a stream can carry inside its layers. */
export type StreamMessage =
  | Ping
  | Ack
  | PushPull
  | UserMessage
  | Of<typeof ERROR>
  | Of<typeof RELEASED>;
