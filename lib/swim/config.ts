/**
 * Settings of the SWIM engine and its three timing profiles.
 *
 * Source of names and numbers: memberlist `config.go`.
 */

import type { LogLevel } from "../kit/log.ts";
import { defaultsOf, type EngineSettingDefinition } from "../kit/setting.ts";
import type { Keyring } from "../wire/keyring.ts";
import { SWIM_LIMITS, type SwimLimits } from "./limits.ts";

/** Timing that depends on the network between the members. */
export interface SwimProfile {
  /**
   * Time between probes, ms; each probe checks one member. A lower value finds failures
   * sooner. The cost is one ping and one ack per interval and node, regardless of the
   * cluster's size. Must exceed `probeTimeoutMs`, so that indirect pings have time to
   * answer.
   */
  readonly probeIntervalMs: number;
  /**
   * How long to wait for the ack of a direct ping before asking others, ms. It should be about the
   * 99th percentile of round trip times.
   */
  readonly probeTimeoutMs: number;
  /** How many members are asked for an indirect ping. More of them avoid more false suspicions. */
  readonly indirectChecks: number;
  /** Time between gossip rounds, ms. A lower value repairs losses faster and sends more packets. */
  readonly gossipIntervalMs: number;
  /** Number of members that each gossip round sends to. */
  readonly gossipNodes: number;
  /** How long we still gossip to dead members, ms, so that they can refute their death. */
  readonly gossipToTheDeadMs: number;
  /** Time between push/pulls with a random member, ms; longer in clusters of more than 32 nodes. */
  readonly pushPullIntervalMs: number;
  /** Time limit for a request and its answer over a stream, such as a push/pull, ms. */
  readonly streamTimeoutMs: number;
  /** A broadcast is sent `retransmitMult * ceil(log10(nodes + 1))` times. */
  readonly retransmitMult: number;
  /** The shortest suspicion takes `suspicionMult * log10(nodes)` probe intervals. */
  readonly suspicionMult: number;
  /** The longest suspicion as a multiple of the shortest (Lifeguard). */
  readonly suspicionMaxTimeoutMult: number;
  /** The health score, which stretches our own probe interval, stays below this (Lifeguard). */
  readonly awarenessMaxMultiplier: number;
}

/** A profile in `PROFILES`. */
export type ProfileName = "lan" | "wan" | "local";

const LAN: SwimProfile = {
  probeIntervalMs: 1_000,
  probeTimeoutMs: 500,
  indirectChecks: 3,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  gossipToTheDeadMs: 30_000,
  pushPullIntervalMs: 30_000,
  streamTimeoutMs: 10_000,
  retransmitMult: 4,
  suspicionMult: 4,
  suspicionMaxTimeoutMult: 6,
  awarenessMaxMultiplier: 8,
};

const WAN: SwimProfile = {
  ...LAN,
  probeIntervalMs: 5_000,
  probeTimeoutMs: 3_000,
  gossipIntervalMs: 500,
  gossipNodes: 4,
  gossipToTheDeadMs: 60_000,
  pushPullIntervalMs: 60_000,
  streamTimeoutMs: 30_000,
  suspicionMult: 6,
};

const LOCAL: SwimProfile = {
  ...LAN,
  probeTimeoutMs: 200,
  indirectChecks: 1,
  gossipIntervalMs: 100,
  gossipToTheDeadMs: 15_000,
  pushPullIntervalMs: 15_000,
  streamTimeoutMs: 1_000,
  retransmitMult: 2,
  suspicionMult: 3,
};

/**
 * Timing for one data centre (the default), for links between data centres, and for one machine.
 */
export const PROFILES: Readonly<Record<ProfileName, SwimProfile>> = {
  lan: LAN,
  wan: WAN,
  local: LOCAL,
};

