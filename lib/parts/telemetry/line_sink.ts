/**
 * Sends lines of metrics to another program without ever blocking the node.
 *
 *                  push (lines wait, or are dropped and counted)
 *                    │ every 100 ms, or when many wait
 *     idle ──▶ sending ──▶ idle
 *                │ cannot connect or send, or the receiver hung up
 *                └──▶ backoff ──5 s──▶ idle
 *
 * During the backoff, lines are dropped, because old values would only delay new ones. At most
 * `LINES_WAITING_MAX` lines wait, however slow the receiver is; further lines are dropped. Dropped
 * lines are counted and reported later, never within `push`, because reporting changes a metric,
 * which would call `push` again.
 *
 * A receiver that is replaced causes no error over UDP, and over TCP only after many minutes. So
 * the sink regularly asks whether the receiver's name has another address, and then reconnects.
 *
 * We use no statsd package: the format is a single line (`metric_name.ts`), and the remainder is
 * these rules for a slow receiver.
 *
 * Source: armon/go-metrics `statsd.go`, `statsite.go` (flushMetrics).
 */

import { concatBytes, utf8Bytes } from "../../kit/bytes.ts";
import type { LogLevel } from "../../kit/log.ts";
import { reportError } from "../../platform/mod.ts";

/** The longest time that a line waits for others to fill its packet, ms. */
const FLUSH_INTERVAL_MS = 100;
/** When this many lines wait, they are sent without waiting for the timer. */
const FLUSH_AT_LINES = 256;
export const LINES_WAITING_MAX = 4_096;
const BACKOFF_MS = 5_000;
/** How often the receiver's name is looked up again, ms. */
const LOOKUP_INTERVAL_MS = 30_000;
/** How long `close` waits for the last lines to be sent, ms. */
const CLOSE_LIMIT_MS = 200;

export interface LineConnection {
  write(bytes: Uint8Array): Promise<unknown>;
  /** Settles when the other side ends the connection; absent for datagrams. */
  readonly ended?: Promise<unknown>;
  /** Resolves with whether the receiver's name no longer has the address in use. It never rejects. */
  hasMoved(): Promise<boolean>;
  close(): void;
}

export interface LineSinkOptions {
  /** The receiver as the log names it: `statsd at 127.0.0.1:8125`. */
  readonly target: string;
  /** The largest write, bytes. A longer line is dropped. */
  readonly packetBytesMax: number;
  /**
   * Opens a new connection.
   *
   * @throws {Error} if the receiver cannot be reached now
   */
  connect(): Promise<LineConnection>;
  log(level: LogLevel, text: string): void;
  /**
   * Called with the number of lines dropped since the last call. It is never called within `push`.
   */
  onDropped(count: number): void;
}

export class LineSink {
  readonly #options: LineSinkOptions;
  #state: "idle" | "sending" | "backoff" | "closed" = "idle";
  #lines: Uint8Array[] = [];
  #dropped = 0;
  #connection: LineConnection | undefined;
  /** The timer of the next flush, or of the end of the backoff. */
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The timer of the next lookup. It runs while there is a connection. */
  #lookupTimer: ReturnType<typeof setTimeout> | undefined;
  #sending: Promise<void> = Promise.resolve();
  /** The last logged error, which is not logged again; absent while sending works. */
  #lastError: string | undefined;

  constructor(options: LineSinkOptions) {
    this.#options = options;
  }

