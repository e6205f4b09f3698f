/**
 * What both ends of the RPC protocol share: limits, error texts, and the values that travel.
 *
 * It is a stream of msgpack values in each direction. A request is a header and, for some
 * commands, a body; so is a response.
 *
 * Source: serf, `cmd/serf/command/agent/ipc.go` and `client/const.go`.
 */

import type { KeyReport } from "../serf/output.ts";
import type { Member } from "../serf/member/member.ts";
import type { QueryParams } from "../serf/query/running_query.ts";
import { MsgpackScanner, type ScanLimits } from "../wire/msgpack_scanner.ts";

export const RPC_VERSION = 1;

/** Where an agent listens for clients by default. */
export const RPC_ADDRESS_DEFAULT = "127.0.0.1:7373";

/** For requests. The largest useful one is a join with many addresses. */
export const REQUEST_LIMITS: ScanLimits = {
  bytesMax: 1_048_576,
  valuesMax: 65_536,
};

/** The same for strangers, who only need to send a handshake and a token. */
export const STRANGER_LIMITS: ScanLimits = {
  bytesMax: 16_384,
  valuesMax: 1_024,
};

/** For responses. 50,000 members with full tags fit. */
export const RESPONSE_LIMITS: ScanLimits = {
  bytesMax: 67_108_864,
  valuesMax: 8_388_608,
};

/**
 * Most records that wait for one event stream, monitor or query. Further ones are
 * dropped, but never the end of a query.
 */
export const WAITING_RECORDS_MAX = 512;

/** Most queries of one connection that run, or have records that wait. */
export const QUERIES_MAX = 256;
/** Of these, queries for results. Each may hold 16 MiB for a client that does not read. */
export const RESULT_QUERIES_MAX = 16;

export const STREAMS_MAX = 256;

/** Error texts in response headers. Clients compare them, so they must never change. */
export const RpcErrorText = {
  unsupportedCommand: "Unsupported command",
  unsupportedVersion: "Unsupported IPC version",
  duplicateHandshake: "Handshake already performed",
  handshakeRequired: "Handshake required",
  monitorExists: "Monitor already exists",
  invalidFilter: "Invalid event filter",
  streamExists: "Stream with given sequence exists",
  invalidAuthToken: "Invalid authentication token",
  authRequired: "Authentication required",
  noPendingQuery: "No pending queries matching ID",
  // The original has no such limits, no reload by request, and a single token.
  tooManyClients: "Too many clients of this agent",
  tooManyStreams: "Too many streams on this connection",
  tooManyQueries: "Too many queries on this connection",
  tooManyTokens: "Too many wrong tokens from this address",
  stillJoining: "The agent still joins the cluster, and cannot reload yet",
  /** Followed by what a reload could not put in force. */
  reloadedPartly: "Reloaded, but not everything is in force",
  /** Followed by a scope, and perhaps by what has become of the token. */
  notAllowed: "Permission denied: the token does not allow",
} as const;

/** Whether an agent has refused a client for its token, and so takes commands of others. */
export function isTokenRefusal(message: string): boolean {
  const { authRequired, invalidAuthToken, notAllowed, tooManyTokens } =
    RpcErrorText;
  return [authRequired, invalidAuthToken, notAllowed, tooManyTokens]
    .some((text) => message.startsWith(text));
}

/** A member as it travels. Every `Member` of `lib/serf` is one. */
export interface RpcMember extends Omit<Member, "ip" | "tags" | "status"> {
  /** `undefined` when the server sent nil. */
  readonly tags: ReadonlyMap<string, string> | undefined;
  /** `alive`, `leaving`, `left`, `failed` or `none`. */
  readonly status: string;
}

/** Members that shall leave together. */
export interface RpcForcedLeaves {
  readonly nodes: readonly string[];
  readonly prune: boolean;
  /** Leaves out those that failed or left less than this long ago, ms. */
  readonly goneMs: number;
  /** Whether to change nothing, and only say what each member is now. */
  readonly isDryRun?: boolean;
}

/** What a reload has done. */
export interface RpcReloadReport {
  /** Settings with a new value, or with a new content of the file that they name. */
  readonly changed: readonly string[];
  /** Settings whose new value counts only after a restart. */
  readonly needRestart: readonly string[];
  /** What could not be put in force although it should be; sentences without a period. */
  readonly problems: readonly string[];
  /** What the settings say in vain, in the same form. Earlier releases do not tell. */
  readonly warnings?: readonly string[];
}