/** Settings of a SWIM engine; `swimConfig` adds the defaults. */
export interface SwimConfig {
  /** Our name, unique in the cluster. */
  readonly name: string;
  /** The address that we announce: 4 bytes for IPv4, 16 for IPv6. */
  readonly advertiseAddr: Uint8Array;
  /**
   * Whether we begin by announcing an IPv4 address in 16 bytes; see `address_form.ts`.
   *
   * @default {false}
   */
  readonly mapsIpv4: boolean;
  readonly advertisePort: number;
  /**
   * Used if a very old member does not announce its port.
   *
   * @default {advertisePort}
   */
  readonly bindPort: number;
  /**
   * The timing of probes and gossip.
   *
   * @default {PROFILES.lan}
   */
  readonly profile: SwimProfile;
  /**
   * The protocol version we speak, 1 to 5; only 1 changes what we send.
   *
   * @default {2}
   */
  readonly protocolVersion: number;
  /**
   * Protocol versions of the layer above, which we announce; it speaks `current`. `serfConfig`
   * always sets them.
   */
  readonly delegateVersion: {
    readonly min: number;
    readonly max: number;
    readonly current: number;
  };
  /** Encryption keys; without any, nothing is encrypted. */
  readonly keyring?: Keyring;
  /**
   * Refuse plaintext if keys are installed. Turn this off only while you introduce encryption.
   *
   * @default {true}
   */
  readonly verifyIncoming: boolean;
  /**
   * Encrypt what we send if keys are installed.
   *
   * @default {true}
   */
  readonly verifyOutgoing: boolean;
  /**
   * Whether we compress what we send. We accept both forms in any case.
   *
   * @default {true}
   */
  readonly compression: boolean;
  /**
   * Separates clusters on one network; at most 255 bytes of UTF-8, empty for none.
   *
   * @default {""}
   */
  readonly label: string;
  /**
   * Packets are filled up to this size before compression and encryption, bytes.
   *
   * @default {1400}
   */
  readonly packetBytesMax: number;
  /**
   * How long a member must be dead before its name is free for another address, ms. A member
   * that was wrongly declared dead refutes sooner. With 0, the name is free once the dead member
   * is forgotten.
   *
   * @default {1000}
   */
  readonly deadNodeReclaimMs: number;
  /**
   * Whether to ping over a stream as well if a direct ping fails.
   *
   * @default {true}
   */
  readonly streamPings: boolean;
  /**
   * Whether a member whose machine closes its connections and refuses new ones is declared failed
   * within a second, once others confirm it. For this, neighbours keep watch connections open, and
   * an ack is overdue as soon as it takes clearly longer than usual. If this is off, the timing is
   * memberlist's. Needs `streamPings`.
   *
   * @default {true}
   */
  readonly crashEvidence: boolean;
  /**
   * Whether a suspect whose machine answers none of our pings and dials counts as unreachable, so
   * that views give it no traffic. It is not declared failed any sooner. Needs `crashEvidence`.
   *
   * @default {true}
   */
  readonly silenceEvidence: boolean;
  /**
   * Lowest level of log lines that are emitted.
   *
   * @default {"DEBUG"}
   */
  readonly logLevel: LogLevel;
  /**
   * Maximum number of members in the table, ourselves included. New names beyond it are refused and
   * counted, so a hostile peer cannot make the table grow forever.
   *
   * @default {65_536}
   */
  readonly membersMax: number;
  /**
   * Maximum number of inbound streams that have not sent a byte yet.
   *
   * @default {512}
   */
  readonly silentStreamsMax?: number;
  /**
   * Maximum number of inbound streams with an incomplete message.
   *
   * @default {128}
   */
  readonly inboundStreamsMax?: number;
  /**
   * Limits on what peers can make us send.
   *
   * @default {SWIM_LIMITS}
   */
  readonly limits: SwimLimits;
  /**
   * How many facts to keep for `serf why`, see `facts/fact_ring.ts`; 0 for none.
   *
   * @default {2048}
   */
  readonly factsMax: number;
}

