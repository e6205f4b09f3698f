/**
 * Settings of the Serf engine. Those in `SERF_SETTINGS` can also be set by the users of an
 * agent. Source of names and numbers: serf `config.go`.
 */

import type { RotationRecord } from "./query/key_record.ts";
import { defaultsOf, type EngineSettingDefinition } from "../kit/setting.ts";
import {
  NAME_LENGTH_MAX,
  type RequiredSwimConfig,
  type SwimConfig,
  swimConfig,
} from "../swim/config.ts";
import { SERF_LIMITS, type SerfLimits } from "./limits.ts";
import { nodeNameProblem } from "./member/node_name.ts";
import type { RestoredSnapshot } from "./snapshot/file.ts";

/** The snapshot of a node. */
export interface SnapshotConfig {
  /** The contents of the file. */
  readonly restored: RestoredSnapshot;
  /**
   * Whether members that had left are tried too, if no other member answers.
   *
   * @default {false}
   */
  readonly rejoinAfterLeave?: boolean;
  /**
   * Smallest size at which the file is compacted, bytes. Lower keeps the file shorter, higher
   * rewrites it less often.
   *
   * @default {131_072}
   */
  readonly compactBytesMin?: number;
}

/** All settings of a Serf engine. `serfConfig` adds the defaults. */
export interface SerfConfig {
  /** The layer below: name, address, timing. */
  readonly swim: SwimConfig;
  /**
   * The Serf protocol to speak, 2 to 5. Version 2 sends only the role, not tags.
   *
   * @default {5}
   */
  readonly protocolVersion: number;
  /**
   * Our tags at the start; at most 512 bytes encoded.
   *
   * @default {new Map()}
   */
  readonly tags: ReadonlyMap<string, string>;
  /**
   * Longest wait for one of our intents or updates to be gossiped, ms. It is only
   * reached if the others do not respond. A leave waits up to twice as long.
   *
   * @default {5000}
   */
  readonly broadcastTimeoutMs: number;
  /**
   * Wait at the end of a leave, so that it spreads before we are gone, ms. If this
   * is too short, members that have missed the leave show us as failed for a while.
   *
   * @default {1000}
   */
  readonly leavePropagateDelayMs: number;
  /**
   * How long member events are collected at most, ms. If this or the quiescent
   * period is 0, each event is delivered immediately.
   *
   * @default {0}
   */
  readonly coalescePeriodMs: number;
  /**
   * Collecting ends earlier if no event arrives for this time, ms.
   *
   * @default {0}
   */
  readonly quiescentPeriodMs: number;
  /**
   * As `coalescePeriodMs`, for user events that allow it.
   *
   * @default {0}
   */
  readonly userCoalescePeriodMs: number;
  /**
   * As `quiescentPeriodMs`, for user events, ms.
   *
   * @default {0}
   */
  readonly userQuiescentPeriodMs: number;
  /**
   * How often members and intents are checked for expiry, ms; 0 for never.
   *
   * @default {15_000}
   */
  readonly reapIntervalMs: number;
  /**
   * How often we try to reach a failed member again, ms; 0 for never.
   *
   * @default {30_000}
   */
  readonly reconnectIntervalMs: number;
  /**
   * After this time, failed members are forgotten and no longer tried, ms.
   *
   * @default {86_400_000}
   */
  readonly reconnectTimeoutMs: number;
  /**
   * After this time, members that have left are forgotten, ms.
   *
   * @default {86_400_000}
   */
  readonly tombstoneTimeoutMs: number;
  /**
   * A failed member that comes back within this time has flapped, ms.
   *
   * @default {60_000}
   */
  readonly flapTimeoutMs: number;
  /**
   * How long an intent about an unknown member is buffered, ms: longer than gossip needs to reach
   * all members.
   *
   * @default {300_000}
   */
  readonly recentIntentTimeoutMs: number;
  /**
   * For how many Lamport times user events are remembered, at least 1. With more,
   * events may arrive later, and a joining node receives more past events, but
   * push/pulls get larger. Should be the same in the whole cluster.
   *
   * @default {512}
   */
  readonly eventBuffer: number;
  /**
   * For how many Lamport times queries are remembered, at least 1.
   *
   * @default {512}
   */
  readonly queryBuffer: number;
  /**
   * Largest name plus payload, and largest encoded event, bytes; at most 9216. An
   * event that does not fit into a packet is not gossiped, and spreads only by
   * push/pull.
   *
   * @default {512}
   */
  readonly userEventBytesMax: number;
  /**
   * Largest encoded query that we send, bytes. We accept queries of any size.
   *
   * @default {1024}
   */
  readonly queryBytesMax: number;
  /**
   * Largest encoded response that we send, and largest relayed one, bytes. Each is a datagram.
   *
   * @default {1024}
   */
  readonly queryResponseBytesMax: number;
  /**
   * Default duration of a query: this many gossip intervals, times ceil(log10(members + 1)). If it
   * is too short, answers arrive too late; if it is too long, the originator waits longer than
   * necessary for a member that does not answer.
   *
   * @default {16}
   */
  readonly queryTimeoutMult: number;
  /**
   * Whether the members vote if another node claims our name. The loser shuts down. If fewer than
   * half of the members answer, neither does. Without a vote both keep running, and each other
   * member keeps the node that it saw first.
   *
   * @default {true}
   */
  readonly enableNameConflictResolution: boolean;
  /**
   * Whether we compute network coordinates, which makes each ack 130 bytes longer.
   *
   * @default {true}
   */
  readonly enableCoordinates: boolean;
  /**
   * Whether the driver saves the keyring. If so, each change is a `saveKeyring` output, and is
   * confirmed to the originator after it was saved. If not, changes last as long as the engine. The
   * keyring itself is `swim.keyring`. A `SerfNode` never saves it, whatever this says.
   *
   * @default {false}
   */
  readonly savesKeyring: boolean;
  /** The last key rotation that this node knew of before its restart. */
  readonly keyRecord?: RotationRecord;
  /**
   * Whether names with unusual characters are refused: our own at the start, and those of other
   * members whenever they arrive (see `node_name.ts`). Other members may still accept them, and
   * their member lists then differ from this node's. A join into a cluster that has such a member
   * fails.
   *
   * @default {false}
   */
  readonly validateNodeNames: boolean;
  /**
   * The cluster name. Members whose `cluster` tag has a different value are refused; empty to
   * accept all.
   *
   * @default {""}
   */
  readonly clusterName: string;
  /**
   * What we announce as `Member.hasBalancer`.
   *
   * @internal
   */
  readonly hasBalancer?: boolean | undefined;
  /**
   * Whether we announce that no agent runs here, so that commands do not wait for its answers.
   *
   * @internal
   */
  readonly isEmbedded?: boolean;
  /**
   * Maximum number of broadcasts in each queue; beyond this, the most-sent one is dropped.
   *
   * @default {4096}
   */
  readonly queueDepthMax: number;
  /**
   * The snapshot of an earlier run. We continue its clocks, rejoin through its
   * members, and record changes as `persist` outputs. If absent, nothing is
   * recorded.
   */
  readonly snapshot?: SnapshotConfig;
  /**
   * Whether a node without a snapshot delivers the user events from before its arrival when other
   * members join it. A join of our own has the option `ignoreOld` instead.
   *
   * @default {false}
   */
  readonly replaysPast?: boolean;
  /**
   * Limits on the work that peers can cause.
   *
   * @default {SERF_LIMITS}
   */
  readonly limits: SerfLimits;
}

