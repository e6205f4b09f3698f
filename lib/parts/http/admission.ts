/**
 * Admission control of the HTTP port: it limits connections, streams and buffered responses.
 *
 * - A client that sends or reads nothing for too long loses its connection.
 * - When all slots are taken, a new connection may evict one that is waiting for its client. The
 *   victim is the oldest waiting connection of the source that has the most of them. A connection
 *   that is waiting for the agent, or has a stream, is never evicted.
 * - A stream beyond the limit is refused. One source gets at most half of the streams, unless it is
 *   this machine, where a proxy may run.
 * - If the responses being sent take too much memory, the connections with the oldest responses are
 *   closed.
 */

import type { Caller } from "../../access/permissions.ts";
import { monotonicMs, setPeerTimeout } from "../../system/clock.ts";
import { CONNECTIONS, type ScaleLimit } from "../../net/connection_budget.ts";
import { ClientSlots } from "../../rpc/client_slots.ts";
import type { HttpLimits } from "./limits.ts";
import type { BodySegments, HttpPeer } from "./message.ts";
import type { HttpMetrics } from "./metrics.ts";
import { HttpProblem } from "./problem.ts";

/** The interval between two scans for connections that have passed their deadlines, ms. */
const SWEEP_INTERVAL_MS = 1_000;
/** How long a closing port waits for the last responses to be sent, ms. */
const CLOSE_LIMIT_MS = 1_000;
/** How long a refused client should wait before it asks for a stream again, s. */
const RETRY_AFTER = "10";

/** The share of the slots that streams may take, if the limit on open files reduces the slots. */
const STREAMS_SHARE = 0.75;

/** What admission control needs from a connection; see `connection.ts`. */
export interface AdmittedConnection {
  /** When its current phase times out; `Infinity` if the phase has no timeout. */
  readonly deadlineMs: number;
  /** Moves the deadline later. */
  extendDeadline(ms: number): void;
  /** Closes the connection after the current response. */
  end(): void;
  /** Closes the connection immediately. */
  drop(): void;
}

export class Admission {
  readonly #slots: ClientSlots<AdmittedConnection>;
  readonly #fit: ScaleLimit;
  /** The open streams and long polls. The key is a function that ends one, the value its source. */
  readonly #streams = new Map<(reason: string) => void, string>();
  /** The response that each connection is sending, the oldest first. */
  readonly #answers = new Map<AdmittedConnection, BodySegments>();
  /** For each buffer, how many segments of these responses refer to it. */
  readonly #uses = new Map<ArrayBufferLike, number>();
  #answerBytes = 0;
  readonly #sweeper: ReturnType<typeof setInterval>;
  /** When the last scan for overdue connections ran. */
  #sweptMs = monotonicMs();
  #onEmpty = () => {};

