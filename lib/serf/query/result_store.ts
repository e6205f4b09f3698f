/**
 * A member's side of queries for results: it keeps each result, so that the originator can fetch
 * the output in chunks, and request lost chunks again.
 *
 *     received ──handlers have it──▶ running ──they end──▶ result ──`RETENTION_MS`──▶ evicted
 *         │                             └──final collection───▶ ▲
 *         └──────────────a response, or no handler──────────────┘
 *
 * The first chunk is sent at once, like any answer. Further chunks are sent only on request, only
 * to a live member at its announced address, and are charged to the reply budget. A response from
 * the application does not complete a result while handlers run: it is added to their output.
 *
 * A retransmission request carries the whole query to a member that has missed it. The query then
 * passes the usual checks (`arrival.ts`), but is not gossiped, because others may have restarted
 * meanwhile.
 *
 * At most `QUERIES_MAX` queries and `BYTES_MAX` of output are kept. Beyond that, the oldest result
 * is forgotten; an originator that still lacks it gets `unknown`, or no output.
 */

import { concatBytes, EMPTY_BYTES, utf8Bytes } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { formatDuration, nanosecondsOf } from "../../kit/duration.ts";
import { formatEndpoint } from "../../kit/address.ts";
import {
  CHUNKS_AT_ONCE_MAX,
  decodeRetransmissionRequest,
  encodeReport,
  RESULT_CHUNK_BYTES,
  RESULT_OUTPUT_BYTES_MAX,
  RESULT_STDERR_BYTES_MAX,
  type ResultHead,
  type ResultReport,
  type RetransmissionRequest,
  UNANSWERED,
} from "../../wire/query_results.ts";
import {
  decodeSerfMessage,
  QueryFlag,
  type QueryMessage,
} from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import type { QueryEvent } from "../event.ts";
import { datagramAddress, type ReplySender } from "./reply_sender.ts";
import { eventOf } from "./arrival.ts";
import type { LeaseResult } from "./lease.ts";
import { FINAL_COLLECTION_MS_MAX } from "./result_collector.ts";

const QUERIES_MAX = 1_024;
export const BYTES_MAX = 8 * 1024 * 1024;
const NO_LEASE = "the asking agent has not confirmed the query in time";
const JUST_STARTED = "its agent has just started, and knows nothing of it";
const FORGOTTEN = "its agent has forgotten the result";
const NO_HANDLER = "it has no handler for this query";
/** Longest reason of a failure, bytes. */
const ERROR_BYTES_MAX = 240;
/**
 * The time that a retransmission request may have spent in transit, ms. It is added to the age of
 * its query.
 */
const TRANSIT_MS = 500;
/** How long a result is kept after the deadline, ms. The originator may fetch it for that long. */
const RETENTION_MS = FINAL_COLLECTION_MS_MAX;
/** The largest number that the field for the duration holds. */
const DURATION_MS_MAX = 0xffff_ffff;

/** How the handlers of a query have ended. */
export interface Outcome {
  /** `timeout` means that a handler took too long, and `not-started` that none began in time. */
  readonly state: "ok" | "failed" | "no-handler" | "timeout" | "not-started";
  /** Why it is not `ok`, in one line. The first 240 bytes are sent. */
  readonly error?: string;
  /** The exit code, if a script exited by itself. */
  readonly exitCode?: number;
  /** The last 64 KiB are sent. */
  readonly output?: Uint8Array;
  /** The last 8 KiB are sent. */
  readonly stderr?: Uint8Array;
  /** Whether the end of the output may be missing. */
  readonly isTruncated?: boolean;
}

/**
 * The handlers that are processing a query. They report an outcome when they have ended.
 *
 * @internal
 */
export interface Handling {
  /** Whether one of them has begun, and is not only queued. */
  readonly hasBegun?: boolean;
  /**
   * The outcome if the query ends now. No handler may begin after this call.
   *
   * @param stillRunning the error if a handler still runs
   */
  cutShort(stillRunning: string): Outcome;
}

/**
 * The progress that the application reports for a query. With `"running"`, its response is the
 * outcome.
 */
export type Progress = "running" | Handling | Outcome;

interface Result {
  readonly head: ResultHead;
  /** Standard output, then standard error. */
  readonly body: Uint8Array;
}

interface Entry {
  readonly key: string;
  /** When the query arrived, or when it reached the handlers after its lease was granted. */
  arrivedMs: number;
  /** Removes the entry. */
  readonly timer: Timer;
  progress: "received" | "running" | Handling;
  /** The application's response, buffered while handlers run. */
  answer?: Uint8Array;
  result?: Result;
}

export class ResultStore {
  readonly #core: SerfCore;
  readonly #replySender: ReplySender;
  /** Oldest first. */
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;
  #startedMs = 0;

  constructor(core: SerfCore, replySender: ReplySender) {
    this.#core = core;
    this.#replySender = replySender;
  }

