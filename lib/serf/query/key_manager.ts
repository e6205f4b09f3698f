/**
 * Key requests: changing or listing the keys of the whole cluster.
 *
 *     waiting --its turn--> asking --all live members have answered--> ended
 *        |                    |
 *        |                    +--the query's time is over--> ended
 *        +--------------------+--we shut down--> ended, with an error
 *
 * A request is an internal query to all members, and their responses are aggregated in a report. It
 * succeeds if every member that was alive at the start reports success. After a failure, the
 * members that have made the change keep it, and the request can be repeated.
 *
 * Only one install, use or remove runs at a time, and never together with a list. Requests wait in
 * one queue, so a waiting change also holds up the lists behind it. At most `WAITING_MAX` wait.
 *
 * Source: serf `keymanager.go`.
 */

import type { OperationId } from "../../swim/output.ts";
import {
  decodeKeyResponse,
  encodeKeyRequest,
  type KeyResponse,
  SerfMessageType,
} from "../../wire/serf_messages.ts";
import { EMPTY_BYTES, utf8Bytes } from "../../kit/bytes.ts";
import { WireError } from "../../wire/wire_error.ts";
import { refusalOf, type SerfCore, StateError } from "../core.ts";
import type { KeyReport, QueryReply } from "../output.ts";
import {
  type InternalQueryName,
  KEY_CAPABILITIES_QUERY,
} from "./member_queries.ts";
import type { QueryParams, QueryRequest, QuerySink } from "./running_query.ts";

/** A change of the keys of the cluster, or a request to list them. */
export type KeyRequestParams =
  | {
    readonly kind: "install" | "use" | "remove";
    /** 16, 24 or 32 bytes; the members check that. */
    readonly key: Uint8Array;
    /**
     * How many members relay a copy of each response, 0 to 255.
     *
     * @default {0}
     */
    readonly relayFactor?: number;
  }
  | { readonly kind: "list"; readonly relayFactor?: number }
  | {
    /** Requests the members' key capabilities. The responses are in the report's `messages`. */
    readonly kind: "habits";
    /** A record of `lib/serf/query/key_record.ts` for the members; empty for none. */
    readonly record: string;
    readonly relayFactor?: number;
  };

/** @param nodes how many members will be asked */
function emptyReport(nodes: number) {
  return {
    messages: new Map<string, string>(),
    keyCounts: new Map<string, number>(),
    primaryCounts: new Map<string, number>(),
    rings: new Map<string, readonly string[]>(),
    nodes,
    responses: 0,
    errors: 0,
  };
}

/** The report of a request that was never sent. */
export const NO_KEY_REPORT: KeyReport = emptyReport(0);

/** The shortest timeout for a change, ms. Members answer only after they have saved their keys. */
const CHANGE_TIMEOUT_MS = 10_000;
/** Key requests that wait for their turn. Further ones are refused. */
const WAITING_MAX = 64;
/**
 * Maximum number of bytes of an invalid response that an error shows. A valid response is never
 * longer.
 */
const SHOWN_BYTES_MAX = 1_024;

const QUERY_NAMES = {
  install: "_serf_install-key",
  use: "_serf_use-key",
  remove: "_serf_remove-key",
  list: "_serf_list-keys",
  habits: KEY_CAPABILITIES_QUERY,
} as const satisfies Record<KeyRequestParams["kind"], InternalQueryName>;

interface Waiting {
  readonly operation: OperationId;
  readonly isList: boolean;
  readonly params: QueryParams;
}

export class KeyManager {
  readonly #core: SerfCore;
  readonly #askAll: (request: QueryRequest) => void;
  readonly #waiting: Waiting[] = [];
  readonly #running = new Set<Waiting>();

  /** @param askAll throws {RangeError | StateError} when the query cannot be sent */
  constructor(core: SerfCore, askAll: (request: QueryRequest) => void) {
    this.#core = core;
    this.#askAll = askAll;
  }

