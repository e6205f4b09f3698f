/**
 * One SWIM engine in virtual time, whose peers are played by the test.
 *
 * The engine is `a` at 10.0.0.1, and its peers are `b` at 10.0.0.2 and so on. Unlike the engines of
 * `Arena`, it has no extensions by default, so its timing is that of plain SWIM.
 */

import assert from "node:assert/strict";
import { factName } from "../../../lib/facts/kinds.ts";
import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import { Random } from "../../../lib/kit/random.ts";
import {
  PROFILES,
  type SwimConfig,
  type SwimProfile,
} from "../../../lib/swim/config.ts";
import { SwimEngine } from "../../../lib/swim/engine.ts";
import type { SwimOutput } from "../../../lib/swim/output.ts";
import { encodeCompound } from "../../../lib/wire/compound.ts";
import {
  type Alive,
  type Dead,
  decodeMessage,
  encodeMessage,
  type Message,
  MessageType,
  type NodeDescriptor,
  type Ping,
  type Suspect,
} from "../../../lib/wire/messages.ts";
import { PacketCodec } from "../../../lib/wire/packet.ts";
import { aliveOf, Arena, type Node } from "../arena.ts";

export interface LoneOptions extends Partial<Omit<SwimConfig, "profile">> {
  /** Changes to the LAN profile. */
  readonly profile?: Partial<SwimProfile>;
  readonly hasExtensions?: boolean;
  readonly clusterMark?: number;
}

/** A message that the engine has sent in a packet. */
export type Sent<Kind extends Message["kind"] = Message["kind"]> =
  & Extract<Message, { kind: Kind }>
  & {
    readonly to: string;
    readonly atMs: number;
    readonly hasChecksum: boolean;
  };

export class LoneEngine {
  nowMs = 0;
  /** Whether the peers answer each ping at once. */
  answersPings = true;
  readonly engine: SwimEngine;
  readonly host: Node;
  readonly #codec: PacketCodec;
  readonly #outputs: SwimOutput[] = [];
  readonly #sent: Sent[] = [];

  /** @param peers the names of the members that it knows, one letter each */
  constructor(peers: string, options: LoneOptions = {}) {
    const { profile, hasExtensions = false, clusterMark, ...given } = options;
    this.host = new Arena().add("a", {
      crashEvidence: false,
      delegateVersion: { min: 2, max: 5, current: 5 },
      profile: { ...PROFILES.lan, pushPullIntervalMs: 0, ...profile },
      ...given,
    });
    this.host.clusterMark = clusterMark;
    const { config } = this.host;
    const random = new Random(1);
    const nextNonce = () => random.fill(new Uint8Array(12));
    const without = new Set(hasExtensions ? [] : ["all"]);
    const dependencies = { random, nextNonce, without };
    this.#codec = new PacketCodec({ keyring: undefined, ...config, nextNonce });
    this.engine = new SwimEngine(config, this.host, dependencies, this);
    this.engine.start();
    for (const name of peers) this.receive(alive(name, 1));
    this.clear();
  }

