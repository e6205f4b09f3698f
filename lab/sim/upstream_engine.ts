/**
 * A model of HashiCorp's agents, for simulated clusters with both kinds.
 *
 * It is our engine, but it sends intents, events and queries only by memberlist's rules: every 200
 * ms to three random members, a limited number of times. It has no eager push, hash ring or ring
 * forwarding. It handles the messages of a packet in reverse order, delivers user events in arrival
 * order, and does not link its own events to each other. Membership, probes and push/pull are
 * unchanged. It supports only unencrypted clusters.
 *
 * Source: memberlist `state.go` (gossip) and `net.go` (getNextMessage).
 */

import { SerfEngine } from "../../lib/serf/engine.ts";
import type { Output } from "../../lib/serf/output.ts";
import type { SerfConfig } from "../../lib/serf/config.ts";
import type { EngineFactory } from "../../lib/sim/sim_engine.ts";
import { BroadcastQueue } from "../../lib/swim/protocol/broadcast_queue.ts";
import type { EngineDependencies } from "../../lib/swim/protocol/core.ts";
import { SWIM_LIMITS } from "../../lib/swim/limits.ts";
import {
  addClusterMark,
  clusterMarkOf,
  MARK_OVERHEAD_BYTES,
} from "../../lib/wire/cluster_mark.ts";
import {
  COMPOUND_HEADER_BYTES,
  encodeCompound,
} from "../../lib/wire/compound.ts";
import { MessageType } from "../../lib/wire/messages.ts";
import { PacketCodec } from "../../lib/wire/packet.ts";
import {
  decodeSerfMessage,
  encodeSerfMessage,
  SerfMessageType,
  type UserEventMessage,
} from "../../lib/wire/serf_messages.ts";

type Packet = Extract<Output, { kind: "packet" }>;

/** Whether members pass a message on to each other. */
function isGossip(part: Uint8Array): boolean {
  return part[0] === MessageType.user &&
    (part[1] as number) <= SerfMessageType.query;
}

/** The user event in a part of a packet. */
function userEventIn(part: Uint8Array): UserEventMessage | undefined {
  if (part[0] !== MessageType.user) return undefined;
  if (part[1] !== SerfMessageType.userEvent) return undefined;
  return decodeSerfMessage(part.subarray(1)) as UserEventMessage;
}

/** The timing of memberlist: nothing ahead of the rounds, and only probes find crashes. */
export function upstreamConfig(config: SerfConfig): SerfConfig {
  const limits = { ...SWIM_LIMITS, news: { perSecond: 0, burst: 0 } };
  return { ...config, swim: { ...config.swim, limits, crashEvidence: false } };
}

/** Whether a node of a mixed cluster follows upstream's rules: every second one does. */
export function isUpstream({ name }: { readonly name: string }): boolean {
  return Number(name.slice(1)) % 2 === 1;
}

/**
 * Makes the engines of a mixed cluster.
 *
 * @param makeOurs those of ours, the real ones by default
 */
export function mixedEngines(
  makeOurs: EngineFactory = (config, dependencies) =>
    new SerfEngine(config, dependencies),
): EngineFactory {
  return (config, dependencies) =>
    isUpstream(config.swim)
      ? new UpstreamEngine(upstreamConfig(config), dependencies)
      : makeOurs(config, dependencies);
}

export class UpstreamEngine extends SerfEngine {
  readonly #config: SerfConfig;
  readonly #random: EngineDependencies["random"];
  readonly #codec: PacketCodec;
  readonly #queue: BroadcastQueue;
  /** Every message that was ever queued, as text. */
  readonly #known = new Set<string>();
  readonly #packets: Packet[] = [];
  readonly #events: Output[] = [];
  /** Time and name of the user events that were delivered. */
  readonly #delivered = new Set<string>();
  #roundMs: number;