  /** Starts a request, or lets it wait for its turn; see `SerfEngine.changeKeys`. */
  start(request: KeyRequestParams): OperationId {
    if (this.#waiting.length >= WAITING_MAX) {
      throw new StateError("Too many key requests are waiting");
    }
    const { keyring, swim } = this.#core;
    const { verifyOutgoing, speaksBoth } = swim.encryptionRules;
    if ("key" in request && keyring && (!verifyOutgoing || speaksBoth)) {
      // Without any keys, the members refuse it, as they do in HashiCorp's Serf.
      throw new StateError(
        "The key would travel in plaintext. `serf keys -encrypt` ends that",
      );
    }
    const { kind, relayFactor = 0 } = request;
    const payload = encodeKeyRequest(bytesOf(request));
    const operation = this.#core.begin({ keys: NO_KEY_REPORT });
    this.#waiting.push({
      operation,
      isList: kind === "list" || kind === "habits",
      params: { name: QUERY_NAMES[kind], payload, relayFactor },
    });
    this.#advance();
    return operation;
  }

  /** Drops the waiting requests, because we shut down. */
  abandon(): void {
    this.#waiting.length = 0;
  }

  #advance(): void {
    for (let next; (next = this.#waiting[0]) !== undefined;) {
      const { isList } = next;
      if ([...this.#running].some((other) => !isList || !other.isList)) return;
      this.#waiting.shift();
      this.#ask(next);
    }
  }

  #ask(request: Waiting): void {
    const core = this.#core;
    const isLogged = request.params.name !== KEY_CAPABILITIES_QUERY;
    const tally = new Tally(core, core.swim.liveCount, isLogged);
    const sink: QuerySink = {
      reply: (reply) => tally.count(reply),
      isSatisfied: () => tally.isComplete,
      done: (error) => this.#end(request, tally, error),
    };
    this.#running.add(request);
    const { params, isList } = request;
    const timeoutMsMin = isList ? 0 : CHANGE_TIMEOUT_MS;
    const why = refusalOf(() => this.#askAll({ params, sink, timeoutMsMin }));
    if (why !== undefined) this.#end(request, new Tally(core, 0), why);
  }

  #end(request: Waiting, tally: Tally, error: string | undefined): void {
    this.#running.delete(request);
    const why = error ?? tally.error;
    this.#core.finish(request.operation, {
      keys: tally.report,
      ...(why !== undefined && { error: why }),
    });
    this.#advance();
  }
}

/** The payload of a request: a key, a rotation record, or nothing. */
function bytesOf(request: KeyRequestParams): Uint8Array {
  switch (request.kind) {
    case "list":
      return EMPTY_BYTES;
    case "habits":
      return utf8Bytes(request.record);
    default:
      return request.key;
  }
}

/** Aggregates the responses to one key request. */
class Tally {
  readonly report: ReturnType<typeof emptyReport>;
  readonly #core: SerfCore;
  readonly #isLogged: boolean;

  /** @param isLogged whether the message of a successful response is logged as a warning */
  constructor(core: SerfCore, nodes: number, isLogged = true) {
    this.report = emptyReport(nodes);
    this.#core = core;
    this.#isLogged = isLogged;
  }

  get isComplete(): boolean {
    return this.report.responses === this.report.nodes;
  }

  /** Why the request has failed; `undefined` if it has not. */
  get error(): string | undefined {
    const { errors, nodes, responses } = this.report;
    if (errors > 0) return `${errors}/${nodes} nodes reported failure`;
    if (this.isComplete) return undefined;
    return `${responses}/${nodes} nodes reported success`;
  }

  count(reply: QueryReply): void {
    if (reply.kind !== "response") return;
    const { from, payload } = reply;
    this.report.responses++;
    let response: KeyResponse;
    try {
      response = decodeKeyResponse(payload);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.report.errors++;
      this.report.messages.set(from, invalidResponseText(payload));
      return;
    }
    this.#add(from, response);
  }

  #add(from: string, response: KeyResponse): void {
    const { report } = this;
    const { result, message, keys } = response;
    // Serf before 0.9.4 does not name its primary key, but every release lists it first.
    const primaryKey = response.primaryKey || (keys[0] ?? "");
    if (!result) report.errors++;
    else if (message !== "" && this.#isLogged) this.#core.log("WARN", message);
    if (!result || message !== "") report.messages.set(from, message);
    if (keys.length > 0) {
      const others = keys.filter((key) => key !== primaryKey);
      report.rings.set(from, [primaryKey, ...others]);
    }
    for (const key of keys) increment(report.keyCounts, key);
    increment(report.primaryCounts, primaryKey);
  }
}

function increment(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

/** Describes a response that cannot be read. Bytes are shown as Go shows them. */
function invalidResponseText(payload: Uint8Array): string {
  const shown = payload.subarray(0, SHOWN_BYTES_MAX).join(" ");
  const rest = payload.length > SHOWN_BYTES_MAX ? " ..." : "";
  const what = payload[0] === SerfMessageType.keyResponse
    ? "Failed to decode key query response"
    : "Invalid key query response type";
  return `${what}: [${shown}${rest}]`;
}
