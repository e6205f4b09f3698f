/**
 * Streams of the simulated network: dialing, bytes in order, closing, breaking.
 *
 *     dialer                              acceptor
 *       dial ------- syn --------------->   (process down: refused; machine down: silence)
 *       handleDialed <---- dialed -------   handleStreamOpened
 *       write ------ data -------------->   handleStreamData
 *       handleStreamData <-- data -------   write
 *       handleStreamClosed <-- closed ---   close, or a crash
 *
 * The kernel of a paused node still answers the dial. When a chunk meets a cut
 * link, the whole stream becomes silent: neither end is told, and the engines
 * must give up by themselves. Within the times that matter here, TCP sees a
 * partition the same way. A stream that breaks is closed at both ends after
 * some of its bytes.
 *
 * A machine that goes down closes nothing: its streams become silent. A firewall
 * refuses dials, and resets a stream at the end that sends something through it.
 */

import { assert, defined } from "../kit/assert.ts";
import type { StreamId } from "../swim/output.ts";
import type { VirtualClock } from "./clock.ts";
import type { Network } from "./network.ts";
import {
  type NodeInput,
  SimConnection,
  type SimNode,
  type StreamEnd,
} from "./node.ts";
import type { SimEngine } from "./sim_engine.ts";

/** Why a dial failed when no process has the port. */
const REFUSED = "connect: connection refused";
/** How long the kernel waits for an answer to a dial, ms. */
const DIAL_TIMEOUT_MS = 30_000;
/** Range of the ports of dialing sockets. */
const EPHEMERAL_PORT_MIN = 32_768;
const EPHEMERAL_PORTS = 28_232;

/** Tells the engine at the end of a stream what has happened to it. */
type Arrival = (engine: SimEngine, id: StreamId, clockMs: number) => void;

export class SimStreams {
  readonly #clock: VirtualClock<() => void>;
  readonly #network: Network;
  readonly #offer: (input: NodeInput, node: SimNode) => void;
  #dials = 0;

  /** @param offer gives an input to a node, now or when its pause ends */
  constructor(
    clock: VirtualClock<() => void>,
    network: Network,
    offer: (input: NodeInput, node: SimNode) => void,
  ) {
    this.#clock = clock;
    this.#network = network;
    this.#offer = offer;
  }

  // --- Outputs of engines ---------------------------------------------------

  /** @param to the node at the dialed address, if any */
  dial(node: SimNode, id: StreamId, to: SimNode | undefined): void {
    node.traffic.streamsOut++;
    const network = this.#network;
    const breakBytes = network.streamBreakBytes(node.index);
    // If no node has the address, the dialer stands in for the acceptor, which is never used.
    const acceptor = to ?? node;
    const connection = new SimConnection(node, acceptor, breakBytes);
    const { dialer } = connection;
    dialer.startedMs = this.#clock.nowMs;
    this.#open(dialer);
    this.#setId(dialer, id);
    const delayMs = network.handshakeDelayMs(node.index, acceptor.index);
    if (to === undefined || delayMs === undefined) this.#fail(dialer);
    else {
      const atMs = this.#clock.nowMs + delayMs;
      this.#clock.at(atMs, () => this.#onSyn(connection.acceptor));
    }
  }