  /** Notes when the node starts. It cannot know whether it ran a query from before that time. */
  start(): void {
    this.#startedMs = this.#core.nowMs;
  }

  /** Returns the entry of a matching query for results, and creates it if there is none. */
  open(query: QueryEvent): Entry {
    const { deadlines, nowMs } = this.#core;
    const key = keyOf(query);
    const known = this.#entries.get(key);
    if (known !== undefined) return known;
    const entry: Entry = {
      key,
      arrivedMs: nowMs,
      timer: deadlines.add(
        query.deadlineMs + RETENTION_MS,
        () => this.#forget(entry),
      ),
      progress: "received",
    };
    this.#entries.set(key, entry);
    this.#makeRoom(entry);
    return entry;
  }

  hasResult(query: QueryEvent): boolean {
    return this.#entries.get(keyOf(query))?.result !== undefined;
  }

  /** Stores the result of a query that got no lease, if it is a query for results. */
  refuse(query: QueryEvent, { kind }: LeaseResult): void {
    const entry = this.#entries.get(keyOf(query));
    if (entry === undefined || entry.result !== undefined) return;
    // An earlier process may have run it, so we never say that it has not begun.
    const why = kind === "beforeJoin" ? JUST_STARTED : NO_LEASE;
    entry.result = lostResult(why);
    if (kind !== "beforeJoin") return;
    this.#replySender.repeat(query, encodeReport(chunkOf(entry.result, 0)));
  }

  /**
   * Accepts the application's response.
   *
   * @throws {StateError} if the query has a response or a result already, or its deadline has
   *   passed
   */
  respond(query: QueryEvent, output: Uint8Array): void {
    this.#replySender.checkOpen(query);
    const entry = this.open(query);
    if (typeof entry.progress === "string") {
      return this.report(query, { state: "ok", output });
    }
    this.#replySender.markAnswered(query);
    if (entry.result !== undefined) return;
    // The additional byte shows that the output is too long.
    entry.answer = output.slice(-RESULT_OUTPUT_BYTES_MAX - 1);
    this.#bytes += entry.answer.length;
    this.#makeRoom(entry);
  }

  /** Notes that handlers run, or stores their result and sends the first chunk. */
  report(query: QueryEvent, progress: Progress): void {
    const { nowMs, state } = this.#core;
    if (!query.wantsResult || state === "shutdown") return;
    const isOver = nowMs > query.deadlineMs;
    // The entry may have been evicted.
    const entry = isOver ? this.#entries.get(keyOf(query)) : this.open(query);
    if (entry === undefined || entry.result !== undefined) return;
    if (progress === "running" || "cutShort" in progress) {
      if (entry.progress === "received") entry.arrivedMs = nowMs;
      entry.progress = progress;
      return;
    }
    const result = this.#store(entry, progress);
    this.#replySender.markAnswered(query);
    this.#replySender.announce(query, encodeReport(chunkOf(result, 0)));
  }

