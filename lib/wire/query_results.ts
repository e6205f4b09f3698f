/**
 * The messages of `serf query -results`, in which each member reports the outcome of its handlers.
 * It is an ordinary query with `QueryFlag.results`.
 *
 *     originator ──query, by gossip────────▶ member   HashiCorp's agents ack and answer as usual
 *                ◀──lease request───────────          asks for permission to start handlers
 *                ──lease response──────────▶
 *                ◀──report 0────────────────          the outcome, and the first chunk of output
 *                ──retransmission request──▶          if something is missing
 *                ◀──reports─────────────────          further chunks, or whether it still runs
 *
 * A report is the payload of a response with `ResponseFlag.report`. A retransmission request is the
 * payload of a query that goes directly to one member. Its filter matches no member, so agents that
 * do not support it drop it without a log line. Lease requests and lease responses are query
 * responses with their own flags, so that members can relay them.
 *
 * Source: our own; see `docs/internals/protocol/differences.md`.
 */

import { EMPTY_BYTES } from "../kit/bytes.ts";
import { decodeStruct, encodeStruct } from "./message_codec.ts";
import {
  bool,
  bytesOrNil,
  converted,
  f64,
  int,
  lossyStr,
  type Of,
  slice,
  str,
  struct,
  type Type,
  u16,
  u32,
  u64,
} from "./record.ts";

/** How long handlers may run unless the query has a timeout, ms. */
export const RESULTS_TIMEOUT_MS = 60_000;
/** Maximum bytes of standard output in a result. If the output is longer, its end is kept. */
export const RESULT_OUTPUT_BYTES_MAX = 65_536;
/** The same for standard error. */
export const RESULT_STDERR_BYTES_MAX = 8_192;
/** Maximum size of a payload that is a file, bytes. */
export const QUERY_FILE_BYTES_MAX = 65_536;
/** Output bytes per report. Leaves room in a packet for any `ResultHead` and a long node name. */
export const RESULT_CHUNK_BYTES = 768;
/** Maximum number of chunks in one retransmission request. */
export const CHUNKS_AT_ONCE_MAX = 16;
/** Set in the `id` of lease messages, so that no agent mistakes them for ordinary responses. */
export const LEASE_ID_BIT = 0x8000_0000;

/** The errors of `unknown` for a member that can be reached, but does not answer this query. */
export const UNANSWERED = {
  byForeignAgent: "it has the query, but its agent reports only answers",
  byApplication: "it has the query, but has not answered",
} as const;

export const RESULT_STATES: readonly ResultState[] = [
  "ok",
  "failed",
  "no-handler",
  "timeout",
  "no-answer",
  "unknown",
  "not-started",
  "incomplete",
];

/**
 * The outcome of a query on one member.
 *
 * - `ok`: its handlers have succeeded, with or without output
 * - `failed`: a handler has failed, or could not be started
 * - `no-handler`: it has no handler for this query, so nothing ran
 * - `timeout`: a handler was killed after its own timeout, or still ran when the query ended
 * - `no-answer`: it has not acknowledged the query, or has failed or left before its result
 * - `unknown`: it has the query, but does not report an outcome
 * - `not-started`: its handlers still waited for their turn when the query ended, and never begin
 * - `incomplete`: its handlers have succeeded, but a part of their output has not arrived
 */
export type ResultState =
  | "ok"
  | "failed"
  | "no-handler"
  | "timeout"
  | "no-answer"
  | "unknown"
  | "not-started"
  | "incomplete";

/** A later release may have more states. They are read as `unknown`, never as a success. */
const STATE: Type<ResultState> = converted(
  str,
  (state: ResultState): string => state,
  (word) => RESULT_STATES.find((state) => state === word) ?? "unknown",
);

const OUTCOME_FIELDS = {
  state: ["State", STATE],
  /** Why it is not `ok`, in one line. */
  error: ["Error", lossyStr],
  /** Whether a part of the output or of standard error is missing. */
  isTruncated: ["Cut", bool],
} as const;

const OPTIONAL_OUTCOME_FIELDS = {
  /** Absent unless a script has exited by itself. */
  exitCode: ["Exit", int],
  /** From the arrival of the query to the end of the handlers, ms. */
  ms: ["Ms", u32],
} as const;

/** A result without its output. The chunks hold standard output, then standard error. */
const HEAD = struct({
  ...OUTCOME_FIELDS,
  outputBytes: ["Out", u32],
  stderrBytes: ["Err", u32],
}, OPTIONAL_OUTCOME_FIELDS);
export type ResultHead = Of<typeof HEAD>;