/** Which records of an agent's journal to read. */
export interface RpcEventQuery {
  /** The last cursor, a duration such as `1h`, `now`, or empty for all. */
  readonly since: string;
  readonly max: number;
  /**
   * About how many bytes all records together may have; a longer record comes alone. Without
   * it, a page with fewer records than `max` is the last one.
   */
  readonly bytesMax?: number;
  /** How long to wait if there is none, ms. */
  readonly waitMs: number;
}

/** The same from clients that can unpack records. */
export interface RpcEventRequest extends RpcEventQuery {
  /** Whether long records may come as on disk; see `lib/net/packed_lines.ts`. */
  readonly mayBePacked?: boolean;
}

/** Records of an agent's journal, and where to continue. */
export interface RpcEventPage {
  /** JSON objects, oldest first, each with its cursor as `id`. */
  readonly records: readonly string[];
  /** The cursor after the last of them. */
  readonly next: string;
  /** How many records in between are no longer there. */
  readonly lost: number;
  /** Whether further records were there already. Earlier releases do not tell. */
  readonly hasMore?: boolean;
  /**
   * The time of the oldest record, in ISO 8601, if the agent keeps them in memory only. Absent
   * if it has an event log on disk.
   */
  readonly inMemorySince?: string;
}

/** A query as a client asks it. The agent chooses the default timeout. */
export type RpcQuery = Required<Omit<QueryParams, "wantsResults">>;

/** A change of the keys of the cluster, or a request to list them. */
export type RpcKeyRequest =
  | {
    readonly kind: "install" | "use" | "remove";
    /** As the user typed it; valid are 16, 24 or 32 bytes in base64. */
    readonly key: string;
  }
  | { readonly kind: "list" }
  | {
    /** Ask our agents how they handle their keys, and give them a record. */
    readonly kind: "habits";
    /** A record of `lib/serf/query/key_record.ts`; empty for none. */
    readonly record: string;
  };

/** One push of a config. */
export interface RpcConfigVersion {
  /** Digest of the content, 64 hexadecimal digits. */
  readonly sha256: string;
  /** Bytes. */
  readonly size: number;
  /** ms since 1970. */
  readonly pushedMs: number;
}

/** What each member knows about the keys; only our agents can tell it. */
export interface RpcKeyDetails {
  /** By name of each member that has answered: its keys, the primary first. */
  readonly rings: ReadonlyMap<string, readonly string[]>;
  /** By name, what members say: why they failed, or their habits. */
  readonly messages: ReadonlyMap<string, string>;
}

/** The answers of the members to a key request, summed up. */
export interface RpcKeyReport
  extends Omit<KeyReport, "keyCounts" | "primaryCounts" | "rings"> {
  /** By key in base64, how many members have it; only for a list. */
  readonly keyCounts: ReadonlyMap<string, number> | undefined;
  /** @deprecated Use `keyCounts`. */
  readonly keys?: ReadonlyMap<string, number> | undefined;
  /** See `RpcKeyDetails`; a client has to ask for them. */
  readonly rings?: RpcKeyDetails["rings"];
}

/** The statistics of an agent: sections of named texts. */
export type RpcStats = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** One metric in one interval. */
export interface RpcMetricTally {
  readonly kind: "gauge" | "counter" | "sample";
  /** With its prefix, as sent to statsd. */
  readonly name: string;
  /** How many values; for a counter, how many increments. */
  readonly count: number;
  readonly sum: number;
  readonly min: number;
  readonly max: number;
  /** Standard deviation of the values, computed as for a sample. */
  readonly deviation: number;
  /** The newest value; for a gauge, the one that matters. */
  readonly last: number;
  /** When the newest value came, ms since 1970. */
  readonly lastMs: number;
}

/** The metrics of one interval of 10 s. */
export interface RpcMetricsInterval {
  /** Start of the interval, ms since 1970. */
  readonly startMs: number;
  /** Gauges, then counters, then samples. */
  readonly metrics: readonly RpcMetricTally[];
}

/** The metrics of an agent in the last minute. */
export interface RpcMetricsReport {
  /** When the agent started counting, ms since 1970. */
  readonly startedMs: number;
  /** Completed intervals in which something was counted, oldest first. */
  readonly intervals: readonly RpcMetricsInterval[];
}

