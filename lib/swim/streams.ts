/**
 * The streams of the engine: who opened each, and how it ends.
 *
 *     ours       dialing ──▶ connected, our request ──▶ the answer ──▶ closed
 *     of others  opened ──bytes──▶ a whole request ──▶ our answer ──▶ closed
 *
 * A stream carries one request and at most one answer, and has a deadline. Only lines between
 * neighbours stay open for longer, see `watch_connections.ts`. Whoever opens a stream says with an `OutboundRequest`
 * what is to happen on it. Most are exchanges of state, see `push_pull_streams.ts`.
 *
 * Source: memberlist `net.go` (handleConn).
 */

import { FactKind } from "../facts/kinds.ts";
import { release } from "../kit/bytes.ts";
import { atOnce, type Chore } from "../kit/chores.ts";
import type { LogLevel } from "../kit/log.ts";
import {
  MessageType,
  type NodeState,
  type Ping,
  type PushPull,
  type StreamMessage,
  type UserMessage,
} from "../wire/messages.ts";
import {
  encodePushPull,
  encodeStreamMessage,
  sealStream,
  StreamError,
  StreamReader,
} from "../wire/stream_frame.ts";
import { isKeyMismatch, WireError } from "../wire/wire_error.ts";
import type { SwimCore } from "./core.ts";
import {
  endMs,
  type InboundStream,
  InboundStreams,
} from "./inbound_streams.ts";
import { startKeySearch } from "./key_search.ts";
import type { KnownMember } from "./member.ts";
import type { DialFailure, StreamId } from "./output.ts";
import type {
  DialListener,
  DialOutcome,
  KeptOpenListener,
  Opener,
  OutboundRequest,
  Stream,
} from "./stream.ts";

/** Longer messages are read in pieces. A ping must not wait for others, and is short. */
const SHORT_BYTES = 8_192;

export interface StreamsHost {
  readonly onDial: DialListener;
  /** A peer wants to keep the stream open. @returns whether we hold it, too */
  onKeepOpen(stream: Stream, ping: Ping): boolean;
  /** Whether we believe a message whose sender has not named its cluster. */
  acceptsUnmarked(message: UserMessage): boolean;
  /** A peer tells us its state, and wants ours. Ends the stream. */
  onState(stream: Stream, state: PushPull, from: string): void;
}

export class Streams {
  readonly #core: SwimCore;
  readonly #host: StreamsHost;
  readonly #streams = new Map<StreamId, Stream>();
  readonly #inbound: InboundStreams;
  #lastId = 0;

  constructor(core: SwimCore, host: StreamsHost) {
    this.#core = core;
    this.#host = host;
    this.#inbound = new InboundStreams(core.members, core.config);
  }

  /** Opens a stream. It ends at the deadline, unless the errand moves that. */
  open(outbound: OutboundRequest, deadlineMs: number): void {
    const stream = this.#add({ outbound }, deadlineMs);
    const { address: to } = outbound.target;
    this.#core.emit({ kind: "dial", streamId: stream.id, to });
  }