  constructor(readonly limits: HttpLimits, readonly metrics: HttpMetrics) {
    const { connectionsMax, connectionsPerSourceMax } = limits;
    this.#fit = CONNECTIONS.claim("http", connectionsMax);
    this.#slots = new ClientSlots({
      clientsMax: connectionsMax,
      unauthenticatedMax: connectionsMax,
      unauthenticatedPerSourceMax: connectionsPerSourceMax,
    }, this.#fit);
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_INTERVAL_MS);
  }

  /** The memory of all responses that are being sent. A shared buffer counts once. */
  get answerBytes(): number {
    return this.#answerBytes;
  }

  /**
   * Gives a connection a slot, if necessary by evicting another connection.
   *
   * @returns false if there is no slot; the connection is then dropped
   */
  admit(connection: AdmittedConnection, source: string): boolean {
    const outcome = this.#slots.allocate(connection, source);
    const isPlaced = outcome.kind === "placed";
    const loser = isPlaced ? outcome.evicted : connection;
    if (loser !== undefined) {
      this.metrics.refusals.add();
      loser.drop();
    }
    this.metrics.connections.set(this.#slots.size);
    return isPlaced;
  }

  /**
   * A busy connection is waiting for the agent rather than for its client, and is never evicted.
   */
  setBusy(connection: AdmittedConnection, isBusy: boolean): void {
    if (isBusy) this.#slots.hold(connection);
    else this.#slots.release(connection);
  }

  /**
   * Accounts for the response that a connection is sending. If responses then take too much memory,
   * it drops the connections with the oldest ones. Streams are not counted.
   *
   * @param segments the bytes of the response; empty when it has been sent
   */
  setAnswer(connection: AdmittedConnection, segments: BodySegments): void {
    this.#count(this.#answers.get(connection) ?? [], -1);
    this.#answers.delete(connection);
    if (segments.length === 0) return;
    this.#answers.set(connection, segments);
    this.#count(segments, 1);
    this.setBusy(connection, false);
    for (const oldest of this.#answers.keys()) {
      const isEnough = this.answerBytes <= this.limits.sendingBytesMax;
      if (isEnough || oldest === connection) return;
      this.metrics.timeouts.add();
      oldest.drop();
    }
  }

  #count(segments: BodySegments, change: 1 | -1): void {
    for (const { buffer } of segments) {
      const uses = (this.#uses.get(buffer) ?? 0) + change;
      if (uses === 0) this.#uses.delete(buffer);
      else this.#uses.set(buffer, uses);
      const isFirstOrLast = uses === (change === 1 ? 1 : 0);
      if (isFirstOrLast) this.#answerBytes += change * buffer.byteLength;
    }
  }

  /** Frees the slot of a connection that has closed. */
  remove(connection: AdmittedConnection): void {
    this.setAnswer(connection, []);
    this.#slots.remove(connection);
    this.metrics.connections.set(this.#slots.size);
    if (this.#slots.size === 0) this.#onEmpty();
  }

  #sweep(): void {
    const nowMs = monotonicMs();
    const lateMs = Math.max(0, nowMs - this.#sweptMs - SWEEP_INTERVAL_MS);
    this.#sweptMs = nowMs;
    for (const connection of this.#slots.all()) {
      // If this process was paused, that time must not count against its clients.
      connection.extendDeadline(lateMs);
      if (nowMs <= connection.deadlineMs) continue;
      this.metrics.timeouts.add();
      connection.drop();
    }
  }

  /** See `Call.reserveStream`. */
  reserveStream(
    { source }: HttpPeer,
    { isLocal }: Caller,
    end: (reason: string) => void,
  ): () => void {
    const { connectionsMax, streamsMax: wanted } = this.limits;
    // Streams are never evicted, so with fewer slots some must stay free for other requests.
    const slots = this.#fit(connectionsMax);
    const streamsMax = slots < connectionsMax
      ? Math.min(wanted, Math.floor(slots * STREAMS_SHARE))
      : wanted;
    const ofSource = isLocal
      ? 0
      : [...this.#streams.values()].filter((each) => each === source).length;
    if (this.#streams.size >= streamsMax || ofSource >= streamsMax / 2) {
      const remedy = streamsMax < wanted
        ? "a higher limit of open files for the agent allows more, after a restart"
        : "http.max_streams in the agent's configuration allows more, after `serf reload`";
      throw new HttpProblem(
        503,
        `${this.#streams.size} of ${streamsMax} streams are open; ${remedy}`,
        { headers: { "Retry-After": RETRY_AFTER } },
      );
    }
    this.#streams.set(end, source);
    this.metrics.streams.set(this.#streams.size);
    return () => {
      this.#streams.delete(end);
      this.metrics.streams.set(this.#streams.size);
    };
  }

  /**
   * Ends all streams and long polls, and closes each connection after its response or after 1 s.
   */
  async close(): Promise<void> {
    clearInterval(this.#sweeper);
    for (const end of [...this.#streams.keys()]) end("This port is closing");
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onEmpty = resolve;
    for (const connection of this.#slots.all()) connection.end();
    if (this.#slots.size === 0) return;
    const cancelLimit = setPeerTimeout(CLOSE_LIMIT_MS, resolve);
    await promise;
    cancelLimit();
    for (const connection of this.#slots.all()) connection.drop();
  }
}
