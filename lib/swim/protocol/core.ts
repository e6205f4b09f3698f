/**
 * The state that the mechanisms of the SWIM engine share (settings, the member table, the broadcast
 * queues and the timers), and the functions with which they send packets.
 */

import { FactKind } from "../../facts/kinds.ts";
import { FactRing } from "../../facts/fact_ring.ts";
import { mappedIp } from "../../kit/address.ts";
import { TaskRunner } from "../../kit/incremental_tasks.ts";
import { EngineCore, type Moment } from "../../kit/engine_core.ts";
import { type Counter, Metrics } from "../../kit/metrics.ts";
import type { Random } from "../../kit/random.ts";
import {
  COMPOUND_PART_BYTES,
  COMPOUND_PARTS_MAX,
  encodeCompound,
} from "../../wire/compound.ts";
import {
  type Dead,
  encodeMessage,
  type Message,
  type NodeDescriptor,
  type Ping,
} from "../../wire/messages.ts";
import type { CodecConfig } from "../../wire/codec_config.ts";
import { type LayerOptions, PacketCodec } from "../../wire/packet.ts";
import { isKeyMismatch, type WireError } from "../../wire/wire_error.ts";
import { Acks } from "./acks.ts";
import { Awareness } from "./awareness.ts";
import {
  Backlog,
  BroadcastQueue,
  type Origin,
  sizeInPacket,
  type TakeOptions,
} from "./broadcast_queue.ts";
import { type SwimConfig, vsnOf } from "../config.ts";
import type { SwimHost } from "../host.ts";
import { type Hooks, PLAIN_SWIM } from "./hooks.ts";
import {
  type Descriptor,
  nextIncarnation,
  type SwimMember,
  type SwimRecord,
} from "./member.ts";
import { Membership, type SharedMembers } from "./membership.ts";
import { SWIM_METRICS, type SwimMetrics } from "../metrics.ts";
import { OtherKeys } from "../transport/other_keys.ts";
import type { SwimOutput } from "../output.ts";
import { ReplyLimiter } from "../transport/replies.ts";

/** A node that receives no message for this many probe intervals is considered isolated. */
const QUIET_PROBES = 3;

/**
 * The dependencies of an engine, mainly its randomness. Apart from them, an engine is a pure
 * function of its inputs.
 */
export interface EngineDependencies {
  /** Makes every random choice. */
  readonly random: Random;
  /** Returns 12 bytes for one encryption; they must never repeat under one key. */
  nextNonce(): Uint8Array;
  /**
   * Extensions that are disabled, so that the simulator can measure the benefit of each.
   *
   * @internal
   */
  readonly without?: ReadonlySet<string>;
  /**
   * See `SharedMembers`.
   *
   * @internal
   */
  readonly internNode?: NonNullable<SharedMembers["internNode"]>;
  /**
   * See `SharedMembers`.
   *
   * @internal
   */
  readonly internMemberEntry?: NonNullable<SharedMembers["internMemberEntry"]>;
  /**
   * See `SharedMembers`.
   *
   * @internal
   */
  readonly preformedMembers?: NonNullable<SharedMembers["preformedMembers"]>;
}

/**
 * Transmissions of a claim beyond memberlist's limit. The first two go to the same two members each
 * time, which may be dead when half of the cluster has just died, so these two do not count.
 */
const EXTRA_TRANSMITS = 2;
/** First protocol version with packet checksums. */
const CRC_VERSION = 5;

export class SwimCore extends EngineCore<SwimOutput, SwimMetrics> {
  readonly config: SwimConfig;
  readonly host: SwimHost;
  readonly random: Random;
  readonly codecConfig: CodecConfig;
  readonly codec: PacketCodec;
  /** Peers that do not use our primary key. */
  readonly otherKeys: OtherKeys;
  readonly members: Membership;
  readonly broadcasts: BroadcastQueue;
  /** The announcement of our leave; sent before `broadcasts`. */
  readonly departures: BroadcastQueue;
  readonly awareness: Awareness;
  readonly replies: ReplyLimiter;
  readonly acks = new Acks();
  readonly tasks = new TaskRunner(this.deadlines, this.moment);
  /** Recent observations, for `serf why`; `undefined` if `factsMax` is 0. */
  readonly facts: FactRing | undefined;
  /** Whether our alive messages have an IPv4 address in 16 bytes; see `address_form.ts`. */
  mapsIpv4: boolean;
  /** Until this time, claims about us are expected, because they concern our previous process. */
  restartEndMs = Number.NEGATIVE_INFINITY;
  /**
   * When a message from a member last arrived, ms. Streams count, because members stay alive without
   * UDP. It is `Infinity` if a member has crashed since, which shows that our network works.
   */
  silentSinceMs = Number.NEGATIVE_INFINITY;

  /** Set once, by the engine that attaches extensions. */
  hooks: Hooks = PLAIN_SWIM;

  readonly #backlog = new Backlog();
  readonly #packetsSent: Counter;
  readonly #udpSent: Counter;
  #incarnation = 0;
  #isLeaving = false;

