/**
 * Who may stay at the HTTP port.
 *
 * - A client that sends or accepts nothing for too long loses its connection.
 * - A connection that waits for its client, to send or to read, may be closed for a newcomer,
 *   the oldest of the source with the most of them first. One that waits for the agent, or has
 *   a stream, keeps its place.
 * - A stream that finds no place is refused. One source gets at most half of them, except for
 *   this machine, where a proxy may run.
 * - If the answers that are being sent take too much memory, the readers that have been at it
 *   for longest lose their connections.
 */

import type { Caller } from "../../access/rights.ts";
import { monotonicMs, setPeerTimeout } from "../../net/clock.ts";
import { CONNECTIONS, type Fit } from "../../net/connection_budget.ts";
import { ClientSlots } from "../../control/client_slots.ts";
import type { HttpLimits } from "./limits.ts";
import type { HttpPeer, Pieces } from "./message.ts";
import type { HttpMetrics } from "./metrics.ts";
import { Problem } from "./problem.ts";

/** Time between searches for overdue connections, ms. */
const SWEEP_INTERVAL_MS = 1_000;
/** How long the port waits for answers when it closes, ms. */
const CLOSE_LIMIT_MS = 1_000;
/** What clients wait before they ask for a stream again, s. */
const RETRY_AFTER = "10";

/** The part of the connections that may be streams if the process may open few files. */
const STREAMS_SHARE = 0.75;

/** A connection; see `connection.ts`. */
export interface Client {
  /** When it exceeds the limit of its present phase; `Infinity` if it has none. */
  deadlineMs: number;
  /** Ends it after the answer that is being sent. */
  end(): void;
  /** Ends it immediately. */
  drop(): void;
}

export class Admission {
  readonly #slots: ClientSlots<Client>;
  readonly #fit: Fit;
  /** Streams and waiting requests, by a function that ends each; the value is its source. */
  readonly #streams = new Map<(reason: string) => void, string>();
  /** What each connection is being sent; the answer that was begun first at the front. */
  readonly #answers = new Map<Client, Pieces>();
  /** How many of these answers have a piece. */
  readonly #uses = new Map<ArrayBufferLike, number>();
  /** The memory of all answers that are being sent; what several share counts once. */
  answerBytes = 0;
  readonly #sweeper: ReturnType<typeof setInterval>;
  /** When the last search for overdue connections was. */
  #sweptMs = monotonicMs();
  #onEmpty = () => {};

  constructor(readonly limits: HttpLimits, readonly metrics: HttpMetrics) {
    const { connectionsMax, connectionsPerSourceMax } = limits;
    this.#fit = CONNECTIONS.claim("http", connectionsMax);
    this.#slots = new ClientSlots({
      clientsMax: connectionsMax,
      strangersMax: connectionsMax,
      strangersPerSourceMax: connectionsPerSourceMax,
    }, this.#fit);
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_INTERVAL_MS);
  }

  /** @returns whether the connection has got a place, perhaps that of another one */
  admit(connection: Client, source: string): boolean {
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

  /** The agent has work to do for the client, or only waits for it. */
  setBusy(connection: Client, isBusy: boolean): void {
    if (isBusy) this.#slots.hold(connection);
    else this.#slots.release(connection);
  }

  /** @param pieces the answer that is being sent, unless it is a stream; none after its end */
  setAnswer(connection: Client, pieces: Pieces): void {
    this.#count(this.#answers.get(connection) ?? [], -1);
    this.#answers.delete(connection);
    if (pieces.length === 0) return;
    this.#answers.set(connection, pieces);
    this.#count(pieces, 1);
    this.setBusy(connection, false);
    for (const oldest of this.#answers.keys()) {
      const isEnough = this.answerBytes <= this.limits.sendingBytesMax;
      if (isEnough || oldest === connection) return;
      this.metrics.timeouts.add();
      oldest.drop();
    }
  }

  #count(pieces: Pieces, change: 1 | -1): void {
    for (const { buffer } of pieces) {
      const uses = (this.#uses.get(buffer) ?? 0) + change;
      if (uses === 0) this.#uses.delete(buffer);
      else this.#uses.set(buffer, uses);
      const isFirstOrLast = uses === (change === 1 ? 1 : 0);
      if (isFirstOrLast) this.answerBytes += change * buffer.byteLength;
    }
  }

  /** The connection has ended. */
  remove(connection: Client): void {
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
      // The time in which this process did not run is not that of its clients.
      connection.deadlineMs += lateMs;
      if (nowMs <= connection.deadlineMs) continue;
      this.metrics.timeouts.add();
      connection.drop();
    }
  }

  /** See `Call.enter`. */
  reserveStream(
    { source }: HttpPeer,
    { isLocal }: Caller,
    end: (reason: string) => void,
  ): () => void {
    const { connectionsMax, streamsMax: wanted } = this.limits;
    // Streams keep their places, so a smaller table still needs room for other requests.
    const slots = this.#fit(connectionsMax);
    const streamsMax = slots < connectionsMax
      ? Math.min(wanted, Math.floor(slots * STREAMS_SHARE))
      : wanted;
    const ofSource = isLocal
      ? 0
      : [...this.#streams.values()].filter((each) => each === source).length;
    if (this.#streams.size >= streamsMax || ofSource >= streamsMax / 2) {
      const remedy = streamsMax < wanted
        ? "a higher limit of open files for the agent"
        : "http.max_streams in the agent's configuration";
      throw new Problem(
        503,
        `${this.#streams.size} of ${streamsMax} streams are open; ` +
          `${remedy} allows more`,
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

  /** Ends all streams and waiting requests, then the connections after their answers. */
  async close(): Promise<void> {
    clearInterval(this.#sweeper);
    for (const end of [...this.#streams.keys()]) end("This port closes");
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