  write(node: SimNode, id: StreamId, bytes: Uint8Array): void {
    const end = node.streams.get(id);
    if (end === undefined) return;
    assert(
      end.isConnected,
      `${node.name} writes to stream ${id} after it was dialed`,
    );
    const { connection, other } = end;
    node.traffic.streamBytesOut += bytes.length;
    for (let start = 0; start < bytes.length && !connection.isSilent;) {
      const length = this.#network.chunkBytes(node.index, bytes.length - start);
      const passing = Math.min(length, connection.bytesLeft);
      connection.bytesLeft -= passing;
      if (passing > 0) {
        const chunk = bytes.slice(start, start + passing);
        this.#send(
          other,
          (engine, id, clockMs) => engine.handleStreamData(id, chunk, clockMs),
        );
      }
      if (passing < length) this.#break(connection);
      start += length;
    }
  }

  close(node: SimNode, id: StreamId): void {
    const end = node.streams.get(id);
    if (end !== undefined) this.#close(end);
  }

  /** Closes all streams of a process that ended, as its kernel does if the machine still runs. */
  crash(node: SimNode): void {
    for (const end of [...node.connections]) {
      if (!node.hasMachine) end.connection.isSilent = true;
      this.#close(end);
    }
  }

  /** Simulates a firewall that resets a node's streams at both ends, or silently drops them. */
  reset(node: SimNode, isSilent: boolean): void {
    for (const { connection } of node.connections) {
      const { dialer, acceptor } = connection;
      const isEstablished = dialer.isConnected && acceptor.isConnected;
      if (!isEstablished || connection.isSilent) continue;
      this.#network.counts.reset++;
      if (!isSilent) {
        for (const end of [dialer, acceptor]) this.#sendEnd(end);
      }
      connection.isSilent = true;
    }
  }

  // --- On the way -----------------------------------------------------------

  /** The kernel of the acceptor handles a new connection. */
  #onSyn(acceptor: StreamEnd): void {
    const { node, other: dialer } = acceptor;
    if (!dialer.isOpen) return;
    if (node.address !== acceptor.connection.address) {
      this.#fail(dialer);
      return;
    }
    const isRefused = this.#network.refuses(dialer.node.index, node.index);
    if (isRefused) this.#network.counts.refusal++;
    if (!node.isUp && !node.hasMachine) {
      this.#fail(dialer);
      return;
    }
    if (!node.isUp || isRefused || this.#network.meetsFirewall(node.index)) {
      const { index } = dialer.node;
      this.#fail(dialer, this.#network.handshakeDelayMs(node.index, index));
      return;
    }
    this.#open(acceptor);
    this.#send(dialer, (engine, id, clockMs) => {
      this.#connected(dialer);
      engine.handleDialed(id, clockMs);
    }, { isHandshake: true });
    this.#deliverTo(acceptor, (engine, clockMs) => {
      const port = EPHEMERAL_PORT_MIN + this.#dials++ % EPHEMERAL_PORTS;
      const from = `${dialer.node.ip}:${port}`;
      this.#setId(acceptor, engine.handleStreamOpened(from, clockMs));
      this.#connected(acceptor);
    });
  }

  #connected(end: StreamEnd): void {
    end.isConnected = true;
    end.startedMs = this.#clock.nowMs;
  }

  /** Delivers an input to the engine at one end, unless it has closed the stream by then. */
  #deliverTo(
    end: StreamEnd,
    input: (engine: SimEngine, clockMs: number) => void,
  ): void {
    this.#offer({
      kind: "stream",
      deliver(engine, clockMs) {
        if (!end.isOpen) return false;
        input(engine, clockMs);
        return true;
      },
    }, end.node);
  }

  #open(end: StreamEnd): void {
    end.isOpen = true;
    end.node.connections.add(end);
  }

  #setId(end: StreamEnd, id: StreamId): void {
    end.id = id;
    end.node.streams.set(id, end);
  }

  #close(end: StreamEnd): void {
    this.#forget(end);
    if (end.other.isOpen) this.#sendEnd(end.other);
  }

  #forget(end: StreamEnd): void {
    end.isOpen = false;
    if (end.id !== undefined) end.node.streams.delete(end.id);
    end.node.connections.delete(end);
  }

  #break(connection: SimConnection): void {
    this.#network.counts.streamBreak++;
    this.#sendEnd(connection.dialer);
    this.#sendEnd(connection.acceptor);
    connection.isSilent = true;
  }

  /** @param refusedMs how long the refusal takes, ms; without one the dial times out */
  #fail(dialer: StreamEnd, refusedMs?: number): void {
    const isRefused = refusedMs !== undefined;
    const reason = isRefused ? REFUSED : "i/o timeout";
    const why = `dial tcp ${dialer.connection.address}: ${reason}`;
    const atMs = this.#clock.nowMs + (refusedMs ?? DIAL_TIMEOUT_MS);
    this.#arrive(atMs, dialer, (engine, id, clockMs) => {
      this.#forget(dialer);
      engine.handleDialFailed(id, { why, isRefused }, clockMs);
    });
  }

  #sendEnd(to: StreamEnd): void {
    this.#send(to, (engine, id, clockMs) => {
      this.#forget(to);
      engine.handleStreamClosed(id, clockMs);
    });
  }

  /** Sends a firewall's reset back to the end that tried to send through it. */
  #reject(end: StreamEnd, delayMs: number): void {
    const atMs = Math.max(end.latestMs, this.#clock.nowMs + delayMs);
    this.#arrive(atMs, end, (engine, id, clockMs) => {
      this.#forget(end);
      engine.handleStreamClosed(id, clockMs);
    });
  }

  /** Sends one chunk to an end of a stream. It cannot overtake an earlier chunk. */
  #send(to: StreamEnd, arrival: Arrival, { isHandshake = false } = {}): void {
    const { connection, node, other } = to;
    if (connection.isSilent) return;
    const delayMs = isHandshake
      ? this.#network.handshakeDelayMs(other.node.index, node.index)
      : this.#network.streamDelayMs(other.node.index, node.index);
    if (delayMs === undefined) {
      connection.isSilent = true;
      return;
    }
    if (this.#network.meetsFirewall(node.index)) {
      connection.isSilent = true;
      if (other.isConnected) this.#reject(other, 2 * delayMs);
      return;
    }
    to.latestMs = Math.max(to.latestMs, this.#clock.nowMs + delayMs);
    this.#arrive(to.latestMs, to, arrival);
  }

  #arrive(atMs: number, end: StreamEnd, arrival: Arrival): void {
    const input = (engine: SimEngine, clockMs: number) =>
      arrival(engine, defined(end.id, "the opening comes first"), clockMs);
    this.#clock.at(atMs, () => this.#deliverTo(end, input));
  }
}