/** The fields of `SwimConfig` that users of an agent can set. */
export const SWIM_SETTINGS = {
  crashEvidence: {
    kind: "boolean",
    default: true,
    key: "crash_evidence",
    effect:
      "Declares a member failed without the usual wait if its machine refuses connections and other members confirm that",
    appliedBy: "reload",
  },
  silenceEvidence: {
    kind: "boolean",
    default: true,
    key: "silence_evidence",
    effect:
      "Stops traffic to a suspected member after about two seconds if its machine responds to neither pings nor connection attempts. Needs `crash_evidence`",
    appliedBy: "reload",
  },
  label: {
    kind: "text",
    default: "",
    key: "label",
    takes: "a string of at most 255 bytes",
    effect:
      "Label on all gossip. Only members with the same label can communicate; HashiCorp's agents have none",
    limitsAccess: true,
    appliedBy: "restart",
  },
  verifyIncoming: {
    kind: "boolean",
    default: true,
    key: "encrypt_verify_incoming",
    effect:
      "Refuses plaintext if there is a key. Set it to false only while a running cluster turns on encryption",
    appliedBy: "reload",
  },
  verifyOutgoing: {
    kind: "boolean",
    default: true,
    key: "encrypt_verify_outgoing",
    effect:
      "Encrypts outgoing gossip if there is a key. Set it to false only while a running cluster turns on encryption",
    appliedBy: "reload",
  },
} satisfies Partial<Record<keyof SwimConfig, EngineSettingDefinition>>;

const DEFAULTS = defaultsOf(SWIM_SETTINGS);

/** The settings without a default. */
export type RequiredSwimConfig = Pick<
  SwimConfig,
  "name" | "advertiseAddr" | "advertisePort"
>;

/**
 * Adds defaults, which are mostly those of memberlist's LAN profile.
 *
 * @throws {RangeError} if the protocol version, the label or the address is out of
 * range
 */
export function swimConfig(
  given: RequiredSwimConfig & Partial<SwimConfig>,
): SwimConfig {
  const config: SwimConfig = {
    ...DEFAULTS,
    mapsIpv4: false,
    bindPort: given.advertisePort,
    profile: LAN,
    protocolVersion: 2,
    delegateVersion: { min: 0, max: 0, current: 0 },
    compression: true,
    packetBytesMax: 1_400,
    deadNodeReclaimMs: 1_000,
    streamPings: true,
    logLevel: "DEBUG",
    membersMax: 65_536,
    limits: SWIM_LIMITS,
    factsMax: 2_048,
    ...given,
  };
  const version = config.protocolVersion;
  if (version < PROTOCOL_MIN || version > PROTOCOL_MAX) {
    const side = version < PROTOCOL_MIN ? "low" : "high";
    throw new RangeError(
      `protocol version '${version}' too ${side}. Must be in range: [${PROTOCOL_MIN}, ${PROTOCOL_MAX}]`,
    );
  }
  if (new TextEncoder().encode(config.label).length > 255) {
    throw new RangeError(
      `could not use "${config.label}" as a label: too long`,
    );
  }
  if (config.advertiseAddr.length !== 4 && config.advertiseAddr.length !== 16) {
    throw new RangeError(
      `Advertise address must have 4 or 16 bytes, has ${config.advertiseAddr.length}`,
    );
  }
  return config;
}

/** Whether a node sends fresh broadcasts at once, ahead of the gossip rounds; see `eager_push.ts`. */
export function pushesEagerly({ profile, limits }: SwimConfig): boolean {
  const { gossipIntervalMs, gossipNodes } = profile;
  return gossipIntervalMs > 0 && gossipNodes >= 1 &&
    limits.news.burst >= gossipNodes;
}

/** Returns our protocol versions in the six bytes of `NodeDescriptor.vsn`. */
export function vsnOf(config: SwimConfig): Uint8Array {
  const { min, max, current } = config.delegateVersion;
  const own = [PROTOCOL_MIN, PROTOCOL_MAX, config.protocolVersion];
  return Uint8Array.of(...own, min, max, current);
}

/** Oldest memberlist protocol that we speak. */
export const PROTOCOL_MIN = 1;
/** Newest memberlist protocol that we speak. */
export const PROTOCOL_MAX = 5;
/**
 * Longest name of a member, UTF-16 units. It must fit into a packet next to the tags, and an
 * unknown peer could otherwise fill our tables with long names.
 */
export const NAME_LENGTH_MAX = 512;
/** Largest meta that a node may announce, bytes. */
export const META_BYTES_MAX = 512;
