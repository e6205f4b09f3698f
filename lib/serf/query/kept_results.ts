/**
 * A member's side of queries for results: it keeps each result until the query's deadline, so
 * that the asker can fetch the output in pieces, and ask again for what got lost.
 *
 *     received ──a handler begins──▶ running ──it ends──▶ result ──deadline──▶ forgotten
 *         └──────────────────an answer, or no handler───────▲
 *
 * The first piece is sent at once, like any answer. Further pieces are sent only on request, only
 * to a live member at its announced address, and are charged to the budget of answers.
 *
 * A reminder carries the whole query to a member that has missed it. The query then passes the
 * usual check for duplicates. A restart forgets which queries were seen, so a query that may be
 * older than this process is not run. Thus a reminder never runs a handler twice.
 *
 * At most `QUERIES_MAX` queries and `BYTES_MAX` of output are kept. Beyond that, the oldest
 * result is forgotten; an asker that still lacks it gets `unknown`, or no output.
 */

import { concatBytes, EMPTY_BYTES, utf8Bytes } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { nanosecondsOf } from "../../kit/duration.ts";
import { formatEndpoint } from "../../kit/address.ts";
import {
  decodeReminder,
  encodeReport,
  PIECE_BYTES,
  PIECES_AT_ONCE_MAX,
  type Reminder,
  type Report,
  RESULT_OUTPUT_BYTES_MAX,
  RESULT_STDERR_BYTES_MAX,
  type ResultHead,
} from "../../wire/query_results.ts";
import {
  decodeSerfMessage,
  QueryFlag,
  type QueryMessage,
} from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import type { QueryEvent } from "../event.ts";
import { type Answers, datagramAddress } from "./answer.ts";
import { eventOf } from "./arrival.ts";

const QUERIES_MAX = 1_024;
export const BYTES_MAX = 8 * 1024 * 1024;
const NO_HANDLER = "it has no handler for this query";
/** Longest reason of a failure, bytes. */
const ERROR_BYTES_MAX = 240;
/** The time that a reminder may have spent in transit, ms. It is added to the age of its query. */
const TRANSIT_MS = 500;
/** The largest number that the field for the duration holds. */
const DURATION_MS_MAX = 0xffff_ffff;

/** How the handlers of a query have ended. */
export interface Outcome {
  /** `timeout` means that a handler was stopped because it took too long. */
  readonly state: "ok" | "failed" | "no-handler" | "timeout";
  /** Why it is not `ok`, in one line. The first 240 bytes are sent. */
  readonly error?: string;
  /** Of a script that has exited by itself. */
  readonly exitCode?: number;
  /** The last 64 KiB are sent. */
  readonly output?: Uint8Array;
  /** The last 8 KiB are sent. */
  readonly stderr?: Uint8Array;
}

interface Result {
  readonly head: ResultHead;
  /** Standard output, then standard error. */
  readonly body: Uint8Array;
}

interface Entry {
  readonly key: string;
  readonly arrivedMs: number;
  /** Removes the entry at the deadline of the query. */
  readonly timer: Timer;
  progress: "received" | "running" | Result;
}

export class KeptResults {
  readonly #core: SerfCore;
  readonly #answers: Answers;
  /** Oldest first. */
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;
  #startedMs = 0;

  constructor(core: SerfCore, answers: Answers) {
    this.#core = core;
    this.#answers = answers;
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
      timer: deadlines.add(query.deadlineMs, () => this.#forget(entry)),
      progress: "received",
    };
    this.#entries.set(key, entry);
    this.#makeRoom(entry);
    return entry;
  }