/** How a plug-in is doing, as all programs get it in JSON. Times are as in RFC 3339. */
export interface RpcPlugin {
  readonly name: string;
  /** Its kind. */
  readonly use: string;
  /** The file that it writes. */
  readonly file?: string;
  /** Whether the other program has the present members. */
  readonly in_step: boolean;
  /**
   * Whether the other program itself has said so; `false` if it cannot be asked, absent
   * if the agent is too old to ask.
   */
  readonly verified?: boolean;
  /**
   * What the other program's own checks have found; absent if it does not tell. `up` counts
   * the servers that get traffic. `down` has the members that should, but do not.
   */
  readonly servers?: {
    readonly up: number;
    readonly down: readonly {
      readonly member: string;
      readonly text: string;
    }[];
  };
  /** What people should know although it is in step; absent as `verified`. */
  readonly warnings?: readonly string[];
  /** How many members its list has, with those that failed. */
  readonly members: number;
  /** Why an older list is used; null if it is current. */
  readonly held: {
    readonly by: "shrink" | "alone" | "cold";
    readonly since: string;
    readonly until?: string;
    readonly text: string;
  } | null;
  /** Why it is not in step. */
  readonly error: { readonly text: string; readonly since: string } | null;
  /** The lines that have changed, as `-old` and `+new`. */
  readonly last_change:
    | { readonly at: string; readonly diff: readonly string[] }
    | null;
}

/** An address where an agent looks for members. */
export interface RpcSeedPlace {
  /** `ip:port`. */
  readonly address: string;
  /** The member there, and its status; empty if it is unknown. */
  readonly member: string;
  readonly status: string;
}

/** A seed as configured: an address, a host, or a provider of addresses. */
export interface RpcSeed {
  readonly seed: string;
  /** Why it has no addresses, or only old ones; else empty. */
  readonly error: string;
  readonly places: readonly RpcSeedPlace[];
}

/** Where an agent looks for members, and whom it finds there. */
export interface RpcSeedsReport {
  /** The setting `expect`; 0 if it is not set. */
  readonly expected: number;
  /** Live members, the agent's own included. */
  readonly alive: number;
  readonly seeds: readonly RpcSeed[];
}

/** The plug-ins of an agent. */
export interface RpcPluginsReport {
  /** The files and folders that it reads its settings from, in their order. */
  readonly configPaths: readonly string[];
  /** Its user and group, which must be able to read them; absent on Windows. */
  readonly uid?: number;
  readonly gid?: number;
  readonly plugins: readonly RpcPlugin[];
}

const INITIAL_BYTES = 4_096;
/** A larger buffer is released when it is empty. */
const KEPT_BYTES_MAX = 65_536;

/** Cuts a stream of bytes, which may be split in any way, into msgpack values. */
export class ValueCutter {
  #scanner: MsgpackScanner;
  #buffer = new Uint8Array(INITIAL_BYTES);
  #start = 0;
  #end = 0;

  constructor(limits: ScanLimits) {
    this.#scanner = new MsgpackScanner(limits);
  }

  /** How many bytes wait, of unfinished values or of whole ones. */
  get heldBytes(): number {
    return this.#end - this.#start;
  }

  setLimits(limits: ScanLimits): void {
    this.#scanner = new MsgpackScanner(limits);
    this.#scanner.restart(this.#start);
  }

  push(bytes: Uint8Array): void {
    if (this.#end + bytes.length > this.#buffer.length) {
      this.#reserve(bytes.length);
    }
    this.#buffer.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /**
   * A copy of the next value; `undefined` if it has not arrived completely.
   *
   * @throws {WireError} when the bytes are no msgpack or exceed the limits; the
   * rest of the stream is then unusable
   */
  next(): Uint8Array | undefined {
    const end = this.#scanner.scan(this.#buffer, this.#end);
    if (end === undefined) return undefined;
    const value = this.#buffer.slice(this.#start, end);
    this.#start = end;
    if (end === this.#end) {
      this.#start = this.#end = 0;
      if (this.#buffer.length > KEPT_BYTES_MAX) {
        this.#buffer = new Uint8Array(INITIAL_BYTES);
      }
    }
    this.#scanner.restart(this.#start);
    return value;
  }

  /** Moves the held bytes to the front, of a larger buffer if necessary. */
  #reserve(more: number): void {
    const held = this.#buffer.subarray(this.#start, this.#end);
    const needed = held.length + more;
    // Doubling the size means that a long value is rescanned only a few times.
    const fitsInPlace = needed <= this.#buffer.length / 2;
    const target = fitsInPlace ? this.#buffer : new Uint8Array(2 * needed);
    target.set(held);
    this.#buffer = target;
    this.#start = 0;
    this.#end = held.length;
    this.#scanner.restart(0);
  }
}
