/**
 * One SWIM engine in virtual time, for which the test plays the network and all peers.
 *
 * Nothing answers by itself, so a test can send what no engine of ours would. Keys are named by
 * numbers from 1 to 15.
 */

import assert from "node:assert/strict";
import { factName } from "../../../lib/facts/kinds.ts";
import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import {
  PROFILES,
  type SwimConfig,
  swimConfig,
  type SwimProfile,
} from "../../../lib/swim/config.ts";
import type { JoinTarget, SwimEngine } from "../../../lib/swim/engine.ts";
import type { EngineHost } from "../../../lib/swim/extensions.ts";
import type {
  JoinOutcome,
  StreamId,
  SwimEvent,
  SwimOutput,
} from "../../../lib/swim/output.ts";
import type { CodecConfig } from "../../../lib/wire/codec_config.ts";
import { Keyring } from "../../../lib/wire/keyring.ts";
import {
  decodeMessage,
  encodeMessage,
  type Message,
  type NodeState,
  type Ping,
  type PushPull,
  type StreamMessage,
} from "../../../lib/wire/messages.ts";
import { PacketCodec } from "../../../lib/wire/packet.ts";
import {
  encodeStreamMessage,
  StreamReader,
} from "../../../lib/wire/stream_frame.ts";
import { codecConfig } from "../../tools/wire/vectors.ts";
import { push, sealStream } from "../../tools/wire/whole.ts";
import { Node } from "../arena.ts";

/** The profile `lan`, but the engine neither probes nor starts periodic push/pulls. */
export const QUIET: SwimProfile = {
  ...PROFILES.lan,
  probeIntervalMs: 1e12,
  pushPullIntervalMs: 0,
};

export type KeyName = number | "plain";

/** The layers that a peer puts around a message. */
export interface Layers {
  readonly key?: KeyName;
  readonly label?: string;
  readonly clusterMark?: number | undefined;
  readonly compression?: boolean;
}

export function keyOf(name: number): Uint8Array {
  return new Uint8Array(16).fill(name);
}

/** @param names the primary key first */
export function keyringOf(...names: number[]): Keyring {
  return new Keyring(names.map(keyOf));
}

/** Reads plaintext and every key. No engine has its primary key, so `otherKey` names each. */
const READS_ALL = codecConfig({
  keys: Array.from({ length: 16 }, (_, name) => keyOf(name)),
  verifyIncoming: false,
});

function configOf({ key = "plain", ...rest }: Layers): CodecConfig {
  return codecConfig(key === "plain" ? rest : { ...rest, keys: [keyOf(key)] });
}

/** The bytes that a peer writes to a stream. */
export function framed(
  message: StreamMessage | Uint8Array,
  layers: Layers = {},
): Uint8Array {
  const body = "kind" in message ? encodeStreamMessage(message) : message;
  return sealStream(body, configOf(layers), "dialing");
}

/** The address of member `m${number}`. */
export function addressOf(number: number): string {
  return `10.1.${number >> 8}.${number & 255}:7946`;
}

/** Member `m${number}` as a push/pull lists it; alive unless `given` says otherwise. */
export function member(
  number: number,
  given: Partial<Omit<NodeState, "node">> & { meta?: Uint8Array } = {},
): NodeState {
  const { meta = EMPTY_BYTES, ...rest } = given;
  const node = {
    name: `m${number}`,
    addr: Uint8Array.of(10, 1, number >> 8, number & 255),
    port: 7946,
    meta,
    vsn: Uint8Array.of(1, 5, 2, 0, 0, 0),
  };
  return { node, incarnation: 1, state: "alive", ...rest };
}

/** The members from `m1` to `m${count}`. */
export function members(count: number): NodeState[] {
  return Array.from({ length: count }, (_, i) => member(i + 1));
}

export function pushPull(
  states: readonly NodeState[],
  given: Partial<PushPull> = {},
): PushPull {
  const userState = EMPTY_BYTES;
  return { kind: "pushPull", join: false, states, userState, ...given };
}

export function ping(given: Partial<Ping> = {}): Ping {
  const source = { sourceAddr: EMPTY_BYTES, sourcePort: 0, sourceNode: "" };
  return { kind: "ping", seqNo: 7, node: "a", ...source, ...given };
}

export function ack(seqNo: number): StreamMessage {
  return { kind: "ack", seqNo, payload: EMPTY_BYTES };
}

/** The peer's end of a stream. */
export class Connection {
  /** What the engine has written, and with which key. */
  readonly written: { message: StreamMessage; key: KeyName }[] = [];
  /** Whether and how the engine has ended the stream. */
  state: "open" | "closed" | "aborted" = "open";
  readonly #driver: Driver;

  constructor(driver: Driver, readonly id: StreamId, readonly peer: string) {
    this.#driver = driver;
  }

  get kinds(): string[] {
    return this.written.map(({ message }) => message.kind);
  }

  /** Returns the first message that the engine has written, which must be of this kind. */
  first<Kind extends StreamMessage["kind"]>(
    kind: Kind,
  ): Extract<StreamMessage, { kind: Kind }> {
    const message = this.written[0]?.message;
    assert.equal(message?.kind, kind);
    return message as Extract<StreamMessage, { kind: Kind }>;
  }

  accept(): this {
    this.#driver.act((engine) => engine.handleDialed(this.id));
    return this;
  }

  refuse(): this {
    const why = `dial tcp ${this.peer}: connect: connection refused`;
    const failure = { why, isRefused: true };
    this.#driver.act((engine) => engine.handleDialFailed(this.id, failure));
    return this;
  }

