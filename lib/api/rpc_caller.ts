/**
 * The connection of an RPC client. It sends requests, and matches responses and stream records to
 * them by their sequence number.
 *
 * While we wait for the agent, we send keep-alives, so that firewalls remember it, and so that TCP reports
 * it if it is dead. A missing response never closes it, because the agent may only be paused.
 * A keep-alive is a `stop` of stream 0, which no stream has: every agent answers it for every
 * token, and logs nothing. TCP's own keep-alive will not do, because `Deno.TcpConn` cannot set its
 * times, and Node's gives up after an outage of 10 s.
 */

import { setPeerTimeout } from "../system/clock.ts";
import { writeAll } from "../system/io.ts";
import type { Conn } from "../platform/contract.ts";
import { type ClientOutput, ClientSession } from "../rpc/client_session.ts";
import { RpcErrorText } from "../rpc/protocol.ts";
import { decodeBody, type Request } from "../rpc/request.ts";
import { stop } from "../rpc/requests.ts";
import { reportError } from "../platform/mod.ts";
import { CLIENT_CLOSED } from "../kit/wording.ts";

const READ_BYTES = 65_536;

/** How long the agent may be silent before we send a keep-alive, ms. Source: Go's `net.Dialer`. */
const KEEP_ALIVE_MS = 15_000;
/**
 * How much longer it may be silent while a request waits, ms. The agent reads nothing meanwhile,
 * and logs an error if it answers a keep-alive after the client has gone. The sum exceeds the minute
 * for which `readEvents` can wait.
 */
const REQUEST_GRACE_MS = 50_000;
/** After this many keep-alives without a byte from the agent, we send no more until one arrives. */
const KEEP_ALIVES_MAX = 120;

/** The error for a port that answers our plaintext with a TLS alert. */
const NEEDS_TLS =
  `${CLIENT_CLOSED}: this port speaks TLS, so its address must begin with tls://`;
/** The record type and major version of a TLS alert. No RPC response begins with these bytes. */
const TLS_ALERT = [21, 3];

/** The agent does not know this command. */
export class UnsupportedCommandError extends Error {
  override name = "UnsupportedCommandError";
}

/** The agent refused a request. */
export class RpcRefusedError extends Error {
  /** @param body the body that the agent sent with the error, such as a key report */
  constructor(message: string, readonly body: Uint8Array | undefined) {
    super(message);
  }
}

/** Receives the records of a stream, with the number of that stream. */
type RecordListener = (record: Uint8Array, seq: bigint) => void;

/** A request that waits for its response, or has opened a stream. */
interface Call extends PromiseWithResolvers<Uint8Array | undefined> {
  readonly onRecord: RecordListener | undefined;
}

export class RpcCaller {
  readonly #conn: Conn;
  readonly #session = new ClientSession();
  readonly #calls = new Map<bigint, Call>();
  readonly #closed = Promise.withResolvers<void>();
  /** Resolves when all earlier requests have been written; never rejects. */
  #written: Promise<void> = Promise.resolve();
  #isClosed = false;
  /** `undefined` while the connection has no keep-alives. */
  #onMissedKeepAlive: (() => void) | undefined;
  #cancelKeepAlive: () => void = () => {};

  constructor(conn: Conn) {
    this.#conn = conn;
    this.#readAll().catch(reportError);
  }

  /** Resolves when either side has ended the connection; never rejects. */
  get closed(): Promise<void> {
    return this.#closed.promise;
  }

  /**
   * Sends a request and waits for the response, without a time limit.
   *
   * @throws {UnsupportedCommandError}
   * @throws {RpcRefusedError} with the agent's error message
   * @throws {Error} `client closed` when the connection ends before the
   * response
   */
  async call<Args, Answer>(
    request: Request<Args, Answer>,
    args: Args,
  ): Promise<Answer> {
    const body = await this.#start(request, args).answer;
    return request.answer
      ? decodeBody(request.answer, body)
      : undefined as Answer;
  }

  /**
   * Sends a request that opens a stream of records.
   *
   * @param listener receives each record; the first may come before this resolves
   * @returns the number of the stream
   * @throws as `call`
   */
  async openStream<Args>(
    request: Request<Args, unknown>,
    args: Args,
    listener: RecordListener,
  ): Promise<bigint> {
    const { seq, answer } = this.#start(request, args, listener);
    await answer;
    return seq;
  }