  constructor(config: SerfConfig, dependencies: EngineDependencies) {
    super(config, dependencies);
    const { swim } = config;
    this.#config = config;
    this.#random = dependencies.random;
    this.#codec = new PacketCodec({
      ...swim,
      keyring: undefined,
      nextNonce: () => dependencies.nextNonce(),
    });
    const { retransmitMult, gossipIntervalMs } = swim.profile;
    this.#queue = new BroadcastQueue({ retransmitMult, depthMax: 4_096 });
    this.#roundMs = this.#random.fraction() * gossipIntervalMs;
  }

  override handlePacket(from: string, bytes: Uint8Array, nowMs: number): void {
    for (const part of this.#codec.open(bytes).parts.toReversed()) {
      if (isGossip(part)) this.#pass(part);
      const event = userEventIn(part);
      if (event === undefined) continue;
      this.#deliver({ kind: "event", event: { ...event, type: "user" } });
    }
    super.handlePacket(from, bytes, nowMs);
  }

  /** Takes the gossip out of the packets of our engine, and queues what is new. */
  override drain(): Output[] {
    const outputs = super.drain().flatMap((output): Output[] => {
      if (output.kind === "event" && output.event.type === "user") {
        this.#deliver(output);
        return [];
      }
      if (output.kind !== "packet") return [output];
      const { parts } = this.#codec.open(output.bytes);
      const kept = parts.filter((part) => !isGossip(part));
      if (kept.length === parts.length) return [output];
      for (const part of parts.toReversed()) {
        if (isGossip(part)) this.#pass(part, true);
      }
      return kept.length === 0
        ? []
        : [{ ...output, bytes: this.#packetOf(kept) }];
    });
    return [...outputs, ...this.#events.splice(0), ...this.#packets.splice(0)];
  }

  override handleTimeout(nowMs: number): void {
    super.handleTimeout(nowMs);
    if (this.#queue.size === 0 || nowMs < this.#roundMs) return;
    const { gossipIntervalMs, gossipNodes } = this.#config.swim.profile;
    const intervals = Math.ceil((nowMs - this.#roundMs + 1) / gossipIntervalMs);
    this.#roundMs += intervals * gossipIntervalMs;
    const members = [...this.swim.members()];
    const others = members.filter(({ name, state }) =>
      name !== this.#config.swim.name && state !== "dead" && state !== "left"
    );
    this.#random.shuffle(others);
    for (const { address } of others.slice(0, gossipNodes)) {
      const parts = this.#queue.take({
        which: "any",
        roomBytes: this.#config.swim.packetBytesMax - COMPOUND_HEADER_BYTES -
          (this.#config.clusterName === "" ? 0 : MARK_OVERHEAD_BYTES),
        copies: 1,
        members: members.length,
      });
      if (parts.length === 0) return;
      const bytes = this.#packetOf(parts);
      this.#packets.push({ kind: "packet", to: address, bytes });
    }
  }

  override nextDeadlineMs(): number | undefined {
    const ownMs = super.nextDeadlineMs();
    if (this.#queue.size === 0) return ownMs;
    return Math.min(ownMs ?? Infinity, this.#roundMs);
  }

  /** Keeps the mark of a named cluster. The node announces marks, so members drop other packets. */
  #packetOf(parts: readonly Uint8Array[]): Uint8Array {
    const mark = clusterMarkOf(this.#config.clusterName);
    const compound = encodeCompound(parts);
    return mark === undefined
      ? compound
      : addClusterMark(compound, mark).slice();
  }

  /** @param isOwn whether it is our own unless it is known */
  #pass(part: Uint8Array, isOwn = false): void {
    const text = part.toHex();
    if (this.#known.has(text)) return;
    this.#known.add(text);
    const event = isOwn ? userEventIn(part) : undefined;
    if (event?.previous === undefined) {
      this.#queue.queue(part.slice(), "others");
      return;
    }
    const { previous: _, ...unlinked } = event;
    this.#pass(Uint8Array.of(MessageType.user, ...encodeSerfMessage(unlinked)));
  }

  #deliver(output: Extract<Output, { kind: "event" }>): void {
    if (output.event.type !== "user") return;
    const key = `${output.event.ltime} ${output.event.name}`;
    if (this.#delivered.has(key)) return;
    this.#delivered.add(key);
    this.#events.push(output);
  }
}