  ping(
    target: KnownMember,
    ping: Ping,
    endMs: number,
    listeners: {
      readonly onDial?: DialListener;
      onAnswer?(): void;
      /** The peer has ended the stream before its deadline, without an ack. */
      onClosed?(): void;
    } = {},
  ): void {
    this.open({
      target,
      onDial: listeners.onDial,
      begin: (stream) => this.write(stream, ping),
      answered: (stream, message) => {
        const isAck = message.kind === "ack" && message.seqNo === ping.seqNo;
        if (isAck) listeners.onAnswer?.();
        else listeners.onClosed?.();
        this.end(stream);
      },
      failed: ({ isDialed }, why) => {
        // A dead member's machine refuses the dial; only later errors are worth a line.
        const text = `Failed fallback TCP ping: ${why}`;
        if (isDialed) this.#core.log("ERR", text);
        if (isDialed && this.#core.nowMs < endMs) listeners.onClosed?.();
      },
    }, endMs);
  }

  /** Keeps a stream open without a deadline after its message, until either side ends it. */
  keepOpen(stream: Stream, onKeptOpenEnd: KeptOpenListener): void {
    this.#inbound.delete(stream.id);
    stream.timer.clear();
    stream.reader.restart();
    stream.isComplete = false;
    stream.onKeptOpenEnd = onKeptOpenEnd;
  }

  /** Ends such a stream, and tells the peer, which would take it for a crash. */
  endWithGoodbye(stream: Stream): void {
    this.write(stream, { kind: "released" });
    this.end(stream);
  }

  isKeptOpen(id: StreamId): boolean {
    return this.#streams.get(id)?.onKeptOpenEnd !== undefined;
  }

  isOpen({ id }: Stream): boolean {
    return this.#streams.has(id);
  }

  // --- Inputs ---------------------------------------------------------------

  opened(from: string): StreamId {
    const core = this.#core;
    const inbound = this.#inbound.add(this.#lastId + 1, from, core.nowMs);
    const { streamTimeoutMs } = core.config.profile;
    const { id } = this.#add({ inbound }, endMs(inbound, streamTimeoutMs));
    core.metrics.tcpAccept.add();
    core.log("DEBUG", `Stream connection from=${from}`);
    this.#limitInbound(inbound);
    return id;
  }

  dialed(id: StreamId): void {
    const stream = this.#streams.get(id);
    if (stream?.outbound === undefined || stream.isDialed) return;
    stream.isDialed = true;
    this.#reportDial(stream.outbound, "connected");
    stream.outbound.begin(stream);
  }

  dialFailed(id: StreamId, failure: DialFailure): void {
    const stream = this.#streams.get(id);
    if (stream?.outbound === undefined) return;
    const outcome = failure.isRefused ? "refused" : "failed";
    this.#reportDial(stream.outbound, outcome);
    this.fail(stream, failure.why);
  }

  #reportDial(
    { target: { name = "", address }, onDial = this.#host.onDial }:
      OutboundRequest,
    outcome: DialOutcome,
  ): void {
    const known = this.#core.members.get(name);
    onDial(known?.address === address ? known : undefined, outcome);
  }

  received(id: StreamId, bytes: Uint8Array): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.receivedBytes += bytes.length;
    this.#core.metrics.tcpReceived.add(bytes.length);
    try {
      const message = stream.reader.add(bytes);
      if (message === undefined) {
        return this.#partArrived(stream, bytes.length);
      }
      stream.isComplete = true;
      if (stream.receivedBytes <= SHORT_BYTES) {
        this.#messageArrived(stream, atOnce(message));
      } else this.#core.chores.start(this.#readLong(stream, message));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#unreadable(stream, error);
    }
  }

