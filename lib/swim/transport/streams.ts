/**
 * Runs the engine's TCP streams: opens them, reads and writes their messages, and ends them.
 *
 *     outbound   dialing ──▶ connected, our request ──▶ the answer ──▶ closed
 *     inbound    opened ──bytes──▶ a whole request ──▶ our answer ──▶ closed
 *
 * A stream carries one request and at most one answer, and ends at its deadline at the latest. Only
 * watch connections stay open for longer, see `watch_connections.ts`. The code that opens a stream
 * passes an `OutboundRequest` with its callbacks. Most requests are push/pulls, see
 * `push_pull_streams.ts`.
 *
 * Inputs for a stream that has already ended are ignored. Drivers rely on this, because data or an
 * error may still be on its way when the engine closes a stream.
 *
 * Source: memberlist `net.go` (handleConn).
 */

import { FactKind } from "../../facts/kinds.ts";
import { release } from "../../kit/bytes.ts";
import {
  type IncrementalTask,
  runToCompletion,
} from "../../kit/incremental_tasks.ts";
import type { LogLevel } from "../../kit/log.ts";
import {
  MessageType,
  type NodeState,
  type Ping,
  type PushPull,
  type StreamMessage,
  type UserMessage,
} from "../../wire/messages.ts";
import {
  encodePushPull,
  encodeStreamMessage,
  sealStream,
  StreamError,
  StreamReader,
} from "../../wire/stream_frame.ts";
import { isKeyMismatch, WireError } from "../../wire/wire_error.ts";
import type { SwimCore } from "../protocol/core.ts";
import {
  type InboundStream,
  InboundStreams,
  streamDeadlineMs,
} from "./inbound_streams.ts";
import { startKeySearch } from "./key_search.ts";
import type { SwimRecord } from "../protocol/member.ts";
import type { DialFailure, StreamId } from "../output.ts";
import type { NamedAddress } from "./replies.ts";
import type {
  DialListener,
  DialOutcome,
  KeptOpenListener,
  Opener,
  OutboundRequest,
  SendListener,
  Stream,
} from "./stream.ts";

/**
 * Messages up to this size, such as pings, are decoded at once. Longer ones are decoded in an
 * incremental task.
 */
const SHORT_BYTES = 8_192;

/** The mechanisms to which `Streams` passes what happens on streams. */
export interface StreamsHost {
  readonly onDial: DialListener;
  /**
   * Called when a peer asks to keep its stream open as a watch connection.
   *
   * @returns whether we keep it open
   */
  onKeepOpen(stream: Stream, ping: Ping): boolean;
  /** Whether to accept a message that has no cluster mark, or ours. */
  accepts(message: UserMessage): boolean;
  /** Called when a peer starts a push/pull. It must answer and end the stream. */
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

  /** Opens a stream. It fails at the deadline, unless a callback sets `Stream.timer` again. */
  open(outbound: OutboundRequest, deadlineMs: number): void {
    const stream = this.#add({ outbound }, deadlineMs);
    const { address: to } = outbound.target;
    this.#core.emit({ kind: "dial", streamId: stream.id, to });
  }