  /** Delivers one packet. */
  receive(messages: Message | Message[], from = addressOf("b")): void {
    const parts = [messages].flat().map(encodeMessage);
    this.engine.handlePacket(from, this.#codec.seal(encodeCompound(parts)));
    this.#collect();
  }

  ack({ seqNo }: Pick<Ping, "seqNo">): void {
    this.receive({ kind: "ack", seqNo, payload: EMPTY_BYTES });
  }

  advance(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    while ((this.engine.nextDeadlineMs() ?? Infinity) <= endMs) this.#step();
    this.nowMs = endMs;
  }

  /** Runs until the condition holds, for at most two minutes. Returns how long that took, ms. */
  until(condition: () => boolean): number {
    const startMs = this.nowMs;
    while (!condition()) {
      this.#step();
      assert.ok(this.nowMs - startMs <= 120_000, `Never true: ${condition}`);
    }
    return this.nowMs - startMs;
  }

  /** Runs until the engine sends its next ping, which gets no automatic answer. */
  nextPing(): Sent<"ping"> {
    const { length } = this.sent("ping");
    this.answersPings = false;
    this.until(() => this.sent("ping").length > length);
    return this.sent("ping")[length] as Sent<"ping">;
  }

  stateOf(name: string): string | undefined {
    return this.engine.member(name)?.state;
  }

  sent<Kind extends Message["kind"]>(kind: Kind): Sent<Kind>[] {
    this.#collect();
    return this.#sent.filter((sent) => sent.kind === kind) as Sent<Kind>[];
  }

  outputs<Kind extends SwimOutput["kind"]>(
    kind: Kind,
  ): Extract<SwimOutput, { kind: Kind }>[] {
    this.#collect();
    return this.#outputs.filter((
      output,
    ): output is Extract<SwimOutput, { kind: Kind }> => output.kind === kind);
  }

  /** The log lines that match, each as `LEVEL text`. */
  logs(pattern: RegExp): string[] {
    return this.outputs("log")
      .map(({ level, text }) => `${level} ${text.replace("memberlist: ", "")}`)
      .filter((line) => pattern.test(line));
  }

  /** The facts for `serf why` that match, oldest first, each as `kind who other value`. */
  facts(pattern = /./): string[] {
    return [...this.engine.facts?.newestFirst() ?? []].reverse()
      .map(({ kind, who, other, value }) =>
        [factName(kind), who, other, value].filter(Boolean).join(" ")
      )
      .filter((line) => pattern.test(line));
  }

  /** Forgets the outputs so far. */
  clear(): void {
    this.#collect();
    this.#outputs.length = 0;
    this.#sent.length = 0;
  }

  #step(): void {
    const dueMs = this.engine.nextDeadlineMs();
    assert.ok(dueMs !== undefined, "The engine has no timer");
    this.nowMs = Math.max(this.nowMs, dueMs);
    this.engine.handleTimeout();
    this.#collect();
  }

  #collect(): void {
    for (const output of this.engine.drain()) {
      this.#outputs.push(output);
      if (output.kind !== "packet") continue;
      const { to, bytes } = output;
      const hasChecksum = bytes[0] === MessageType.crc;
      const messages = this.#codec.open(bytes).parts.map((part) =>
        decodeMessage(part.slice())
      );
      for (const message of messages) {
        this.#sent.push({ ...message, to, atMs: this.nowMs, hasChecksum });
        if (message.kind === "ping" && this.answersPings) this.ack(message);
      }
    }
  }
}

function ipOf(name: string): number[] {
  return [10, 0, 0, name.charCodeAt(0) - "a".charCodeAt(0) + 1];
}

export function addressOf(name: string): string {
  return `${ipOf(name).join(".")}:7946`;
}

/** The versions of a peer that understands memberlist's protocol up to `max`. */
export function versionsUpTo(max: number): Uint8Array {
  return Uint8Array.of(1, max, 2, 2, 5, 5);
}

export function alive(
  name: string,
  incarnation: number,
  change: Partial<NodeDescriptor> = {},
): Alive {
  const claim = aliveOf(name, incarnation, ipOf(name));
  return { ...claim, node: { ...claim.node, ...change } };
}

export function suspect(
  node: string,
  incarnation: number,
  from = "x",
): Suspect {
  return { kind: "suspect", incarnation, node, from };
}

export function dead(node: string, incarnation: number, from = "x"): Dead {
  return { kind: "dead", incarnation, node, from };
}

export function left(node: string, incarnation: number): Dead {
  return dead(node, incarnation, node);
}

/** The fields by which a ping or an indirect ping names its sender. */
export function sourceOf(
  name: string,
): Pick<Ping, "sourceAddr" | "sourcePort" | "sourceNode"> {
  const sourceAddr = Uint8Array.from(ipOf(name));
  return { sourceAddr, sourcePort: 7946, sourceNode: name };
}

export function pingFrom(name: string, seqNo = 77): Ping {
  return { kind: "ping", seqNo, node: "a", ...sourceOf(name) };
}
