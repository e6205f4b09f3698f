/** The results of a query as programs get them: from a node, from a client, and in JSON. */

import { base64Text, equalBytes, utf8Bytes, utf8Text } from "../kit/bytes.ts";
import { compareText } from "../kit/json_writer.ts";
import type { QueryReply } from "../serf/output.ts";
import {
  bareResult,
  decodeResult,
  type ResultState,
  type WholeResult,
} from "../wire/query_results.ts";

export { RESULTS_TIMEOUT_MS } from "../wire/query_results.ts";
export type { ResultState };

/** What a query has done at one member. */
export interface MemberResult {
  /** Name of the member. */
  readonly node: string;
  /** Only `ok` is a success. */
  readonly state: ResultState;
  /** `undefined` unless a script has exited by itself. */
  readonly exitCode: number | undefined;
  /** Standard output of its handlers, or its answer, with U+FFFD for invalid UTF-8. */
  readonly output: string;
  /** The same as bytes. */
  readonly outputBytes: Uint8Array;
  /** Standard error of its handlers. */
  readonly stderr: string;
  /** Whether some or all of `output` or `stderr` is missing. */
  readonly isTruncated: boolean;
  /** Why it is not `ok`, in one line; empty if it is. */
  readonly error: string;
  /** How long the member took, ms; `undefined` if that is not known. */
  readonly ms: number | undefined;
  /** Since when the member has counted as failed, ms since 1970; `undefined` if it has not. */
  readonly failedSinceMs: number | undefined;
}

/** The same in JSON, as `serf query -results` and the HTTP port give it. */
export type MemberResultJson = {
  /** Name of the member. */
  readonly node: string;
  /** Only `ok` is a success. */
  readonly state: ResultState;
  /** `null` unless a script has exited by itself. */
  readonly exit_code: number | null;
  /** Standard output of its handlers, or its answer, with U+FFFD for invalid UTF-8. */
  readonly output: string;
  /** Only if the output is not UTF-8. */
  readonly output_base64?: string;
  /** Standard error of its handlers. */
  readonly stderr: string;
  /** Whether some or all of `output` or `stderr` is missing. */
  readonly truncated: boolean;
  /** Why it is not `ok`, in one line; empty if it is. */
  readonly error: string;
  /** How long the member took, ms; `null` if that is not known. */
  readonly ms: number | null;
  /** Only for a member that has failed; RFC 3339. */
  readonly failed_since?: string;
};

/** Collects the replies to a query for results; see `QueryParams.wantsResults`. */
export class ResultList {
  readonly #waiting = new Set<string>();
  readonly #results: MemberResult[] = [];

  /** The members whose results are missing. The set changes with each reply. */
  get waiting(): ReadonlySet<string> {
    return this.#waiting;
  }

  /** @throws {WireError} if the payload of a response is no result */
  add(reply: QueryReply): void {
    if (reply.kind === "ack") {
      this.#waiting.add(reply.from);
      return;
    }
    this.#results.push(memberResult(reply.from, decodeResult(reply.payload)));
    this.#waiting.delete(reply.from);
  }

  /** One result for each member, sorted by name. Those that are still missing are `unknown`. */
  sorted(): MemberResult[] {
    const missing = bareResult(
      "unknown",
      "the wait for its result was cut short",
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
    // The decoded bytes are a view into a buffer that may be used again.
    outputBytes: output.slice(),
    stderr: utf8Text(result.stderr),
    isTruncated,
    error,
    ms,
    failedSinceMs,
  };
}

export function resultJson(result: MemberResult): MemberResultJson {
  const { node, state, output, outputBytes, failedSinceMs } = result;
  const isText = equalBytes(utf8Bytes(output), outputBytes);
  return {
    node,
    state,
    exit_code: result.exitCode ?? null,
    output,
    ...(!isText && { output_base64: base64Text(outputBytes) }),
    stderr: result.stderr,
    truncated: result.isTruncated,
    error: result.error,
    ms: result.ms ?? null,
    ...(failedSinceMs !== undefined &&
      { failed_since: new Date(failedSinceMs).toISOString() }),
  };
}

/** Whether somebody was asked, and all have succeeded. */
export function haveAllSucceeded(results: readonly MemberResult[]): boolean {
  return results.length > 0 && results.every(({ state }) => state === "ok");
}

/**
 * The replies of an ordinary query that a reply to a query for results stands for: an ack if
 * the member has the query, and an answer if it has succeeded.
 */
export function ordinaryReplies(reply: QueryReply): QueryReply[] {
  if (reply.kind === "ack") return [];
  const { from } = reply;
  const { state, output, isTruncated } = decodeResult(reply.payload);
  if (state === "no-answer") return [];
  const ack = { kind: "ack", from } as const;
  return state === "ok" && !isTruncated
    ? [ack, { kind: "response", from, payload: output }]
    : [ack];
}