  /** Pings a member over a new stream, and waits for the ack until `endMs`. */
  ping(
    target: NamedAddress,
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
        // Failed dials are normal for a dead member, so only later errors are logged. They are no
        // error of this node, and also occur while a member restarts.
        const text = `Failed fallback TCP ping: ${why}`;
        if (isDialed) this.#core.log("INFO", text);
        if (isDialed && this.#core.nowMs < endMs) listeners.onClosed?.();
      },
    }, endMs);
  }

  /** Sends a user message over a new stream. The peer closes the stream when it has read it. */
  send(target: NamedAddress, body: Uint8Array, onEnd: SendListener): void {
    const { config, nowMs } = this.#core;
    this.open({
      target,
      begin: (stream) => this.write(stream, { kind: "user", body }),
      answered: (stream, message) =>
        this.fail(
          stream,
          message.kind === "error" ? message.text : "unexpected answer",
        ),
      closed: () => onEnd(undefined),
      failed: (_stream, why) => onEnd(why),
    }, nowMs + config.profile.streamTimeoutMs);
  }

  /** Keeps a stream open without a deadline, as a watch connection, until either side ends it. */
  keepOpen(stream: Stream, onKeptOpenEnd: KeptOpenListener): void {
    this.#inbound.delete(stream.id);
    stream.timer.clear();
    stream.reader.restart();
    stream.isComplete = false;
    stream.onKeptOpenEnd = onKeptOpenEnd;
  }

  /**
   * Ends a watch connection with a goodbye, so that the peer does not mistake the end for a crash.
   */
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
    const { id } = this.#add(
      { inbound },
      streamDeadlineMs(inbound, streamTimeoutMs),
    );
    core.metrics.tcpAccept.add();
    core.log("DEBUG", `Stream connection from=${from}`);
    this.#limitInbound(inbound);
    return id;
  }

  dialed(id: StreamId): void {
    const stream = this.#streams.get(id);
    if (stream?.outbound === undefined || stream.isDialed) return;
    stream.isDialed = true;
    this.#dialEnded(stream.outbound, "connected");
    stream.outbound.begin(stream);
  }

  dialFailed(id: StreamId, failure: DialFailure): void {
    const stream = this.#streams.get(id);
    if (stream?.outbound === undefined) return;
    const outcome = failure.isRefused ? "refused" : "failed";
    this.#dialEnded(stream.outbound, outcome);
    this.fail(stream, failure.why);
  }

  /** Tells the host how a dial has ended. This is the default for `OutboundRequest.onDial`. */
  reportDial(member: SwimRecord | undefined, outcome: DialOutcome): void {
    this.#host.onDial(member, outcome);
  }

  #dialEnded(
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
        this.#partArrived(stream, bytes.length);
        return;
      }
      stream.isComplete = true;
      if (stream.receivedBytes <= SHORT_BYTES) {
        this.#messageArrived(stream, runToCompletion(message));
      } else this.#core.tasks.start(this.#readLong(stream, message));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#unreadable(stream, error);
    }
  }

  *#readLong(
    stream: Stream,
    message: IncrementalTask<StreamMessage>,
  ): IncrementalTask {
    try {
      const read = yield* message;
      if (this.isOpen(stream)) this.#messageArrived(stream, read);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      if (this.isOpen(stream)) this.#unreadable(stream, error);
    }
  }

  #messageArrived(stream: Stream, message: StreamMessage): void {
    // A peer that refuses our key or gives us up still says so, and a seed may be this node itself.
    const isContact = message.kind !== "error" && message.kind !== "released" &&
      (message.kind !== "pushPull" || this.#core.members.liveCount === 1);
    if (isContact) this.#core.silentSinceMs = this.#core.nowMs;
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

  /**
   * Passes an answer to its request. A peer that lacks our key returns an error that is encrypted
   * with its own key; if we have that key too, we repeat the request once with it.
   */
  #answerArrived(
    stream: Stream,
    outbound: OutboundRequest,
    message: StreamMessage,
  ): void {
    if (message.kind === "error" && !outbound.isLastTry) {
      const { otherKeys } = this.#core;
      const { address } = outbound.target;
      otherKeys.recordKey(address, stream.reader.otherKey);
      if (otherKeys.keyOf(address) !== stream.key) {
        const deadlineMs = stream.timer.atMs;
        this.end(stream);
        this.open({ ...outbound, isLastTry: true }, deadlineMs);
        return;
      }
    }
    outbound.answered(stream, message);
  }

  /** Handles the end of the peer's input, or a broken connection. */
  closed(id: StreamId): void {
    const stream = this.#streams.get(id);
    if (stream === undefined || stream.isComplete) return;
    if (stream.onKeptOpenEnd !== undefined) {
      this.#keptOpenEnded(stream, false);
      return;
    }
    if (stream.outbound?.closed !== undefined) {
      this.end(stream);
      stream.outbound.closed();
      return;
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

  /** Ends a watch connection that the peer has closed or misused, and notifies its owner. */
  #keptOpenEnded(stream: Stream, hasSaidGoodbye: boolean): void {
    this.end(stream);
    stream.onKeptOpenEnd?.(hasSaidGoodbye);
  }

  #timedOut(stream: Stream): void {
    const { outbound, inbound, isDialed } = stream;
    if (outbound === undefined) {
      this.#giveUpInbound(inbound, "failed to receive: i/o timeout");
      return;
    }
    if (!isDialed) this.#dialEnded(outbound, "failed");
    const step = isDialed ? "read" : "dial";
    this.fail(stream, `${step} tcp ${outbound.target.address}: i/o timeout`);
  }

  /**
   * Handles bytes that do not decode. An inbound peer gets an error message only for a
   * `StreamError`, which is a failure in an outer layer such as encryption.
   */
  #unreadable(stream: Stream, error: WireError): void {
    const core = this.#core;
    const { outbound, inbound } = stream;
    if (isKeyMismatch(error)) core.metrics.decryptFailed.add();
    if (stream.onKeptOpenEnd !== undefined) {
      this.#keptOpenEnded(stream, false);
      return;
    }
    if (outbound !== undefined) {
      const { name, address } = outbound.target;
      core.noteUnreadable(error, address, name);
      const why = error.detail;
      if (error.code === "badKey" && !outbound.isLastTry) {
        startKeySearch(core, this, { stream, outbound, why });
      } else {
        this.fail(stream, why);
      }
      return;
    }
    const { from } = inbound;
    // The source port of a connection is arbitrary, so only the IP address is recorded.
    const host = from.slice(0, from.lastIndexOf(":"));
    core.noteUnreadable(error, host);
    this.refuse("ERR", `${error.detail} from=${from}`);
    if (error instanceof StreamError) {
      this.write(stream, { kind: "error", text: error.answer });
    }
    this.end(stream);
  }

  // --- Inbound requests -----------------------------------------------------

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
          this.refuse(
            "WARN",
            `Got ping for unexpected node ${node} from=${from}`,
          );
        }
        break;
      }
      case "pushPull":
        this.#host.onState(stream, message, from);
        return;
      case "user": {
        const { body, clusterMark } = message;
        if (core.isOtherCluster(clusterMark)) {
          this.refuse("WARN", `Got a message of another cluster from=${from}`);
        } else if (body.length > 0 && this.#host.accepts(message)) {
          core.emit({ kind: "hostMessage", body, from });
        }
        break;
      }
      case "ack":
      case "released":
      case "error": {
        const type = MessageType[kind];
        this.refuse("ERR", `Received invalid msgType (${type}) from=${from}`);
      }
    }
    this.end(stream);
  }

  /**
   * Handles an incomplete message. An inbound stream gets a later deadline for its progress, and
   * other inbound streams are closed if the limits require it.
   */
  #partArrived(stream: Stream, bytes: number): void {
    const { inbound, timer } = stream;
    if (stream.onKeptOpenEnd !== undefined) {
      // A watch connection has no deadline and only carries a short goodbye, so limit its bytes.
      const isLong = stream.receivedBytes > SHORT_BYTES;
      if (isLong) this.#keptOpenEnded(stream, false);
      return;
    }
    if (inbound === undefined) return;
    const { config } = this.#core;
    this.#inbound.received(inbound, bytes);
    timer.set(streamDeadlineMs(inbound, config.profile.streamTimeoutMs));
    this.#limitInbound(inbound);
  }

  #limitInbound(newcomer: InboundStream): void {
    const { nowMs } = this.#core;
    for (let found; (found = this.#inbound.nextEviction(newcomer, nowMs));) {
      this.#giveUpInbound(found.stream, found.why);
    }
  }

  /** Aborts an inbound stream without an answer. */
  #giveUpInbound({ id, from }: InboundStream, why: string): void {
    this.refuse("ERR", `${why} from=${from}`);
    const stream = this.#streams.get(id);
    if (stream !== undefined) this.end(stream, { isAbrupt: true });
  }

  /** Counts and logs a stream that we cannot use. */
  refuse(level: LogLevel, text: string): void {
    this.#core.metrics.streamsRefused.add();
    this.#core.logRejected(level, text);
  }

  // --- Writing and ending ---------------------------------------------------

  write(stream: Stream, message: StreamMessage): void {
    // The mark stops a node of another cluster, with the same name and address, from answering.
    const { clusterMark } = this.#core.host;
    const isMarked = (message.kind === "ping" || message.kind === "user") &&
      clusterMark !== undefined;
    const body = encodeStreamMessage(
      isMarked ? { ...message, clusterMark } : message,
    );
    this.#writeBytes(stream, runToCompletion(this.#seal(stream, body)));
  }

  /** Encodes and writes a push/pull state as an incremental task, because it may be large. */
  *writeState(stream: Stream, state: PushPull): IncrementalTask {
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

  #seal(stream: Stream, body: Uint8Array): IncrementalTask<Uint8Array> {
    const { outbound, reader } = stream;
    const { codecConfig, otherKeys } = this.#core;
    if (outbound === undefined) {
      return sealStream(body, codecConfig, "accepting", reader.otherKey);
    }
    stream.key = outbound.key ?? otherKeys.keyOf(outbound.target.address);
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

  /** Ends a stream, and reports the failure to its request if the stream is outbound. */
  fail(stream: Stream, why: string): void {
    this.end(stream);
    stream.outbound?.failed(stream, why);
  }

  /**
   * Closes a stream. Does nothing if it has already ended.
   *
   * @param how `isAbrupt` closes it without waiting for written bytes to be sent
   */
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
