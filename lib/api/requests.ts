/** Arguments and options that `SerfNode` and `RpcClient` share. */

import { copyBytes, utf8Bytes } from "../kit/bytes.ts";
import { internalOf, withInternal } from "../kit/internal_options.ts";
import type { QueryFilters } from "../selection/query_filters.ts";
import type { QueryParams } from "../serf/engine.ts";

/** Bytes, or a string that is sent as UTF-8. */
export type Payload = string | Uint8Array;

/** Bytes are copied, so the caller may reuse its array as soon as the call has returned. */
export function payloadBytes(payload: Payload): Uint8Array {
  return typeof payload === "string" ? utf8Bytes(payload) : copyBytes(payload);
}

/** Strings by name, as an object or a `Map`. */
export type TextMap =
  | Readonly<Record<string, string>>
  | ReadonlyMap<string, string>;

export function textMap(texts: TextMap = {}): ReadonlyMap<string, string> {
  return texts instanceof Map ? texts : new Map(Object.entries(texts));
}

/** Changes to a node's tags. A tag that is in both lists is set. */
export interface TagChanges {
  /**
   * New values by name.
   *
   * @default {}
   */
  readonly set?: TextMap;
  /**
   * Names of tags to delete, whether or not the node has them.
   *
   * @default {[]}
   */
  readonly delete?: readonly string[];
}

/** How to send a query, and to whom. */
export interface QueryOptions {
  /**
   * Passed to the responders.
   *
   * @default {""}
   */
  readonly payload?: Payload | undefined;
  /**
   * Targets only these members; an empty list targets all.
   *
   * @default {[]}
   */
  readonly nodes?: readonly string[];
  /**
   * Targets only members that match these conditions, as with `-where`:
   * `{ role: "web|api", "dc!": "eu", status: "alive" }`. Each value is an RE2 expression for the
   * whole value, and a `!` after a key excludes members. `*` and an empty alternative are refused.
   *
   * @default {}
   */
  readonly where?: TextMap;
  /**
   * Targets only members with these tags. Each value is an RE2 expression that must match
   * somewhere in the member's tag; a missing tag counts as empty.
   *
   * @default {}
   */
  readonly tags?: TextMap;
  /**
   * Whether members acknowledge immediately that they have received the query.
   *
   * @default {false}
   */
  readonly acks?: boolean;
  /**
   * How many other members relay a copy of each reply, 0 to 255.
   *
   * @default {0}
   */
  readonly relayFactor?: number;
  /**
   * How long to wait, ms. 0 stands for 16 gossip intervals times ceil(log10(members + 1)): 3.2 s
   * for up to 9 members on a LAN.
   *
   * @default {0}
   */
  readonly timeoutMs?: number;
  /** Aborting this signal abandons the query. */
  readonly signal?: AbortSignal;
}

/** The options of `queryResults`. */
export interface QueryResultsOptions
  extends Pick<QueryOptions, "payload" | "where" | "relayFactor"> {
  /** Targets only these members; absent for all. An empty list targets no members. */
  readonly nodes?: readonly string[];
  /**
   * As for `query`, but an empty expression is refused, because it would match every member.
   *
   * @default {}
   */
  readonly tags?: TextMap;
  /**
   * How long to wait for handlers, ms. By default, they may run for a minute, but a member that
   * reports no running handler gets only the timeout of an ordinary query. Output that still
   * arrives afterwards is awaited for up to 30 s.
   */
  readonly timeoutMs?: number;
  /**
   * Ends the wait when it is aborted. The missing results are `unknown`; the members' handlers
   * keep running.
   */
  readonly signal?: AbortSignal;
  /**
   * Called after each reply with the members whose results are still missing. Do not keep the
   * set.
   */
  readonly onProgress?: (waiting: ReadonlySet<string>) => void;
  /** Called at the end with the members that were skipped because they left recently, if any. */
  readonly onAway?: (names: readonly string[]) => void;
}

/** Replaces `tags` and `nodes` in the options with the filters derived from them and `where`. */
export function withFilters<Options extends QueryOptions>(
  options: Options,
  { tags, nodes, ...internal }: QueryFilters,
): Options {
  // An empty list that meant all members is dropped, because it now means no members.
  return withInternal({ ...options, tags, nodes }, internal);
}

/** Converts the options of a query to the engine's parameters, which the RPC protocol shares. */
export function queryParams(
  name: string,
  options: QueryOptions,
):
  & QueryParams
  & Required<
    Omit<
      QueryParams,
      | "payload"
      | "filterTags"
      | "wantsResults"
      | "wantsAway"
      | "isFile"
      | "areNodesMatched"
      | "statuses"
    >
  > {
  const { payload, tags } = options;
  const { statuses, areNodesMatched } = internalOf(options);
  return {
    name,
    ...(payload !== undefined && { payload: payloadBytes(payload) }),
    ...(tags !== undefined && { filterTags: textMap(tags) }),
    ...(statuses !== undefined && { statuses }),
    ...(areNodesMatched && { areNodesMatched }),
    filterNodes: options.nodes ?? [],
    requestAck: options.acks ?? false,
    relayFactor: options.relayFactor ?? 0,
    timeoutMs: options.timeoutMs ?? 0,
  };
}

/** How many events a subscription holds by default. */
export const EVENTS_WAITING_MAX = 1_024;

/** How an event stream buffers and ends. */
export interface EventStreamOptions {
  /**
   * How many events may wait for the consumer, at least 1. Beyond that the oldest are dropped, and
   * a `lost` event says how many.
   *
   * @default {1024}
   */
  readonly bufferMax?: number;
  /** Ends the iteration, without an error, when it is aborted. */
  readonly signal?: AbortSignal;
}