  /**
   * Notes that a handler is running, or stores its result and sends the first piece.
   *
   * @throws {StateError} if the query has a result already, or its time is over
   */
  report(query: QueryEvent, progress: "running" | Outcome): void {
    if (!query.wantsResult || this.#core.state === "shutdown") return;
    this.#answers.checkOpen(query);
    // It may have been forgotten to make room.
    const entry = this.open(query);
    if (progress === "running") {
      entry.progress = progress;
      return;
    }
    const result = resultOf(progress, this.#core.nowMs - entry.arrivedMs);
    entry.progress = result;
    this.#bytes += result.body.length;
    this.#makeRoom(entry);
    this.#answers.announce(query, encodeReport(pieceOf(result, 0)));
  }

  /**
   * Answers a reminder with the requested pieces, or with the progress of the handlers.
   *
   * @returns the query inside the reminder, if we may have missed it
   */
  handleReminder(message: QueryMessage): QueryMessage | undefined {
    const core = this.#core;
    if (!this.#isFromLiveMember(message)) return undefined;
    const reminder = core.read(() => decodeReminder(message.payload));
    if (reminder === undefined) return undefined;
    const { ltime, id, ageMs, query } = reminder;
    const asker = { ...eventOf(message, core.nowMs), ltime, id };
    const send = (report: Report) =>
      this.#answers.repeat(asker, encodeReport(report));
    const progress = this.#entries.get(keyOf(asker))?.progress;
    if (typeof progress === "string") {
      send({ index: 0, piece: EMPTY_BYTES, isRunning: progress === "running" });
    } else if (progress !== undefined) {
      for (const index of reminder.pieces.slice(0, PIECES_AT_ONCE_MAX)) {
        const report = pieceOf(progress, index);
        if (index === 0 || report.piece.length > 0) send(report);
      }
    } else if (core.nowMs - this.#startedMs < ageMs + TRANSIT_MS) {
      send(lostReport("its agent has just started, and knows nothing of it"));
    } else if (query.length === 0) {
      send(lostReport("its agent has forgotten the result"));
    } else return this.#missedQuery(reminder);
    return undefined;
  }

  /** The query in a reminder, with the time that it has left. */
  #missedQuery({ query, ageMs }: Reminder): QueryMessage | undefined {
    const message = this.#core.read(() => decodeSerfMessage(query));
    if (message?.kind !== "query") return undefined;
    const timeoutNs = message.timeoutNs - nanosecondsOf(ageMs);
    const isReminder = (message.flags & QueryFlag.reminder) !== 0;
    return isReminder || timeoutNs <= 0n
      ? undefined
      : { ...message, timeoutNs };
  }

  #isFromLiveMember(message: QueryMessage): boolean {
    const member = this.#core.roster.member(message.sourceNode);
    if (member?.status !== "alive" && member?.status !== "leaving") {
      return false;
    }
    return formatEndpoint(member.ip, member.port) === datagramAddress(message);
  }

  /** Forgets old results first, then the oldest queries that have none yet. */
  #makeRoom(spared: Entry): void {
    const isFull = () =>
      this.#entries.size > QUERIES_MAX || this.#bytes > BYTES_MAX;
    for (const entry of this.#entries.values()) {
      if (!isFull()) return;
      const hasResult = typeof entry.progress !== "string";
      if (hasResult && entry !== spared) this.#forget(entry);
    }
    const [oldest] = this.#entries.values();
    if (isFull() && oldest !== undefined) this.#forget(oldest);
  }

  #forget({ key, timer, progress }: Entry): void {
    timer.close();
    this.#entries.delete(key);
    if (typeof progress !== "string") this.#bytes -= progress.body.length;
  }
}

/** The key of an entry includes the asker, so that no other member can fetch the output. */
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
    error: firstBytes(error, ERROR_BYTES_MAX),
    isTruncated: output.length < allOutput.length ||
      stderr.length < allStderr.length,
    outputBytes: output.length,
    stderrBytes: stderr.length,
    ...(state !== "no-handler" &&
      { ms: Math.min(Math.round(ms), DURATION_MS_MAX) }),
    ...(exitCode !== undefined && { exitCode }),
  };
  return { head, body: concatBytes([output, stderr]) };
}

/** Says that there will be no result. */
function lostReport(error: string): Report {
  const head: ResultHead = {
    state: "unknown",
    error,
    isTruncated: false,
    outputBytes: 0,
    stderrBytes: 0,
  };
  return { index: 0, piece: EMPTY_BYTES, head };
}

function pieceOf({ head, body }: Result, index: number): Report {
  const piece = body.subarray(index * PIECE_BYTES, (index + 1) * PIECE_BYTES);
  return index === 0 ? { index, piece, head } : { index, piece };
}

/** The beginning of a text, in whole characters. */
function firstBytes(text: string, bytesMax: number): string {
  const bytes = utf8Bytes(text).subarray(0, bytesMax);
  // In a stream, the decoder holds back a character that is incomplete.
  return new TextDecoder().decode(bytes, { stream: true });
}