  constructor(
    config: SwimConfig,
    host: SwimHost,
    dependencies: EngineDependencies,
    moment: Moment,
    metrics = new Metrics(),
  ) {
    const ours = metrics.of(SWIM_METRICS);
    super("memberlist", config.logLevel, ours, moment);
    this.config = config;
    this.mapsIpv4 = config.mapsIpv4;
    this.host = host;
    this.random = dependencies.random;
    this.#packetsSent = ours.packetsSent;
    this.#udpSent = ours.udpSent;
    const nextNonce = () => dependencies.nextNonce();
    const { clusterMark } = host;
    this.codecConfig = {
      keyring: undefined,
      ...config,
      nextNonce,
      clusterMark,
    };
    this.codec = new PacketCodec(this.codecConfig);
    this.otherKeys = new OtherKeys(this.codecConfig);
    this.members = new Membership(dependencies.random, config.name, {
      onLiveChange: (before, after) => this.hooks.onLiveChange(before, after),
      onForgotten: (member) => this.hooks.onForgotten(member),
    }, dependencies);
    this.awareness = new Awareness(
      config.profile.awarenessMaxMultiplier,
      this.metrics.healthScore,
    );
    const queueOptions = {
      retransmitMult: config.profile.retransmitMult,
      extraTransmits: EXTRA_TRANSMITS,
      // There is one claim per member, so the table limits the queue.
      depthMax: config.membersMax,
      messageBytesMax: this.broadcastBytesMax,
      ownName: config.name,
      backlog: this.#backlog,
    };
    this.broadcasts = new BroadcastQueue(queueOptions);
    this.departures = new BroadcastQueue(queueOptions);
    this.replies = new ReplyLimiter(this);
    const { factsMax } = config;
    this.facts = factsMax > 0 ? new FactRing(factsMax) : undefined;
  }

  /** Our own record in the member table; `undefined` before the engine has started. */
  get self(): SwimRecord | undefined {
    return this.members.self;
  }

  /** Our own incarnation; the first announcement has 1. */
  get incarnation(): number {
    return this.#incarnation;
  }

  /** Moves to the incarnation that follows `after`, which is our own or a newer one. */
  raiseIncarnation(after = this.#incarnation): void {
    this.#incarnation = nextIncarnation(after);
  }

  /** Whether we have announced a leave. We then no longer refute that we are dead. */
  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  beginLeave(): void {
    this.#isLeaving = true;
  }

  /** Ends a leave that only served to change our address. */
  endLeave(): void {
    this.#isLeaving = false;
  }

  /** Whether no member has been heard for so long that this node may be cut off. */
  isSilentAt(nowMs: number): boolean {
    const quietMs = QUIET_PROBES * this.config.profile.probeIntervalMs;
    return nowMs - this.silentSinceMs > quietMs;
  }

  isSelf(name: string): boolean {
    return name === this.config.name;
  }

  /** Whether both we and the sender of a mark have a cluster name, and the names differ. */
  isOtherCluster(mark: number | undefined): boolean {
    const { clusterMark: ours } = this.host;
    return mark !== undefined && ours !== undefined && mark !== ours;
  }

  /** Our own description, with the current meta from the layer above. */
  describeSelf(): Descriptor {
    const { name, advertiseAddr, advertisePort: port } = this.config;
    const addr = this.mapsIpv4 ? mappedIp(advertiseAddr) : advertiseAddr;
    const meta = this.host.nodeMeta();
    return this.describe({ name, addr, port, meta, vsn: vsnOf(this.config) });
  }

  /** Copies a description whose bytes may be views into a packet. */
  describe(node: NodeDescriptor): Descriptor {
    return this.members.describe(node, this.portOf(node.port));
  }

  /** Returns the port of a peer. Very old peers send no port, and are assumed to use ours. */
  portOf(port: number): number {
    const isUnknown = port === 0 || this.config.protocolVersion < 2;
    return isUnknown ? this.config.bindPort : port;
  }

  /** Makes a suspect or dead message about a member, with this node as the accuser. */
  claim<Kind extends "suspect" | "dead">(
    kind: Kind,
    { name, incarnation }: Pick<SwimMember, "name" | "incarnation">,
  ): Omit<Dead, "kind"> & { readonly kind: Kind } {
    return { kind, incarnation, node: name, from: this.config.name };
  }

  /** Makes a ping; the ack comes to our announced address. */
  pingTo(node: string, seqNo: number): Ping {
    return { kind: "ping", seqNo, node, ...this.source() };
  }

  /** Our announced address, as the fields of a ping. */
  source(): Pick<Ping, "sourceAddr" | "sourcePort" | "sourceNode"> {
    const { advertiseAddr, advertisePort, name } = this.config;
    return {
      sourceAddr: advertiseAddr,
      sourcePort: advertisePort,
      sourceNode: name,
    };
  }

  // --- Sending packets ------------------------------------------------------

  /** Sends a message with as many queued broadcasts as fit. */
  sendWithBroadcasts(to: string, message: Message): void {
    const bytes = encodeMessage(message);
    const broadcasts = this.takeBroadcasts({
      which: this.hooks.sendsFreshBroadcasts ? "sent" : "any",
      roomBytes: this.codec.piggybackRoomBytes(
        bytes.length,
        this.config.packetBytesMax,
      ),
      copies: 1,
      members: this.members.size,
    });
    this.sendParts(to, [bytes, ...broadcasts]);
  }

