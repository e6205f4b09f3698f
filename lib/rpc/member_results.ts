/**
 * The result of a query on each member, as the library, the RPC client and JSON
 * present it.
 */

import { equalBytes, utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { compareText } from "../kit/json_writer.ts";
import type { QueryReply } from "../serf/output.ts";
import {
  bareResult,
  decodeResult,
  RESULT_OUTPUT_BYTES_MAX,
  type ResultState,
  UNANSWERED,
  type WholeResult,
} from "../wire/query_results.ts";

export {
  QUERY_FILE_BYTES_MAX,
  RESULTS_TIMEOUT_MS,
} from "../wire/query_results.ts";
export type { ResultState };

/** Results that give no ordinary reply. The silent members of a query share one payload. */
const lostPayloads = new WeakSet<Uint8Array>();

/** The result of a query on one member. */
export interface MemberResult {
  /** The name of the member. */
  readonly node: string;
  /** Only `ok` is a success. */
  readonly state: ResultState;
  /**
   * The exit code of the handler; `undefined` unless a script exited by itself.
   */
  readonly exitCode: number | undefined;
  /**
   * The standard output of its handlers, or its response, with U+FFFD for
   * invalid UTF-8.
   */
  readonly output: string;
  /** The same output as raw bytes. */
  readonly outputBytes: Uint8Array;
  /** The standard error of its handlers. */
  readonly stderr: string;
  /** The same as raw bytes; present only if it is not valid UTF-8. */
  readonly stderrBytes?: Uint8Array;
  /** Whether some or all of `output` or `stderr` is missing. */
  readonly isTruncated: boolean;
  /** Why the state is not `ok`, in one line; empty if it is `ok`. */
  readonly error: string;
  /**
   * How long the member's handlers ran, ms. For a plain Serf response, it is the
   * time until the response arrived. `undefined` if neither is known.
   */
  readonly ms: number | undefined;
  /** Since when the member has counted as failed, ms since 1970; `undefined` if it has not. */
  readonly failedSinceMs: number | undefined;
}

/**
 * A `MemberResult` in JSON, as `serf query -results` and the HTTP port give it.
 */
export type MemberResultJson = {
  /** The name of the member. */
  readonly node: string;
  /** Only `ok` is a success. */
  readonly state: ResultState;
  /** The exit code of the handler; `null` unless a script exited by itself. */
  readonly exit_code: number | null;
  /**
   * The standard output of its handlers, or its response, with U+FFFD for
   * invalid UTF-8.
   */
  readonly output: string;
  /** The raw output; present only if it is not valid UTF-8. */
  readonly output_base64?: string;
  /** The standard error of its handlers. */
  readonly stderr: string;
  /** The raw standard error; present only if it is not valid UTF-8. */
  readonly stderr_base64?: string;
  /** Whether some or all of `output` or `stderr` is missing. */
  readonly truncated: boolean;
  /** Why the state is not `ok`, in one line; empty if it is `ok`. */
  readonly error: string;
  /** How long the handlers ran, or a plain response took, ms; `null` if unknown. */
  readonly ms: number | null;
  /** When the member failed, in RFC 3339; absent if it has not. */
  readonly failed_since?: string;
};

/** Whether a handler of the query has begun on a member. After `no`, none will. */
export type Began = "yes" | "no" | "unknown";

const BEGAN_BY_STATE: Readonly<Record<ResultState, Began>> = {
  "ok": "yes",
  "failed": "yes",
  "incomplete": "yes",
  "timeout": "yes",
  "not-started": "no",
  "no-handler": "no",
  "no-answer": "unknown",
  "unknown": "unknown",
};

/** Collects the replies to a query for results; see `QueryParams.wantsResults`. */
export class ResultList {
  readonly #waiting = new Set<string>();
  readonly #results: MemberResult[] = [];
  readonly #away: string[] = [];
  readonly #began = new Map<string, Began>();
  #unsentCount = 0;
  #aloneCount = 0;

  /** The sorted names of the members that were skipped because they left recently. */
  get away(): string[] {
    return this.#away.toSorted(compareText);
  }

  /** Whether the query may have reached a member. If not, it is safe to send it again. */
  get isSent(): boolean {
    return this.#waiting.size + this.#results.length > this.#unsentCount;
  }

  /** Whether there are results, and the agent knew no other live member at any of them. */
  get isAlone(): boolean {
    return this.#aloneCount > 0 && this.#aloneCount === this.#results.length;
  }

  /** The members whose results are missing. The set changes with each reply. */
  get waiting(): ReadonlySet<string> {
    return this.#waiting;
  }

  began(node: string): Began {
    return this.#began.get(node) ?? "unknown";
  }

  /**
   * Adds a reply. An ack announces a member whose result is expected, and a
   * response has the result.
   *
   * @returns the result that the reply has brought, if any
   * @throws {WireError} if the payload of a response is not a result
   */
  add(reply: QueryReply): MemberResult | undefined {
    if (reply.kind === "ack") return void this.#waiting.add(reply.from);
    const result = decodeResult(reply.payload);
    if (result.isAway) return void this.#away.push(reply.from);
    if (result.isAlone) this.#aloneCount++;
    if (result.isUnsent) this.#unsentCount++;
    this.#results.push(memberResult(reply.from, result));
    const { state, hasBegun } = result;
    this.#began.set(
      reply.from,
      hasBegun === undefined ? BEGAN_BY_STATE[state] : hasBegun ? "yes" : "no",
    );
    this.#waiting.delete(reply.from);
    return this.#results.at(-1);
  }

  /**
   * One result for each member, sorted by name. Results that are still missing
   * get the state `unknown`.
   */
  sorted(): MemberResult[] {
    const missing = bareResult(
      "unknown",
      "the wait for its result was cut short; a handler that has begun goes on",
    );
    return [
      ...this.#results,
      ...[...this.#waiting].map((node) => memberResult(node, missing)),
    ].sort((a, b) => compareText(a.node, b.node));
  }
}

function memberResult(node: string, result: WholeResult): MemberResult {
  const { state, exitCode, output, isTruncated, error, ms, failedSinceMs } =
    result;
  return {
    node,
    state,
    exitCode,
    output: utf8Text(output),
    // Copy the bytes, because they are a view into a buffer that may be reused.
    outputBytes: output.slice(),
    stderr: utf8Text(result.stderr),
    ...(!isText(result.stderr) && { stderrBytes: result.stderr.slice() }),
    isTruncated,
    error,
    ms,
    failedSinceMs,
  };
}

function isText(bytes: Uint8Array): boolean {
  return equalBytes(utf8Bytes(utf8Text(bytes)), bytes);
}

export function resultJson(result: MemberResult): MemberResultJson {
  const { node, state, output, outputBytes, stderrBytes, failedSinceMs } =
    result;
  return {
    node,
    state,
    exit_code: result.exitCode ?? null,
    output,
    ...(!isText(outputBytes) && { output_base64: outputBytes.toBase64() }),
    stderr: result.stderr,
    ...(stderrBytes && { stderr_base64: stderrBytes.toBase64() }),
    truncated: result.isTruncated,
    error: result.error,
    ms: result.ms ?? null,
    ...(failedSinceMs !== undefined &&
      { failed_since: new Date(failedSinceMs).toISOString() }),
  };
}

/** The JSON fields that `serf query -results` and the HTTP API have in common. */
export function listJson(list: ResultList): {
  results: (MemberResultJson & { readonly began: Began })[];
  sent: boolean;
  away: { name: string; status: string }[];
} {
  return {
    results: list.sorted().map((result) => ({
      ...resultJson(result),
      began: list.began(result.node),
    })),
    sent: list.isSent,
    away: list.away.map((name) => ({ name, status: "left" })),
  };
}

/** Whether the query had at least one target member, and all succeeded. */
export function haveAllSucceeded(results: readonly MemberResult[]): boolean {
  return results.length > 0 && results.every(({ state }) => state === "ok");
}

/**
 * Converts a reply to a query for results into the replies of an ordinary
 * query: an ack if the member received the query, and also a response if it
 * succeeded and its output was not too long. Callers conclude from a bare ack
 * that the member does not know the query, so a lost answer yields nothing.
 */
export function ordinaryReplies(reply: QueryReply): QueryReply[] {
  if (reply.kind === "ack") return [];
  const { from, payload } = reply;
  if (lostPayloads.has(payload)) return [];
  const { state, error, output, isTruncated } = decodeResult(payload);
  const isLost = state === "no-answer" || state === "incomplete" ||
    state === "unknown" && !Object.values<string>(UNANSWERED).includes(error);
  if (isLost) {
    lostPayloads.add(payload);
    return [];
  }
  const ack = { kind: "ack", from } as const;
  const isTooLong = isTruncated && output.length >= RESULT_OUTPUT_BYTES_MAX;
  return state === "ok" && !isTooLong
    ? [ack, { kind: "response", from, payload: output }]
    : [ack];
}