/** Oldest and newest Serf protocol that we speak. */
export const SERF_PROTOCOL_MIN = 2;
export const SERF_PROTOCOL_MAX = 5;
/** Highest allowed `userEventBytesMax`. */
const USER_EVENT_BYTES_LIMIT = 9_216;
const DAY_MS = 24 * 3_600_000;

/** The settings that agent users can configure, keyed by their names in `SerfConfig`. */
export const SERF_SETTINGS = {
  protocolVersion: {
    kind: "integer",
    default: SERF_PROTOCOL_MAX,
    key: "protocol",
    foreignKeys: ["protocol_version"],
    flag: "protocol",
    takes: "a whole number from 2 to 5",
    effect: "Version of the Serf protocol to speak, 2 to 5",
    appliedBy: "restart",
  },
  broadcastTimeoutMs: {
    kind: "duration",
    default: 5_000,
    key: "broadcast_timeout",
    flag: "broadcast-timeout",
    effect:
      "Longest wait for a leave or a change of tags to be gossiped; at least 1s",
    appliedBy: "reload",
  },
  reconnectIntervalMs: {
    kind: "duration",
    default: 30_000,
    min: 0,
    key: "reconnect_interval",
    effect: "Time between attempts to reach failed members again",
    appliedBy: "reload",
  },
  reconnectTimeoutMs: {
    kind: "duration",
    default: DAY_MS,
    min: 0,
    key: "reconnect_timeout",
    effect: "Time after which failed members are forgotten",
    appliedBy: "reload",
  },
  tombstoneTimeoutMs: {
    kind: "duration",
    default: DAY_MS,
    min: 0,
    key: "tombstone_timeout",
    effect: "Time after which members that have left are forgotten",
    appliedBy: "reload",
  },
  queryBytesMax: {
    kind: "integer",
    default: 1_024,
    min: 0,
    key: "query_size_limit",
    takes: "a number of bytes, such as 1024",
    effect: "Maximum size of an encoded query that this member sends, in bytes",
    appliedBy: "reload",
  },
  queryResponseBytesMax: {
    kind: "integer",
    default: 1_024,
    min: 0,
    key: "query_response_size_limit",
    takes: "a number of bytes, such as 1024",
    effect:
      "Maximum size of an encoded response that this member sends, in bytes",
    appliedBy: "reload",
  },
  userEventBytesMax: {
    kind: "integer",
    default: 512,
    min: 0,
    key: "user_event_size_limit",
    takes: "a number of bytes, at most 9216",
    effect: "Maximum size of an encoded user event, in bytes",
    appliedBy: "reload",
  },
  validateNodeNames: {
    kind: "boolean",
    default: false,
    key: "validate_node_names",
    effect:
      "Refuses names that are longer than 128 bytes or have characters other than letters, digits, `-` and `.`",
    limitsAccess: true,
    appliedBy: "reload",
  },
  clusterName: {
    kind: "text",
    default: "",
    key: "cluster_name",
    takes: 'a string, such as "production"',
    effect:
      "Sets the `cluster` tag, and refuses members, events and queries of clusters with another name, so that [two clusters stay apart](network.md#addresses-that-are-reused)",
    limitsAccess: true,
    appliedBy: "restart",
  },
} satisfies Partial<Record<keyof SerfConfig, EngineSettingDefinition>>;