  *#readLong(stream: Stream, message: Chore<StreamMessage>): Chore {
    try {
      const read = yield* message;
      if (this.isOpen(stream)) this.#messageArrived(stream, read);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      if (this.isOpen(stream)) this.#unreadable(stream, error);
    }
  }

  #messageArrived(stream: Stream, message: StreamMessage): void {
    if (message.kind === "pushPull") {
      this.#core.metrics.sizeRemote.record(stream.receivedBytes);
    }
    const { outbound, inbound } = stream;
    if (stream.onKeptOpenEnd !== undefined) {
      this.#keptOpenEnded(stream, message.kind === "released");
    } else if (outbound !== undefined) {
      this.#answerArrived(stream, outbound, message);
    } else this.#requestArrived(stream, inbound.from, message);
  }

  /** A peer that lacks our key refuses with its own, so we can ask again with that one. */
  #answerArrived(
    stream: Stream,
    outbound: OutboundRequest,
    message: StreamMessage,
  ): void {
    if (message.kind === "error" && !outbound.isLastTry) {
      const { otherKeys } = this.#core;
      const { address } = outbound.target;
      otherKeys.heard(address, stream.reader.otherKey);
      if (otherKeys.of(address) !== stream.key) {
        const deadlineMs = stream.timer.atMs;
        this.end(stream);
        return this.open({ ...outbound, isLastTry: true }, deadlineMs);
      }
    }
    outbound.answered(stream, message);
  }

  /** The peer sends nothing more. */
  closed(id: StreamId): void {
    const stream = this.#streams.get(id);
    if (stream === undefined || stream.isComplete) return;
    if (stream.onKeptOpenEnd !== undefined) {
      return this.#keptOpenEnded(stream, false);
    }
    if (stream.outbound !== undefined) {
      const { name = "", address } = stream.outbound.target;
      const other = name === "" ? address : "";
      this.#core.facts?.add(FactKind.broken, this.#core.nowMs, name, other);
      this.fail(stream, "EOF");
      return;
    }
    try {
      stream.reader.end();
      this.end(stream);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#unreadable(stream, error);
    }
  }

  /** A stream that was kept open is over. */
  #keptOpenEnded(stream: Stream, hasSaidGoodbye: boolean): void {
    this.end(stream);
    stream.onKeptOpenEnd?.(hasSaidGoodbye);
  }

  #timedOut(stream: Stream): void {
    const { outbound, inbound, isDialed } = stream;
    if (outbound === undefined) {
      return this.#giveUpInbound(inbound, "failed to receive: i/o timeout");
    }
    if (!isDialed) this.#reportDial(outbound, "failed");
    const step = isDialed ? "read" : "dial";
    this.fail(stream, `${step} tcp ${outbound.target.address}: i/o timeout`);
  }

  /** Handles bytes that do not decode. The sender is told only if an outer layer failed. */
  #unreadable(stream: Stream, error: WireError): void {
    const core = this.#core;
    const { outbound, inbound } = stream;
    if (isKeyMismatch(error)) core.metrics.decryptFailed.add();
    if (stream.onKeptOpenEnd !== undefined) {
      return this.#keptOpenEnded(stream, false);
    }
    if (outbound !== undefined) {
      const { name, address } = outbound.target;
      core.noteUnreadable(error, address, name);
      const why = error.detail;
      return error.code === "badKey" && !outbound.isLastTry
        ? startKeySearch(core, this, { stream, outbound, why })
        : this.fail(stream, why);
    }
    const { from } = inbound;
    // Its port says nothing about the member that it belongs to.
    const host = from.slice(0, from.lastIndexOf(":"));
    core.noteUnreadable(error, host);
    this.refuse("ERR", `${error.detail} from=${from}`);
    if (error instanceof StreamError) {
      this.write(stream, { kind: "error", text: error.answer });
    }
    this.end(stream);
  }

  // --- Requests of peers ----------------------------------------------------

  #requestArrived(stream: Stream, from: string, message: StreamMessage): void {
    const core = this.#core;
    const { kind } = message;
    switch (kind) {
      case "ping": {
        const { node, seqNo } = message;
        if (core.isOtherCluster(message.clusterMark)) {
          this.refuse("WARN", `Got ping of another cluster from=${from}`);
        } else if (node === "" || core.isSelf(node)) {
          const payload = new Uint8Array(0);
          const held = message.hold === true &&
            this.#host.onKeepOpen(stream, message);
          const ack = { kind: "ack", seqNo, payload } as const;
          this.write(stream, held ? { ...ack, held } : ack);
          if (held) return;
        } else {
          const what = `Got ping for unexpected node ${node}`;
          this.refuse("WARN", `${what} from=${from}`);
        }
        break;
      }
      case "pushPull":
        return this.#host.onState(stream, message, from);
      case "user": {
        const { body } = message;
        if (body.length > 0 && this.#host.acceptsUnmarked(message)) {
          core.emit({ kind: "hostMessage", body, from });
        }
        break;
      }
      case "ack":
      case "released":
      case "error": {
        const type = MessageType[kind];
        const text = `Received invalid msgType (${type}) from=${from}`;
        this.refuse("ERR", text);
      }
    }
    this.end(stream);
  }

  /** Extends the deadline of an unfinished request by its progress, and makes room for it. */
  #partArrived(stream: Stream, bytes: number): void {
    const { inbound, timer } = stream;
    if (stream.onKeptOpenEnd !== undefined) {
      // No deadline ends it, and there is nothing long to say.
      const isLong = stream.receivedBytes > SHORT_BYTES;
      return isLong ? this.#keptOpenEnded(stream, false) : undefined;
    }
    if (inbound === undefined) return;
    const { config } = this.#core;
    this.#inbound.received(inbound, bytes);
    timer.set(endMs(inbound, config.profile.streamTimeoutMs));
    this.#limitInbound(inbound);
  }

  #limitInbound(newcomer: InboundStream): void {
    const { nowMs } = this.#core;
    for (let found; (found = this.#inbound.surplus(newcomer, nowMs));) {
      this.#giveUpInbound(found.stream, found.why);
    }
  }

  /** Ends the stream of a peer without an answer. */
  #giveUpInbound({ id, from }: InboundStream, why: string): void {
    this.refuse("ERR", `${why} from=${from}`);
    const stream = this.#streams.get(id);
    if (stream !== undefined) this.end(stream, { isAbrupt: true });
  }

  /** Counts and logs a stream that we cannot use. */
  refuse(level: LogLevel, text: string): void {
    this.#core.metrics.streamsRefused.add();
    this.#core.refuse(level, text);
  }

  // --- Writing and ending ---------------------------------------------------

  write(stream: Stream, message: StreamMessage): void {
    // A namesake in another cluster must not answer for the member whose address it has now.
    const { clusterMark } = this.#core.host;
    const isMarked = message.kind === "ping" && clusterMark !== undefined;
    const body = encodeStreamMessage(
      isMarked ? { ...message, clusterMark } : message,
    );
    this.#writeBytes(stream, atOnce(this.#seal(stream, body)));
  }

  /** Writes a state of many members in pieces. */
  *writeState(stream: Stream, state: PushPull): Chore {
    const { members, metrics } = this.#core;
    const latest = (record: NodeState) =>
      members.get(record.node.name) ?? record;
    const body = yield* encodePushPull(state, latest);
    metrics.sizeLocal.set(body.length);
    if (!this.isOpen(stream)) return;
    const bytes = yield* this.#seal(stream, body);
    if (bytes.buffer !== body.buffer) release(body);
    this.#writeBytes(stream, bytes);
  }

  #seal(stream: Stream, body: Uint8Array): Chore<Uint8Array> {
    const { outbound, reader } = stream;
    const { codecConfig, otherKeys } = this.#core;
    if (outbound === undefined) {
      return sealStream(body, codecConfig, "accepting", reader.otherKey);
    }
    stream.key = outbound.key ?? otherKeys.of(outbound.target.address);
    return sealStream(body, codecConfig, "dialing", stream.key);
  }

  #writeBytes(stream: Stream, bytes: Uint8Array): void {
    if (!this.isOpen(stream)) return;
    this.#core.metrics.tcpSent.add(bytes.length);
    this.#core.emit({ kind: "write", streamId: stream.id, bytes });
  }

  #add(opener: Opener, deadlineMs: number): Stream {
    const { codecConfig, deadlines } = this.#core;
    const role = opener.outbound === undefined ? "accepting" : "dialing";
    const stream: Stream = {
      ...opener,
      id: ++this.#lastId,
      reader: new StreamReader(codecConfig, role),
      timer: deadlines.add(deadlineMs, () => this.#timedOut(stream)),
      isDialed: false,
      key: undefined,
      isComplete: false,
      receivedBytes: 0,
      onKeptOpenEnd: undefined,
    };
    this.#streams.set(stream.id, stream);
    return stream;
  }

  /** Ends a stream of ours without an answer. */
  fail(stream: Stream, why: string): void {
    this.end(stream);
    stream.outbound?.failed(stream, why);
  }

  /** @param how `isAbrupt` if written bytes may be lost */
  end(stream: Stream, how: { readonly isAbrupt?: true } = {}): void {
    const { id, inbound, timer } = stream;
    if (!this.#streams.delete(id)) return;
    if (inbound !== undefined) this.#inbound.delete(id);
    timer.close();
    this.#core.emit({ kind: "close", streamId: id, ...how });
  }

  closeAll(): void {
    for (const stream of [...this.#streams.values()]) this.end(stream);
  }
}
