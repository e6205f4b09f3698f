/**
 * Engines with a mutation (a deliberate bug), to prove that the checkers can fail.
 *
 * Each one wraps a real engine and changes its inputs or outputs, or shows a
 * wrong view of its state.
 */

import type { SerfConfig } from "../../lib/serf/config.ts";
import { SerfEngine } from "../../lib/serf/engine.ts";
import type { Output } from "../../lib/serf/output.ts";
import type { Member } from "../../lib/serf/member/member.ts";
import type { EngineFactory, SimEngine } from "../../lib/sim/sim_engine.ts";
import type { EngineDependencies } from "../../lib/swim/protocol/core.ts";
import type { SwimMember } from "../../lib/swim/protocol/member.ts";
import type { DialFailure, StreamId } from "../../lib/swim/output.ts";
import { encodeCompound } from "../../lib/wire/compound.ts";
import {
  decodeMessage,
  encodeMessage,
  type Message,
  type PushPull,
} from "../../lib/wire/messages.ts";
import { type CodecConfig, PacketCodec } from "../../lib/wire/packet.ts";
import {
  encodeStreamMessage,
  StreamReader,
  type StreamRole,
} from "../../lib/wire/stream_frame.ts";
import { WireError } from "../../lib/wire/wire_error.ts";
import { push, sealStream } from "../../test/tools/wire/whole.ts";

/** A deliberate bug to inject into an engine. */
export interface EngineMutation {
  /** Changes a received message; `undefined` drops it. */
  message?(message: Message, self: string): Message | undefined;
  /** Changes a received push/pull. */
  pushPull?(exchange: PushPull, self: string): PushPull;
  /** Replaces an output. */
  output?(output: Output): Output[];
  /** Replaces the configuration. */
  config?(config: SerfConfig): SerfConfig;
  /** Changes the statistics. */
  stats?(stats: Map<string, string>): Map<string, string>;
  /**
   * A dial that is not answered within this time, ms, counts as refused, and a watch connection as
   * closed.
   */
  readonly dialTimeoutMs?: number;
  /** Sends each user message that it hears back to the sender. */
  readonly echoes?: boolean;
  /**
   * Shows the last message about each member as the truth, however old it is.
   */
  readonly believesLastWord?: boolean;
  /** Lists itself in the state that others claim. */
  readonly believesAccusations?: boolean;
}

/** Creates engines that each have their own instance of a mutation. */
export function mutantEngines(
  makeMutation: () => EngineMutation,
): EngineFactory {
  return (config, dependencies) =>
    new MutantEngine(config, dependencies, makeMutation());
}

/** Row of a table in which the last word counts. */
interface LastWord {
  name: string;
  state: SwimMember["state"];
  incarnation: number;
}

/** A row as it is, but for its state. */
function withState(row: SwimMember, state: SwimMember["state"]): SwimMember {
  return Object.create(row, { state: { value: state } });
}

class MutantEngine implements SimEngine {
  readonly #engine: SerfEngine;
  readonly #mutation: EngineMutation;
  readonly #codecConfig: CodecConfig;
  readonly #codec: PacketCodec;
  readonly #self: string;
  readonly #readers = new Map<
    StreamId,
    { reader: StreamReader; role: StreamRole }
  >();
  /** Packets to send in addition to those of the engine. */
  #echoes: Output[] = [];
  /** When each dial that is not over began, ms. */
  readonly #dials = new Map<StreamId, number>();
  #nowMs = 0;
  readonly #lastWords = new Map<string, LastWord>();
  /** The state that others claimed for us. */
  #accusation: "suspect" | "dead" | undefined;

