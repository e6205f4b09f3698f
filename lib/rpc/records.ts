/**
 * Encodes and decodes the shared parts of the RPC protocol: headers, members,
 * the records of streams, and JSON bodies. The bodies of requests are in
 * `requests.ts`.
 *
 * Source: serf, `cmd/serf/command/agent/ipc.go` and the `ipc_*_stream.go`
 * files.
 */

import type { FileSummary } from "../system/file_summary.ts";
import type {
  MemberEventType,
  QueryEvent,
  SerfEvent,
  UserEvent,
} from "../serf/event.ts";
import type { QueryReply } from "../serf/output.ts";
import { concatBytes, EMPTY_BYTES } from "../kit/bytes.ts";
import { transient } from "../kit/small_bytes.ts";
import {
  bool,
  bytesOrNil,
  converted,
  lossyStr,
  map,
  nilable,
  slice,
  str,
  struct,
  type Type,
  u16,
  u32,
  u64,
  u8,
} from "../wire/record.ts";
import { WireError } from "../wire/wire_error.ts";
import { EVENT_TYPES } from "./event_filter.ts";
import type { RpcMember } from "./protocol.ts";
import { decodeBody, encode } from "./request.ts";

export type { QueryReply };
/** The undecoded body of a record; see `lib/wire/msgpack_value.ts`. */
export {
  MsgpackText as RecordText,
  type MsgpackValue as RecordValue,
} from "../wire/msgpack_value.ts";

/**
 * The header of every request. A missing field keeps its value from the
 * previous header, because HashiCorp's agent decodes all headers of a
 * connection into one variable.
 */
export const REQUEST_HEADER = struct({
  command: ["Command", nilable(str)],
  /** The client chooses this number, and every response repeats it. */
  seq: ["Seq", nilable(u64)],
});

/**
 * The header of every response and record. If `seq` is absent, the value was
 * not a header.
 */
export const RESPONSE_HEADER = struct({
  seq: ["Seq", nilable(u64)],
  /** The error text; empty on success. */
  error: ["Error", lossyStr],
});

export const MEMBER: Type<RpcMember> = struct({
  name: ["Name", lossyStr],
  addr: ["Addr", bytesOrNil],
  port: ["Port", u16],
  tags: ["Tags", nilable(map(lossyStr, lossyStr))],
  status: ["Status", lossyStr],
  protocolMin: ["ProtocolMin", u8],
  protocolMax: ["ProtocolMax", u8],
  protocolCur: ["ProtocolCur", u8],
  delegateMin: ["DelegateMin", u8],
  delegateMax: ["DelegateMax", u8],
  delegateCur: ["DelegateCur", u8],
});
export const MEMBERS: Type<readonly RpcMember[]> = slice(MEMBER);

/**
 * The type of a body with a single field, which reads and writes just the value
 * of that field.
 */
export function only<T>(key: string, type: Type<T>): Type<T> {
  const body = struct({ value: [key, type] }) as Type<{ value: T }>;
  return converted(body, (value) => ({ value }), ({ value }) => value);
}

/** Encodes a header, followed by `body` if there is one. */
export function encodeRpcResponse(
  seq: bigint,
  { error, body = EMPTY_BYTES }: {
    readonly error: string;
    readonly body?: Uint8Array;
  },
): Uint8Array {
  return concatBytes(
    [encode(RESPONSE_HEADER, { seq, error }), body],
    transient,
  );
}

/** Encodes a record of a stream with its header. */
function encodeRecord<T>(seq: bigint, type: Type<T>, value: T): Uint8Array {
  return encodeRpcResponse(seq, { error: "", body: encode(type, value) });
}

const TYPE = only("Event", str);
const MEMBER_EVENT = struct({
  type: ["Event", str],
  members: ["Members", MEMBERS],
});
const USER_EVENT = struct({
  type: ["Event", str],
  ltime: ["LTime", u64],
  name: ["Name", lossyStr],
  payload: ["Payload", bytesOrNil],
  coalesce: ["Coalesce", bool],
});
const QUERY_EVENT = struct({
  type: ["Event", str],
  id: ["ID", u64],
  ltime: ["LTime", u64],
  name: ["Name", lossyStr],
  payload: ["Payload", bytesOrNil],
});