const DEFAULTS = defaultsOf(SERF_SETTINGS);

/** The settings that `SerfEngine.reconfigure` can change while the engine runs. */
export type LiveSettings =
  & Pick<
    SerfConfig,
    | "broadcastTimeoutMs"
    | "enableNameConflictResolution"
    | "queryBytesMax"
    | "queryResponseBytesMax"
    | "reconnectIntervalMs"
    | "reconnectTimeoutMs"
    | "tombstoneTimeoutMs"
    | "userEventBytesMax"
    | "validateNodeNames"
  >
  & Pick<SwimConfig, "crashEvidence">
  & Partial<Pick<SwimConfig, "silenceEvidence">>;

/** Settings of the SWIM layer; at least a name and an address. */
export type GivenSwim = RequiredSwimConfig & Partial<SwimConfig>;

/**
 * Completes the settings with the defaults of HashiCorp's library.
 *
 * @throws {RangeError} when a setting is out of range
 */
export function serfConfig(
  given: Partial<Omit<SerfConfig, "swim">> & { readonly swim: GivenSwim },
): SerfConfig {
  const config = {
    ...DEFAULTS,
    tags: new Map(),
    leavePropagateDelayMs: 1_000,
    coalescePeriodMs: 0,
    quiescentPeriodMs: 0,
    userCoalescePeriodMs: 0,
    userQuiescentPeriodMs: 0,
    reapIntervalMs: 15_000,
    flapTimeoutMs: 60_000,
    recentIntentTimeoutMs: 5 * 60_000,
    queryTimeoutMult: 16,
    enableNameConflictResolution: true,
    enableCoordinates: true,
    savesKeyring: false,
    queueDepthMax: 4_096,
    eventBuffer: 512,
    queryBuffer: 512,
    limits: SERF_LIMITS,
    ...given,
  };
  const { protocolVersion: current, eventBuffer, queryBuffer } = config;
  const [min, max] = [SERF_PROTOCOL_MIN, SERF_PROTOCOL_MAX];
  if (current < min || current > max) {
    const side = current < min ? "low" : "high";
    throw new RangeError(
      `Protocol version '${current}' too ${side}. Must be in range: [${min}, ${max}]`,
    );
  }
  if (config.userEventBytesMax > USER_EVENT_BYTES_LIMIT) {
    throw new RangeError(
      `user event size limit exceeds limit of ${USER_EVENT_BYTES_LIMIT} bytes`,
    );
  }
  if (!(eventBuffer >= 1 && queryBuffer >= 1)) {
    throw new RangeError(
      `Event and query buffers need at least one slot, have ${eventBuffer} and ${queryBuffer}`,
    );
  }
  const { name } = given.swim;
  if (name === "" || name.length > NAME_LENGTH_MAX) {
    throw new RangeError(
      `Node name is ${name.length} characters. Valid length is between 1 and ${NAME_LENGTH_MAX} characters`,
    );
  }
  const problem = config.validateNodeNames ? nodeNameProblem(name) : undefined;
  if (problem !== undefined) throw new RangeError(problem);
  const delegateVersion = { min, max, current };
  return { ...config, swim: swimConfig({ ...given.swim, delegateVersion }) };
}