  #store(entry: Entry, outcome: Outcome): Result {
    const { answer = EMPTY_BYTES, arrivedMs } = entry;
    const output = concatBytes([outcome.output ?? EMPTY_BYTES, answer]);
    const ms = this.#core.nowMs - arrivedMs;
    const result = entry.result = resultOf({ ...outcome, output }, ms);
    delete entry.answer;
    // This releases the handlers, with their copies of the output.
    entry.progress = "running";
    this.#bytes += result.body.length - answer.length;
    this.#makeRoom(entry);
    return result;
  }

  /**
   * Answers a retransmission request with the requested chunks, or with the progress of the
   * handlers.
   *
   * @returns the query embedded in the request, if we may have missed it
   */
  handleRetransmissionRequest(message: QueryMessage): QueryMessage | undefined {
    const core = this.#core;
    if (!this.#isFromLiveMember(message)) return undefined;
    const request = core.read(() =>
      decodeRetransmissionRequest(message.payload)
    );
    if (request === undefined) return undefined;
    const { ltime, id, ageMs, query, chunks, isLast } = request;
    const originator = { ...eventOf(message, core.nowMs), ltime, id };
    const send = (report: ResultReport) =>
      this.#replySender.repeat(originator, encodeReport(report));
    const entry = this.#entries.get(keyOf(originator));
    if (entry === undefined) {
      const missed = query.length > 0 ? this.#missedQuery(request) : undefined;
      const mayBeOlder = core.nowMs - this.#startedMs < ageMs + TRANSIT_MS;
      // Its lease tells the exact age of a missed query.
      if (missed !== undefined || !mayBeOlder && query.length > 0) {
        return missed;
      }
      const why = mayBeOlder ? JUST_STARTED : FORGOTTEN;
      send(chunkOf(lostResult(why), 0));
      return undefined;
    }
    if (isLast) this.#cutShort(entry, ageMs);
    const { progress, result } = entry;
    if (result === undefined) {
      const isRunning = progress !== "received";
      const hasBegun = typeof progress === "string"
        ? isRunning
        : progress.hasBegun;
      send({
        index: 0,
        chunk: EMPTY_BYTES,
        isRunning,
        ...(hasBegun && { hasBegun }),
      });
      return undefined;
    }
    for (const index of chunks.slice(0, CHUNKS_AT_ONCE_MAX)) {
      const report = chunkOf(result, index);
      if (index === 0 || report.chunk.length > 0) send(report);
    }
    return undefined;
  }

  /** Completes an expired query with the output that it has so far. */
  #cutShort(entry: Entry, ageMs: number): void {
    const { progress, result } = entry;
    if (result !== undefined) return;
    const error = `still running after ${formatDuration(ageMs)}`;
    if (progress === "received") {
      entry.result = lostResult(UNANSWERED.byApplication);
    } else if (progress === "running") {
      this.#store(entry, { state: "timeout", error });
    } else this.#store(entry, progress.cutShort(error));
  }

  /** The query in a retransmission request, with the time that it has left. */
  #missedQuery(
    { query, ageMs }: RetransmissionRequest,
  ): QueryMessage | undefined {
    const message = this.#core.read(() => decodeSerfMessage(query));
    if (message?.kind !== "query") return undefined;
    const timeoutNs = message.timeoutNs - nanosecondsOf(ageMs);
    const isRetransmissionRequest =
      (message.flags & QueryFlag.retransmissionRequest) !== 0;
    const flags = message.flags | QueryFlag.noBroadcast;
    return isRetransmissionRequest || timeoutNs <= 0n
      ? undefined
      : { ...message, flags, timeoutNs };
  }

  #isFromLiveMember(message: QueryMessage): boolean {
    const member = this.#core.memberTable.member(message.sourceNode);
    if (member?.status !== "alive" && member?.status !== "leaving") {
      return false;
    }
    return formatEndpoint(member.ip, member.port) === datagramAddress(message);
  }

  /** Evicts old results first, then the oldest queries without a result. */
  #makeRoom(spared: Entry): void {
    const isFull = () =>
      this.#entries.size > QUERIES_MAX || this.#bytes > BYTES_MAX;
    for (const entry of this.#entries.values()) {
      if (!isFull()) return;
      const hasOutput = (entry.result ?? entry.answer) !== undefined;
      if (hasOutput && entry !== spared) this.#forget(entry);
    }
    const [oldest] = this.#entries.values();
    if (isFull() && oldest !== undefined) this.#forget(oldest);
  }

  #forget({ key, timer, answer, result }: Entry): void {
    timer.close();
    this.#entries.delete(key);
    this.#bytes -= (answer?.length ?? 0) + (result?.body.length ?? 0);
  }
}

/** The key of an entry includes the originator, so that no other member can fetch the output. */
function keyOf({ ltime, id, sourceNode }: QueryEvent): string {
  return `${ltime} ${id} ${sourceNode}`;
}

function resultOf(outcome: Outcome, ms: number): Result {
  const {
    state,
    exitCode,
    error = state === "no-handler" ? NO_HANDLER : "",
    output: allOutput = EMPTY_BYTES,
    stderr: allStderr = EMPTY_BYTES,
  } = outcome;
  const output = allOutput.subarray(-RESULT_OUTPUT_BYTES_MAX);
  const stderr = allStderr.subarray(-RESULT_STDERR_BYTES_MAX);
  const head: ResultHead = {
    state,
    error: firstBytes(error.replace(/\s*[\r\n]\s*/g, " "), ERROR_BYTES_MAX),
    isTruncated: outcome.isTruncated === true ||
      output.length < allOutput.length ||
      stderr.length < allStderr.length,
    outputBytes: output.length,
    stderrBytes: stderr.length,
    ...(state !== "no-handler" && state !== "not-started" &&
      { ms: Math.min(Math.round(ms), DURATION_MS_MAX) }),
    ...(exitCode !== undefined && { exitCode }),
  };
  return { head, body: concatBytes([output, stderr]) };
}

/** Creates the `unknown` result, which reports that no real result will follow. */
function lostResult(error: string): Result {
  const head: ResultHead = {
    state: "unknown",
    error,
    isTruncated: false,
    outputBytes: 0,
    stderrBytes: 0,
  };
  return { head, body: EMPTY_BYTES };
}

function chunkOf({ head, body }: Result, index: number): ResultReport {
  const chunk = body.subarray(
    index * RESULT_CHUNK_BYTES,
    (index + 1) * RESULT_CHUNK_BYTES,
  );
  return index === 0 ? { index, chunk, head } : { index, chunk };
}

/** The beginning of a string, in whole characters. */
function firstBytes(text: string, bytesMax: number): string {
  const bytes = utf8Bytes(text).subarray(0, bytesMax);
  // In a stream, the decoder holds back a character that is incomplete.
  return new TextDecoder().decode(bytes, { stream: true });
}
