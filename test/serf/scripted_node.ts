/**
 * One whole engine whose peers are played by the test, message by message, in virtual time.
 *
 * It has no probes, watches or periodic push/pulls, so silent peers stay alive, and each dial has a
 * cause in the test.
 */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import { Random } from "../../lib/kit/random.ts";
import { serfConfig } from "../../lib/serf/config.ts";
import { SerfEngine, type SerfSeeds } from "../../lib/serf/engine.ts";
import type { SerfEvent } from "../../lib/serf/event.ts";
import type { Output } from "../../lib/serf/output.ts";
import { PROFILES } from "../../lib/swim/config.ts";
import type { StreamId } from "../../lib/swim/output.ts";
import { decodeCompound } from "../../lib/wire/compound.ts";
import {
  decodeMessage,
  encodeMessage,
  type Message,
  MessageType,
  type NodeDescriptor,
  type PushPull,
} from "../../lib/wire/messages.ts";
import {
  decodeSerfMessage,
  encodePushPull,
  encodeSerfMessage,
  type SerfMessage,
  type SerfPushPull,
  type UserEventMessage,
} from "../../lib/wire/serf_messages.ts";
import { announceRingForwarding } from "../../lib/wire/serf_tags.ts";
import { encodeStreamMessage } from "../../lib/wire/stream_body.ts";
import { eventLine } from "../tools/serf/cluster.ts";
import { nodeOf, SELF, type SerfOptions } from "../tools/serf/parts.ts";
import { decodePushPull, decodeStreamBody } from "../tools/wire/whole.ts";
import { ORIGINATOR } from "./query/queries.ts";

/** The peer that sends all packets and states. It is at `ORIGINATOR`. */
export const PEER = "asker";

/** The push/pull state of `PEER`. By default, it is empty and does not list the node. */
export interface PeerState extends Partial<SerfPushPull> {
  /** The live members of its SWIM layer; by default `PEER` alone. */
  readonly alive?: readonly string[];
  readonly dead?: readonly string[];
}

/** The state of a peer that has the node as a member. */
export const KNOWS_US: PeerState = {
  alive: [PEER, SELF],
  statusLTimes: new Map([[PEER, 0n], [SELF, 0n]]),
};

export function userEvent(
  ltime: bigint,
  changes: Partial<UserEventMessage> = {},
): UserEventMessage {
  const event = { name: "e", payload: EMPTY_BYTES, coalesce: false };
  return { kind: "userEvent", ltime, ...event, ...changes };
}

export function leaveIntent(
  node: string,
  ltime: bigint,
  prune = false,
): SerfMessage {
  return { kind: "leave", node, ltime, prune };
}

export class ScriptedNode {
  readonly engine: SerfEngine;
  /** The node starts at this time. Raising it without `run` is a pause of its process. */
  nowMs = 100_000;
  sleptMs = 0;
  /** The contents of its snapshot file. */
  disk = "";
  /** The members that run HashiCorp's agent. */
  readonly legacy = new Set<string>();
  readonly #lastBytes = new Map([[SELF, 1], [PEER, 9]]);
  #outputs: Output[] = [];

  constructor(options: SerfOptions = {}, seeds: Partial<SerfSeeds> = {}) {
    const swim = {
      name: SELF,
      advertiseAddr: nodeOf(SELF).addr,
      advertisePort: 7946,
      compression: false,
      crashEvidence: false,
      profile: { ...PROFILES.lan, probeIntervalMs: 0, pushPullIntervalMs: 0 },
    };
    this.engine = new SerfEngine(serfConfig({ swim, ...options }), {
      random: new Random(1),
      nextNonce: () => new Uint8Array(12),
      sleptMs: () => this.sleptMs,
      wallMs: () => this.nowMs,
      ...seeds,
    });
    this.call((engine, nowMs) => engine.start(nowMs));
    this.takeEvents();
  }

  call<T>(request: (engine: SerfEngine, nowMs: number) => T): T {
    const result = request(this.engine, this.nowMs);
    for (const output of this.engine.drain()) {
      if (output.kind !== "persist") this.#outputs.push(output);
      else if (output.write === "append") this.disk += output.text;
      else this.disk = output.text;
    }
    return result;
  }

  run(durationMs: number): void {
    const untilMs = this.nowMs + durationMs;
    const nextMs = (): number => this.engine.nextDeadlineMs() ?? Infinity;
    while (nextMs() <= untilMs) {
      this.nowMs = Math.max(this.nowMs, nextMs());
      this.call((engine, nowMs) => engine.handleTimeout(nowMs));
    }
    this.nowMs = untilMs;
  }

  // --- Packets ----------------------------------------------------------------

  /** Receives a packet, and then overwrites it, as a driver that reuses its buffer does. */
  receiveSwim(message: Message): void {
    const bytes = encodeMessage(message).slice();
    this.call((engine, nowMs) => engine.handlePacket(ORIGINATOR, bytes, nowMs));
    bytes.fill(0);
  }

  /** Receives each message in a packet of its own. */
  receive(...messages: SerfMessage[]): void {
    for (const message of messages) {
      this.receiveSwim({ kind: "user", body: encodeSerfMessage(message) });
    }
  }