/** One chunk of a result. Chunk 0 comes with the head; without a head, it means "no result yet". */
const REPORT = struct({
  index: ["Index", u16],
  chunk: ["Piece", bytesOrNil],
}, {
  head: ["Head", HEAD],
  isRunning: ["Running", bool],
  /** Whether a handler has begun. `isRunning` also covers handlers that are queued. */
  hasBegun: ["Begun", bool],
});
export type ResultReport = Of<typeof REPORT>;

const RETRANSMISSION_REQUEST = struct({
  /** `ltime` and `id` identify the query that the request is about. */
  ltime: ["LTime", u64],
  id: ["ID", u32],
  /** The indexes of the requested chunks. */
  chunks: ["Pieces", slice(u16)],
  /** The whole query if the member has not acknowledged it; empty otherwise. */
  query: ["Query", bytesOrNil],
  /** How long ago the query began, ms. */
  ageMs: ["Age", u32],
}, {
  /** Whether the query is over, so that the member should report what it has so far. */
  isLast: ["Last", bool],
});
export type RetransmissionRequest = Of<typeof RETRANSMISSION_REQUEST>;

/**
 * A lease request or response. The response repeats the fields of the request, and grants a lease
 * unless the query is over.
 */
const LEASE_MESSAGE = struct({
  nonce: ["Nonce", u32],
  /** When the request was sent, ms on the clock of the member. */
  sentMs: ["Sent", f64],
  /** Whether another member should relay a copy. */
  isRelayed: ["Relay", bool],
}, {
  lease: [
    "Lease",
    struct({
      /** How long ago the query began, and how long it still runs, ms. */
      ageMs: ["Age", f64],
      leftMs: ["Left", f64],
      /** The duration of the lease: a handler may start until this long after `sentMs`, ms. */
      durationMs: ["Begin", f64],
    }),
  ],
});
export type LeaseMessage = Of<typeof LEASE_MESSAGE>;

/** The result of one member, as the engine emits it and the RPC port sends it. */
const RESULT = struct({
  ...OUTCOME_FIELDS,
  output: ["Output", bytesOrNil],
  stderr: ["Stderr", bytesOrNil],
}, {
  ...OPTIONAL_OUTCOME_FIELDS,
  /** When the originator saw the member fail, ms since 1970. */
  failedSinceMs: ["FailedSince", f64],
  /** Whether the query was sent to no member at all. */
  isUnsent: ["Unsent", bool],
  /**
   * Marks an informational entry: the member was not queried, because it has just left and
   * counts as temporarily absent.
   */
  isAway: ["Away", bool],
  /** Whether the originator knows no other live member. */
  isAlone: ["Alone", bool],
  /** For `no-answer` and `unknown`: whether a handler has begun; absent if that is not known. */
  hasBegun: ["Begun", bool],
});
export type WholeResult = Of<typeof RESULT>;

/** A result that has only a state and an error, without output. */
export function bareResult(state: ResultState, error: string): WholeResult {
  return {
    state,
    error,
    isTruncated: false,
    output: EMPTY_BYTES,
    stderr: EMPTY_BYTES,
  };
}

/** The first byte of each of these payloads. */
const VERSION = 1;

export function encodeReport(report: ResultReport): Uint8Array {
  return encodeStruct(VERSION, REPORT, report);
}

/** @throws {WireError} if the bytes are not a valid report */
export function decodeReport(bytes: Uint8Array): ResultReport {
  return decodeStruct(REPORT, bytes, "Failed to decode report of a result");
}

export function encodeRetransmissionRequest(
  request: RetransmissionRequest,
): Uint8Array {
  return encodeStruct(VERSION, RETRANSMISSION_REQUEST, request);
}

/** @throws {WireError} if the bytes are not a valid retransmission request */
export function decodeRetransmissionRequest(
  bytes: Uint8Array,
): RetransmissionRequest {
  return decodeStruct(
    RETRANSMISSION_REQUEST,
    bytes,
    "Failed to decode query retransmission request",
  );
}

export function encodeLeaseMessage(message: LeaseMessage): Uint8Array {
  return encodeStruct(VERSION, LEASE_MESSAGE, message);
}

/** @throws {WireError} if the bytes are not a valid lease request or response */
export function decodeLeaseMessage(bytes: Uint8Array): LeaseMessage {
  const context = "Failed to decode query lease message";
  return decodeStruct(LEASE_MESSAGE, bytes, context);
}

export function encodeResult(result: WholeResult): Uint8Array {
  return encodeStruct(VERSION, RESULT, result);
}

/** @throws {WireError} if the bytes are not a valid result */
export function decodeResult(bytes: Uint8Array): WholeResult {
  return decodeStruct(RESULT, bytes, "Failed to decode result");
}