  /**
   * Sends a ping in a packet; `Streams.ping` sends pings over streams. A suspect gets a suspect
   * message in the same packet, so that it can refute at once. Source: Lifeguard (arXiv
   * 1707.00788), section IV-C, the buddy system.
   */
  sendPing(target: SwimRecord, ping: Ping): void {
    if (target.state !== "suspect") {
      this.sendWithBroadcasts(target.address, ping);
      return;
    }
    const parts = [ping, this.claim("suspect", target)].map(encodeMessage);
    this.sendParts(target.address, parts, { crc: this.wantsCrc(target) });
  }

  /** Sends a message without piggybacked broadcasts. */
  sendAlone(to: string, message: Message): void {
    this.sendParts(to, [encodeMessage(message)]);
  }

  /** Sends messages in as few packets as the format allows. */
  sendParts(
    to: string,
    parts: readonly Uint8Array[],
    options?: LayerOptions,
  ): void {
    for (const bytes of this.pack(parts, options)) this.sendPacket(to, bytes);
  }

  /**
   * Encodes messages as finished packets, with compression, checksum, encryption and label. The
   * result does not depend on the receiver, so it can be sent to several members.
   */
  pack(parts: readonly Uint8Array[], options?: LayerOptions): Uint8Array[] {
    const packets: Uint8Array[] = [];
    for (let start = 0; start < parts.length; start += COMPOUND_PARTS_MAX) {
      const some = parts.slice(start, start + COMPOUND_PARTS_MAX);
      const bytes = some.length === 1 ? some[0] : encodeCompound(some);
      packets.push(this.codec.seal(bytes as Uint8Array, options));
    }
    return packets;
  }

  /**
   * Sends a finished packet. A peer that still uses another key also gets a copy in that key.
   *
   * @param bytes a result of `pack` from the current input, so that it has the current primary key
   */
  sendPacket(to: string, bytes: Uint8Array): void {
    const key = this.otherKeys.keyOf(to);
    const other = key && this.codec.resealed(bytes, key);
    if (other !== undefined) this.#emitPacket(to, other);
    this.#emitPacket(to, bytes);
  }

  #emitPacket(to: string, bytes: Uint8Array): void {
    this.#packetsSent.add();
    this.#udpSent.add(bytes.length);
    this.emit({ kind: "packet", to, bytes });
  }

  /**
   * Records a fact if a peer's input cannot be read because its key or label differs from ours.
   *
   * @param name the name of the peer, if we know it because we dialed
   */
  noteUnreadable(error: WireError, from: string, name = ""): void {
    const { facts, nowMs } = this;
    if (facts === undefined) return;
    const isLabel = error.code === "badLabel";
    if (!isLabel && !isKeyMismatch(error)) return;
    const kind = isLabel ? FactKind.labelDiffers : FactKind.keyDiffers;
    facts.addForgeable(kind, nowMs, name, from);
  }

  /** Whether a member understands packets with a checksum. */
  wantsCrc(member: SwimMember): boolean {
    return (member.node.vsn[1] ?? 0) >= CRC_VERSION;
  }

  get hasBroadcasts(): boolean {
    return this.#backlog.size > 0 || this.host.hasBroadcasts();
  }

  /** Whether a claim of this origin waits for its first transmission. */
  hasFreshClaim(origin: Origin): boolean {
    return this.#backlog[origin] > 0;
  }

  /**
   * Takes broadcasts for one packet, in this order: urgent messages of the layer above, our own
   * departure, our other broadcasts, and the other broadcasts of the layer above. Space is reserved
   * for the departure first. It still comes after the urgent messages, because these may include
   * the leave intent that explains it.
   */
  takeBroadcasts(options: TakeOptions): Uint8Array[] {
    const { host } = this;
    let { roomBytes } = options;
    const fill = (
      take: (options: TakeOptions) => Uint8Array[],
    ): Uint8Array[] => {
      const taken = take({ ...options, roomBytes });
      roomBytes -= sizeInPacket(taken);
      return taken;
    };
    const departure = fill((remaining) => this.departures.take(remaining));
    const hostHasBroadcasts = host.hasBroadcasts();
    const urgent = hostHasBroadcasts
      ? fill((remaining) => host.takeUrgent(remaining))
      : [];
    const own = fill((remaining) => this.broadcasts.take(remaining));
    const fromHost = hostHasBroadcasts && roomBytes > COMPOUND_PART_BYTES
      ? fill((remaining) => host.takeBroadcasts(remaining))
      : [];
    return [...urgent, ...departure, ...own, ...fromHost];
  }

  /** Longest message that can be gossiped at all. */
  get broadcastBytesMax(): number {
    return this.gossipRoomBytes - COMPOUND_PART_BYTES;
  }

  /** Space for messages in a packet that carries only broadcasts, bytes. */
  get gossipRoomBytes(): number {
    return this.codec.gossipRoomBytes(this.config.packetBytesMax);
  }
}