  /** Ignores further records of a stream, even if the agent still sends some. */
  forgetStream(seq: bigint): void {
    this.#calls.delete(seq);
    this.#session.forgetStream(seq);
  }

  /**
   * Begins to send keep-alives. The agent refuses them before the authentication.
   *
   * @param onMissed called every 15 s while a keep-alive is followed by silence
   */
  startKeepAlives(onMissed: () => void): void {
    this.#onMissedKeepAlive = onMissed;
    this.#scheduleKeepAlive(0);
  }

  /** Closes the connection. Pending requests fail with `client closed`. */
  close(): void {
    this.#end(new Error(CLIENT_CLOSED));
  }

  #start<Args>(
    request: Request<Args, unknown>,
    args: Args,
    onRecord?: RecordListener,
  ): { seq: bigint; answer: Promise<Uint8Array | undefined> } {
    const { seq, bytes } = this.#session.startRequest(request, args);
    const call = {
      ...Promise.withResolvers<Uint8Array | undefined>(),
      onRecord,
    };
    if (this.#isClosed) call.reject(new Error(CLIENT_CLOSED));
    else {
      this.#calls.set(seq, call);
      // Serialize the writes, so that the bytes of two requests never interleave.
      this.#written = this.#written.then(() => writeAll(this.#conn, bytes))
        .catch(() => this.close());
    }
    return { seq, answer: call.promise };
  }

  /** @param sentCount how many keep-alives were sent since the agent's last byte */
  #scheduleKeepAlive(sentCount: number): void {
    this.#cancelKeepAlive();
    if (this.#isClosed || this.#onMissedKeepAlive === undefined) return;
    const send = (): void => {
      if (sentCount < KEEP_ALIVES_MAX) {
        // The agent refuses a client that lacks its token, and would log each further attempt.
        this.call(stop, { seq: 0n }).catch(() => {
          this.#onMissedKeepAlive = undefined;
          this.#cancelKeepAlive();
        });
      }
      this.#scheduleKeepAlive(sentCount + 1);
    };
    this.#cancelKeepAlive = setPeerTimeout(KEEP_ALIVE_MS, () => {
      // A keep-alive that is lost in an outage would delay the next request by TCP's backoff.
      if (this.#session.isIdle) return this.#scheduleKeepAlive(0);
      if (sentCount > 0) this.#onMissedKeepAlive?.();
      if (sentCount > 0 || !this.#session.isWaiting) send();
      else this.#cancelKeepAlive = setPeerTimeout(REQUEST_GRACE_MS, send);
    });
  }

  async #readAll(): Promise<void> {
    const buffer = new Uint8Array(READ_BYTES);
    let failure = new Error(CLIENT_CLOSED);
    let isFirst = true;
    try {
      for (;;) {
        const count = await this.#conn.read(buffer);
        if (count === null) break;
        if (isFirst && TLS_ALERT.every((byte, i) => buffer[i] === byte)) {
          failure = new Error(NEEDS_TLS);
          break;
        }
        isFirst = false;
        this.#scheduleKeepAlive(0);
        this.#session.handleBytes(buffer.subarray(0, count));
        for (const output of this.#session.drain()) this.#onOutput(output);
      }
    } catch (cause) {
      failure = new Error(CLIENT_CLOSED, { cause });
    }
    this.#end(failure);
  }

  #onOutput({ kind, seq, error, body }: ClientOutput): void {
    const call = this.#calls.get(seq);
    if (kind === "record") {
      call?.onRecord?.(body as Uint8Array, seq);
      return;
    }
    if (error !== "" || !call?.onRecord) this.#calls.delete(seq);
    if (error === "") call?.resolve(body);
    else if (error === RpcErrorText.unsupportedCommand) {
      call?.reject(new UnsupportedCommandError(error));
    } else call?.reject(new RpcRefusedError(error, body));
  }

  #end(error: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelKeepAlive();
    this.#conn.close();
    for (const { reject } of this.#calls.values()) reject(error);
    this.#calls.clear();
    this.#closed.resolve();
  }
}