  /** Sends a message in these layers, or bytes as they are. */
  send(message: StreamMessage | Uint8Array, layers?: Layers): this {
    const bytes = "kind" in message ? framed(message, layers) : message;
    this.#driver.act((engine) => engine.handleStreamData(this.id, bytes));
    return this;
  }

  close(): this {
    this.#driver.act((engine) => engine.handleStreamClosed(this.id));
    return this;
  }
}

/** Drives node `a`. Crash detection is off unless the configuration turns it on. */
export class Driver {
  nowMs = 0;
  readonly engine: SwimEngine;
  /** The streams that the engine has dialed. */
  readonly dials: Connection[] = [];
  readonly packets: { to: string; key: KeyName; kinds: string[] }[] = [];
  readonly events: SwimEvent[] = [];
  readonly #connections = new Map<StreamId, Connection>();
  readonly #clusterMark: number | undefined;

  constructor(
    given: Partial<SwimConfig> = {},
    host: Partial<EngineHost> = {},
  ) {
    const config = swimConfig({
      name: "a",
      advertiseAddr: Uint8Array.of(10, 0, 0, 1),
      advertisePort: 7946,
      profile: QUIET,
      crashEvidence: false,
      ...given,
    });
    const node = new Node(config, "10.0.0.1:7946", 1, this);
    Object.assign(node, { forwardsOnRing: () => false }, host);
    this.engine = node.engine;
    this.#clusterMark = host.clusterMark;
    this.act((engine) => engine.start());
  }

  /** What the engine has recorded for `serf why`, as `kind who other`, the newest first. */
  get facts(): string[] {
    return [...this.engine.facts?.newestFirst() ?? []].map((fact) =>
      [factName(fact.kind), fact.who, fact.other].filter(Boolean).join(" ")
    );
  }

  /** Calls the engine, and carries out its outputs. */
  act(call: (engine: SwimEngine) => void): void {
    call(this.engine);
    for (const output of this.engine.drain()) this.#perform(output);
  }

  advance(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    for (let ms; (ms = this.engine.nextDeadlineMs() ?? Infinity) <= endMs;) {
      this.nowMs = Math.max(this.nowMs, ms);
      this.act((engine) => engine.handleTimeout());
    }
    this.nowMs = endMs;
  }

  /** Returns a stream that the engine has dialed; by default the latest. */
  dial(index = -1): Connection {
    return this.dials.at(index) ?? assert.fail(`There is no dial ${index}`);
  }

  /** Opens a stream to the engine. */
  connect(from = "10.9.9.9:50000"): Connection {
    const id = this.engine.handleStreamOpened(from);
    const connection = new Connection(this, id, from);
    this.act(() => this.#connections.set(id, connection));
    return connection;
  }

  /** Delivers a packet. By default it has the engine's own cluster mark. */
  hear(message: Message, layers: Layers = {}, from = addressOf(1)): void {
    const config = configOf({ clusterMark: this.#clusterMark, ...layers });
    const bytes = new PacketCodec(config).seal(encodeMessage(message));
    this.act((engine) => engine.handlePacket(from, bytes));
  }

  /** Tells the engine by gossip that these members are alive. */
  know(...states: NodeState[]): this {
    for (const { node, incarnation } of states) {
      this.hear({ kind: "alive", node, incarnation });
    }
    return this;
  }

  /** Starts a join. The returned list gets each outcome that the engine reports. */
  join(...targets: (JoinTarget | number)[]): JoinOutcome[] {
    const outcomes: JoinOutcome[] = [];
    const all = targets.map((target) =>
      typeof target === "number" ? { address: addressOf(target) } : target
    );
    this.act((engine) => engine.join(all, (outcome) => outcomes.push(outcome)));
    return outcomes;
  }

  #perform(output: SwimOutput): void {
    switch (output.kind) {
      case "log":
        break;
      case "result":
        output.callback();
        break;
      case "dial": {
        const connection = new Connection(this, output.streamId, output.to);
        this.#connections.set(connection.id, connection);
        this.dials.push(connection);
        break;
      }
      case "packet": {
        const codec = new PacketCodec(READS_ALL);
        const { parts } = codec.open(output.bytes);
        const kinds = parts.map((part) => decodeMessage(part).kind);
        const key = codec.otherKey?.[0] ?? "plain";
        this.packets.push({ to: output.to, key, kinds });
        break;
      }
      case "write": {
        const reader = new StreamReader(READS_ALL, "dialing");
        const message = push(reader, output.bytes);
        assert.ok(message !== undefined, "each write is a whole message");
        const key = reader.otherKey?.[0] ?? "plain";
        this.#open(output.streamId).written.push({ message, key });
        break;
      }
      case "close":
        this.#open(output.streamId).state = output.isAbrupt
          ? "aborted"
          : "closed";
        break;
      default:
        this.events.push(output);
    }
  }

  #open(id: StreamId): Connection {
    const connection = this.#connections.get(id);
    assert.ok(connection?.state === "open", "an ended stream is not used");
    return connection;
  }
}

/** The outcome of a join whose only target, member `m1`, has failed. */
export function failedJoin(why: string): JoinOutcome[] {
  return [{ contacted: 0, errors: [`Failed to join 10.1.0.1: ${why}`] }];
}

/** The outcome of a join whose only target has answered. */
export const JOINED: readonly JoinOutcome[] = [{ contacted: 1, errors: [] }];