const FILE_SUMMARY = struct({
  type: ["Event", str],
  ltime: ["LTime", u64],
  name: ["Name", lossyStr],
  payload_bytes: ["PayloadBytes", u32],
  payload_sha256: ["PayloadSha256", str],
});

/** A record of an event stream, as a client reads it. */
export type EventRecord =
  | {
    readonly type: MemberEventType;
    readonly members: readonly RpcMember[];
  }
  | UserEvent
  | {
    readonly type: "query";
    /** The number to pass to `respond`. */
    readonly id: bigint;
    readonly ltime: bigint;
    readonly name: string;
    readonly payload: Uint8Array;
  };

function formOf(type: string): Type<unknown> {
  const form = type === "user"
    ? USER_EVENT
    : type === "query"
    ? QUERY_EVENT
    : MEMBER_EVENT;
  return form as Type<unknown>;
}

/**
 * Encodes a record of an event stream.
 *
 * @param id for a query, the number with which the client can answer it
 */
export function encodeEvent(
  seq: bigint,
  event: SerfEvent,
  id = 0n,
): Uint8Array {
  return encodeRecord(seq, formOf(event.type), { ...event, id });
}

/** Its type is not `query`, so that no program takes the summary for the file, or answers it. */
export function encodeFileSummary(
  seq: bigint,
  { ltime, name }: QueryEvent,
  summary: FileSummary,
): Uint8Array {
  const record = { type: "query-file", ltime, name, ...summary };
  return encodeRecord(seq, FILE_SUMMARY, record);
}

/**
 * Decodes a record of an event stream; `undefined` for an unknown type of
 * event.
 */
export function decodeEvent(body: Uint8Array): EventRecord | undefined {
  const type = decodeBody(TYPE, body);
  if (!EVENT_TYPES.includes(type) || type === "*") return undefined;
  return decodeBody(formOf(type), body) as EventRecord;
}

const QUERY_RECORD = struct({
  from: ["From", lossyStr],
  payload: ["Payload", bytesOrNil],
  kind: ["Type", str],
});

/** A reply to a query; `done` is the last record. */
export type QueryRecord = QueryReply | { readonly kind: "done" };

export function encodeReply(seq: bigint, reply: QueryRecord): Uint8Array {
  const empty = { from: "", payload: EMPTY_BYTES };
  return encodeRecord(seq, QUERY_RECORD, { ...empty, ...reply });
}

/** Decodes a record of a query; `undefined` for an unknown kind of record. */
export function decodeReply(body: Uint8Array): QueryRecord | undefined {
  const { kind, from, payload } = decodeBody(QUERY_RECORD, body);
  switch (kind) {
    case "ack":
      return { kind, from };
    case "response":
      return { kind, from, payload };
    case "done":
      return { kind };
    default:
      return undefined;
  }
}

const LOG = only("Log", lossyStr);

export function encodeLine(seq: bigint, line: string): Uint8Array {
  return encodeRecord(seq, LOG, line);
}

export function decodeLine(body: Uint8Array): string {
  return decodeBody(LOG, body);
}

// --- Bodies that only our agents send ---------------------------------------

/** The type of a value that is sent as a string of JSON. */
export function json<T>(): Type<T> {
  return {
    write: (writer, value) => writer.text(JSON.stringify(value)),
    read(source, offset, name) {
      const document = lossyStr.read(source, offset, name);
      if (document === "") return undefined as T;
      try {
        return JSON.parse(document);
      } catch (cause) {
        if (!(cause instanceof SyntaxError)) throw cause;
        throw new WireError("badValue", `${name} is not valid JSON`, { cause });
      }
    },
  };
}

/** The type of a response that is one JSON document. A refusal has no document. */
export function document<T>(): Type<T> {
  const body = only("Document", json<T>());
  return {
    write(writer, value) {
      if (value !== undefined) body.write(writer, value);
    },
    read: body.read,
  };
}