  /** Learns by gossip that a member is alive. */
  meet(name: string, incarnation = 1): void {
    this.receiveSwim({ kind: "alive", incarnation, node: this.nodeOf(name) });
  }

  /** Learns that a member has failed or, if it says so itself, that it has left. */
  lose(node: string, from = PEER, incarnation = 1): void {
    this.receiveSwim({ kind: "dead", incarnation, node, from });
    // A reported failure begins a suspicion, which takes no time without probes.
    this.run(0);
    assert.match(this.engine.member(node)?.status ?? "", /failed|left/);
  }

  nodeOf(name: string): NodeDescriptor {
    const lastByte = this.#lastBytes.get(name) ?? this.#lastBytes.size + 8;
    this.#lastBytes.set(name, lastByte);
    const node = nodeOf(name, lastByte);
    if (this.legacy.has(name)) return node;
    return { ...node, meta: announceRingForwarding(node.meta, 512) };
  }

  // --- Push/pulls -------------------------------------------------------------

  /** Takes part in a push/pull that the peer begins, and returns the node's state. */
  accept(state: PeerState = {}): SerfPushPull {
    const id = this.call((engine, nowMs) =>
      engine.handleStreamOpened(ORIGINATOR, nowMs)
    );
    this.#receiveState(id, state, false);
    return decodePushPull(this.#takePushPull(id).userState);
  }

  /** Joins the peer, and returns the node's state. */
  join(
    state: PeerState = {},
    { ignoreOld = false, delayMs = 0 } = {},
  ): SerfPushPull {
    this.call((engine, nowMs) =>
      engine.join([{ address: ORIGINATOR }], { ignoreOld }, nowMs)
    );
    const dial = this.take("dial").at(-1);
    assert.ok(dial);
    return this.answer(dial.streamId, state, delayMs);
  }

  /** Answers a push/pull that the node has begun, and returns the node's state. */
  answer(id: StreamId, state: PeerState, delayMs = 0): SerfPushPull {
    this.call((engine, nowMs) => engine.handleDialed(id, nowMs));
    this.run(delayMs);
    const sent = this.#takePushPull(id);
    this.#receiveState(id, state, sent.join);
    return decodePushPull(sent.userState);
  }

  #receiveState(id: StreamId, state: PeerState, join: boolean): void {
    const { alive = [PEER], dead = [], ...rest } = state;
    const bytes = encodeStreamMessage({
      kind: "pushPull",
      join,
      states: [...alive, ...dead].map((name) => ({
        node: this.nodeOf(name),
        incarnation: name === SELF ? 0 : 1,
        state: alive.includes(name) ? "alive" : "dead",
      })),
      userState: encodePushPull({
        ltime: 0n,
        statusLTimes: new Map(),
        leftMembers: [],
        eventLTime: 0n,
        events: [],
        queryLTime: 0n,
        ...rest,
      }),
    });
    this.call((engine, nowMs) => engine.handleStreamData(id, bytes, nowMs));
    this.run(0);
    this.call((engine, nowMs) => engine.handleStreamClosed(id, nowMs));
  }

  #takePushPull(id: StreamId): PushPull {
    const write = this.take("write").find(({ streamId }) => streamId === id);
    const message = write && decodeStreamBody(write.bytes);
    assert.ok(message?.kind === "pushPull");
    return message;
  }

  // --- Outputs since the last call --------------------------------------------

  take<K extends Output["kind"]>(kind: K): Extract<Output, { kind: K }>[] {
    const taken = this.#outputs.filter((output) => output.kind === kind);
    this.#outputs = this.#outputs.filter((output) => output.kind !== kind);
    return taken as Extract<Output, { kind: K }>[];
  }

  takeEvents(): SerfEvent[] {
    return this.take("event").map(({ event }) => event);
  }

  /** The user events and queries, as `eventLine` prints them. */
  takeDelivered(): string[] {
    return this.takeEvents()
      .filter(({ type }) => type === "user" || type === "query")
      .map(eventLine);
  }

  /** The Serf messages of one kind in its packets. Those of other kinds are discarded. */
  takeSent<K extends SerfMessage["kind"]>(
    kind: K,
  ): Extract<SerfMessage, { kind: K }>[] {
    return this.take("packet")
      .flatMap(({ bytes }) => messagesIn(bytes))
      .filter((message): message is Extract<SerfMessage, { kind: K }> =>
        message.kind === kind
      );
  }
}

/** A node that has joined `PEER`, and has nothing left to gossip. */
export function joinedNode(
  options: SerfOptions = {},
  state: PeerState = {},
): ScriptedNode {
  const node = new ScriptedNode(options);
  node.join(state);
  node.run(5_000);
  for (const kind of ["event", "packet", "log"] as const) node.take(kind);
  return node;
}

/** The type byte and the checksum. */
const CRC_HEADER_BYTES = 5;

export function messagesIn(bytes: Uint8Array): SerfMessage[] {
  if (bytes[0] === MessageType.crc) {
    return messagesIn(bytes.subarray(CRC_HEADER_BYTES));
  }
  if (bytes[0] === MessageType.compound) {
    return decodeCompound(bytes).parts.flatMap(messagesIn);
  }
  const message = decodeMessage(bytes);
  return message.kind === "user" ? [decodeSerfMessage(message.body)] : [];
}