  /** Sends the line soon, or drops it. The line must end with its newline. */
  push(line: string): void {
    const bytes = utf8Bytes(line);
    const isTaken = (this.#state === "idle" || this.#isSending) &&
      this.#lines.length < LINES_WAITING_MAX &&
      bytes.length <= this.#options.packetBytesMax;
    if (!isTaken) {
      this.#dropped++;
      return;
    }
    this.#lines.push(bytes);
    if (this.#state !== "idle") return;
    if (this.#lines.length >= FLUSH_AT_LINES) this.#flush();
    else this.#timer ??= setTimeout(() => this.#flush(), FLUSH_INTERVAL_MS);
  }

  /** Sends the waiting lines, for at most 200 ms, and closes the connection. */
  async close(): Promise<void> {
    if (this.#state === "closed") return;
    if (this.#state === "idle" && this.#lines.length > 0) this.#flush();
    const { promise: isLate, resolve } = Promise.withResolvers<void>();
    const limit = setTimeout(resolve, CLOSE_LIMIT_MS);
    await Promise.race([this.#sending, isLate]);
    clearTimeout(limit);
    this.#stopTimer();
    this.#state = "closed";
    this.#lines = [];
    this.#disconnect();
  }

  // --- Inside ---------------------------------------------------------------

  #flush(): void {
    this.#stopTimer();
    this.#state = "sending";
    this.#sending = this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    // This yields first, so that `onDropped` does not run inside `push`.
    await Promise.resolve();
    try {
      this.#connection ??= await this.#connect();
      const dropped = this.#dropped;
      this.#dropped = 0;
      if (dropped > 0) this.#options.onDropped(dropped);
      for (let packet; (packet = this.#takePacket()) !== undefined;) {
        await this.#connection?.write(packet);
      }
      if (this.#isSending) this.#state = "idle";
    } catch (error) {
      // In any other state, `close` or the end of the connection has already dealt with it.
      if (this.#isSending) this.#fail((error as Error).message);
    }
  }

  get #isSending(): boolean {
    return this.#state === "sending";
  }

  async #connect(): Promise<LineConnection> {
    const { connect, log, target } = this.#options;
    const connection = await connect();
    if (!this.#isSending) {
      connection.close();
      throw new Error("Closed meanwhile");
    }
    connection.ended?.then(() => {
      if (this.#connection === connection) this.#fail("connection closed");
    }).catch(reportError);
    this.#scheduleLookup(connection);
    if (this.#lastError !== undefined) {
      log("INFO", `agent: Sending metrics to ${target} again`);
      this.#lastError = undefined;
    }
    return connection;
  }

  #scheduleLookup(connection: LineConnection): void {
    this.#lookupTimer = setTimeout(
      () => this.#followName(connection).catch(reportError),
      LOOKUP_INTERVAL_MS,
    );
  }

  async #followName(connection: LineConnection): Promise<void> {
    const hasMoved = await connection.hasMoved();
    if (this.#connection !== connection) return;
    if (!hasMoved) return this.#scheduleLookup(connection);
    // A write may hang at the old address. Otherwise the next lines open a new connection.
    if (this.#isSending) return this.#fail("its name has a new address");
    this.#disconnect();
    const { log, target } = this.#options;
    log("INFO", `agent: Following ${target} to its new address`);
  }

  #disconnect(): void {
    clearTimeout(this.#lookupTimer);
    this.#connection?.close();
    this.#connection = undefined;
  }

  /** Removes as many waiting lines as fit into one write. */
  #takePacket(): Uint8Array | undefined {
    if (this.#lines.length === 0) return undefined;
    let left = this.#options.packetBytesMax;
    const end = this.#lines.findIndex(({ length }) => (left -= length) < 0);
    return concatBytes(this.#lines.splice(0, end < 0 ? Infinity : end));
  }

  /** Drops the connection and the waiting lines, and starts the backoff. */
  #fail(why: string): void {
    if (this.#state === "closed") return;
    this.#state = "backoff";
    this.#disconnect();
    this.#dropped += this.#lines.length;
    this.#lines = [];
    this.#stopTimer();
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#state = "idle";
    }, BACKOFF_MS);
    if (why === this.#lastError) return;
    this.#lastError = why;
    this.#options.log(
      "WARN",
      `agent: Cannot send metrics to ${this.#options.target}: ${why}`,
    );
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}