  constructor(
    config: SerfConfig,
    dependencies: EngineDependencies,
    mistake: EngineMutation,
  ) {
    this.#engine = new SerfEngine(
      mistake.config?.(config) ?? config,
      dependencies,
    );
    this.#mutation = mistake;
    this.#self = config.swim.name;
    this.#codecConfig = {
      label: "",
      keyring: config.swim.keyring,
      compression: false,
      protocolVersion: config.swim.protocolVersion,
      verifyIncoming: true,
      verifyOutgoing: true,
      nextNonce: () => dependencies.nextNonce(),
    };
    this.#codec = new PacketCodec(this.#codecConfig);
  }

  // --- Tampering ------------------------------------------------------------

  handlePacket(from: string, bytes: Uint8Array, nowMs: number): void {
    this.#nowMs = nowMs;
    const kept: Uint8Array[] = [];
    for (const part of this.#partsOf(bytes)) {
      const heard = decodeMessage(part);
      this.#noteLastWord(heard);
      const message = this.#mutation.message
        ? this.#mutation.message(heard, this.#self)
        : heard;
      if (message !== undefined) kept.push(encodeMessage(message));
      if (this.#mutation.echoes && heard.kind === "user") {
        this.#echoes.push({ kind: "packet", to: from, bytes: part.slice() });
      }
    }
    if (kept.length === 0) return;
    const packet = this.#codec.seal(encodeCompound(kept), { crc: false });
    this.#engine.handlePacket(from, packet, nowMs);
  }

  /** None of a packet that is sealed with a key which we do not have. */
  #partsOf(bytes: Uint8Array): readonly Uint8Array[] {
    try {
      return this.#codec.open(bytes).parts;
    } catch (error) {
      if (error instanceof WireError) return [];
      throw error;
    }
  }

  handleStreamOpened(from: string, nowMs: number): StreamId {
    const id = this.#engine.handleStreamOpened(from, nowMs);
    this.#addReader(id, "accepting");
    return id;
  }

  handleDialed(id: StreamId, nowMs: number): void {
    this.#dials.delete(id);
    this.#addReader(id, "dialing");
    this.#engine.handleDialed(id, nowMs);
  }

  handleStreamData(id: StreamId, bytes: Uint8Array, nowMs: number): void {
    const entry = this.#readers.get(id);
    let message: ReturnType<typeof push>;
    try {
      message = entry && push(entry.reader, bytes.slice());
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#readers.delete(id);
    }
    if (entry === undefined || message === undefined) return;
    entry.reader.restart();
    const tampered = message.kind === "pushPull" && this.#mutation.pushPull
      ? this.#mutation.pushPull(message, this.#self)
      : message;
    // The accepting side reads what the dialing side has sent.
    const sender = entry.role === "accepting" ? "dialing" : "accepting";
    const body = encodeStreamMessage(tampered);
    this.#engine.handleStreamData(
      id,
      sealStream(body, this.#codecConfig, sender),
      nowMs,
    );
  }

  drain(): Output[] {
    const { output } = this.#mutation;
    const outputs = [...this.#engine.drain(), ...this.#echoes];
    this.#echoes = [];
    for (const one of outputs) {
      if (one.kind === "dial") this.#dials.set(one.streamId, this.#nowMs);
      if (one.kind === "close") this.#dials.delete(one.streamId);
    }
    return output === undefined
      ? outputs
      : outputs.flatMap((one) => output(one));
  }

  handleTimeout(nowMs: number): void {
    this.#nowMs = nowMs;
    const { dialTimeoutMs = Infinity } = this.#mutation;
    for (const [id, sinceMs] of this.#dials) {
      if (nowMs - sinceMs < dialTimeoutMs) continue;
      this.#dials.delete(id);
      for (const line of this.#readers.keys()) {
        if (!this.#engine.swim.isLine(line)) continue;
        this.#engine.handleStreamClosed(line, nowMs);
      }
      const failure = { why: "i/o timeout", isRefused: true };
      this.#engine.handleDialFailed(id, failure, nowMs);
    }
    this.#engine.handleTimeout(nowMs);
  }

  nextDeadlineMs(): number | undefined {
    const ownMs = this.#engine.nextDeadlineMs();
    const { dialTimeoutMs } = this.#mutation;
    if (dialTimeoutMs === undefined || this.#dials.size === 0) return ownMs;
    const [firstMs] = this.#dials.values();
    return Math.min(ownMs ?? Infinity, (firstMs as number) + dialTimeoutMs);
  }

  get swim(): SimEngine["swim"] {
    const real = this.#engine.swim;
    const accusation = this.#accusation;
    if (this.#mutation.believesAccusations && accusation !== undefined) {
      return {
        queueDepth: real.queueDepth,
        isLine: (id) => real.isLine(id),
        member: (name) => real.member(name),
        members: () =>
          [...real.members()].map((row) =>
            row.name === this.#self ? withState(row, accusation) : row
          ),
      };
    }
    if (this.#mutation.believesLastWord !== true) return real;
    return {
      queueDepth: real.queueDepth,
      isLine: (id) => real.isLine(id),
      member: (name) => real.member(name),
      members: () => [...this.#lastWords.values()] as unknown as SwimMember[],
    };
  }

  #addReader(id: StreamId, role: StreamRole): void {
    this.#readers.set(id, {
      reader: new StreamReader(this.#codecConfig, role),
      role,
    });
  }

  #noteLastWord(message: Message): void {
    switch (message.kind) {
      case "alive":
        return this.#setLastWord(
          message.node.name,
          "alive",
          message.incarnation,
        );
      case "suspect":
      case "dead":
        if (message.node === this.#self) this.#accusation = message.kind;
        return this.#setLastWord(
          message.node,
          message.kind,
          message.incarnation,
        );
    }
  }

  #setLastWord(
    name: string,
    state: SwimMember["state"],
    incarnation: number,
  ): void {
    if (name === this.#self) return;
    const row = this.#lastWords.get(name);
    if (row === undefined) {
      this.#lastWords.set(name, { name, state, incarnation });
    } else Object.assign(row, { state, incarnation });
  }

  // --- Everything else as it is ----------------------------------------------

  start(nowMs: number): void {
    this.#engine.start(nowMs);
  }
  handleStreamClosed(id: StreamId, nowMs: number): void {
    this.#engine.handleStreamClosed(id, nowMs);
  }
  handleDialFailed(id: StreamId, failure: DialFailure, nowMs: number): void {
    this.#engine.handleDialFailed(id, failure, nowMs);
  }
  join(...args: Parameters<SimEngine["join"]>): number {
    [, , this.#nowMs] = args;
    return this.#engine.join(...args);
  }
  leave(nowMs: number): number {
    return this.#engine.leave(nowMs);
  }
  forceLeave(...args: Parameters<SimEngine["forceLeave"]>): number {
    return this.#engine.forceLeave(...args);
  }
  query(...args: Parameters<SimEngine["query"]>): number {
    return this.#engine.query(...args);
  }
  respond(...args: Parameters<SimEngine["respond"]>): void {
    this.#engine.respond(...args);
  }
  coordinate(name: string): ReturnType<SimEngine["coordinate"]> {
    return this.#engine.coordinate(name);
  }
  userEvent(...args: Parameters<SimEngine["userEvent"]>): void {
    this.#engine.userEvent(...args);
  }
  setTags(...args: Parameters<SimEngine["setTags"]>): number {
    return this.#engine.setTags(...args);
  }
  changeKeys(...args: Parameters<SimEngine["changeKeys"]>): number {
    return this.#engine.changeKeys(...args);
  }
  keyringSaved(...args: Parameters<SimEngine["keyringSaved"]>): void {
    this.#engine.keyringSaved(...args);
  }
  get state(): SimEngine["state"] {
    return this.#engine.state;
  }
  members(): readonly Member[] {
    return this.#engine.members();
  }
  metMember(name: string): Member | undefined {
    return this.#engine.metMember(name);
  }

  takeChangedMembers(): ReadonlySet<string> {
    return this.#engine.takeChangedMembers();
  }
  localMember(): Member {
    return this.#engine.localMember();
  }
  stats(): Map<string, string> {
    const stats = this.#engine.stats();
    return this.#mutation.stats?.(stats) ?? stats;
  }
}
