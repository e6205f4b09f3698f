/**
 * One connection of the HTTP port: it reads requests, and writes their responses in order.
 *
 *     waiting ──first byte──▶ receiving ──whole head──▶ answering ──▶ waiting
 *        │                        │                        │
 *     idle timeout        request timeout     stall timeout, client gone ──▶ closed
 *
 * Every phase has a timeout, except while an endpoint is making its response or waiting for the
 * next record of a stream. `Admission` scans for overdue connections once a second, which costs
 * less than a timer for each request.
 *
 * We implement HTTP/1.1 ourselves. `node:http` takes 4 MB more memory and opens 100 ms later.
 * `Deno.serve` limits neither the time for headers, nor their size, nor the connections, so
 * unauthenticated clients could use up the file descriptors that the agent needs for gossip.
 *
 * Source: RFC 9112.
 */

import { concatBytes, utf8Bytes } from "../../kit/bytes.ts";
import { monotonicMs } from "../../system/clock.ts";
import { closeQuietly, disableDelay, writeAll } from "../../system/io.ts";
import {
  takeTurn,
  yieldToSockets,
} from "../../system/cooperative_scheduler.ts";
import type { Admission, AdmittedConnection } from "./admission.ts";
import { WeakMemo } from "./weak_memo.ts";
import { parseHead, type RequestHead } from "./head.ts";
import { ClientGone, RequestInput, tooLong } from "./input.ts";
import {
  type BodySegments,
  type ByteStream,
  type HttpPeer,
  type HttpRequest,
  type HttpResponse,
  isByteStream,
} from "./message.ts";
import { HttpProblem, STATUS_TEXTS } from "./problem.ts";

/** A plaintext or TLS connection. */
export interface HttpConn {
  read(into: Uint8Array): Promise<number | null>;
  write(bytes: Uint8Array): Promise<number>;
  closeWrite(): Promise<void>;
  close(): void;
  setNoDelay?(isOn: boolean): void;
}

export interface HttpConnectionOptions {
  readonly peer: HttpPeer;
  readonly admission: Admission;
  readonly api: {
    /** Answers a request. The only error that it throws is `ClientGone`. */
    answer(request: HttpRequest): Promise<HttpResponse>;
  };
}

const CONTINUE = utf8Bytes("HTTP/1.1 100 Continue\r\n\r\n");
const LINE_END = utf8Bytes("\r\n");
const LAST_CHUNK = utf8Bytes("0\r\n\r\n");
/**
 * Segments up to this total size are copied into one write, bytes. Larger responses are not copied.
 */
const JOINED_BYTES_MAX = 32_768;
/** After we have closed our side, a client may be silent for this long before we drop it, ms. */
const LINGER_MS = 2_000;

export class HttpConnection implements AdmittedConnection {
  readonly #input: RequestInput;
  #deadlineMs = Infinity;
  #isAnswering = false;
  #isWatching = false;
  #isEnding = false;
  #isClosed = false;
  /** The listeners to call if the client disconnects during the current response. */
  #onGone: (() => void)[] = [];

  constructor(
    readonly conn: HttpConn,
    readonly options: HttpConnectionOptions,
  ) {
    this.#input = new RequestInput((into) => conn.read(into));
    this.#setDeadline("requestMs");
    disableDelay(conn);
  }

  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  extendDeadline(ms: number): void {
    this.#deadlineMs += ms;
  }

  /** Serves requests until the connection ends. */
  async serve(): Promise<void> {
    try {
      while (await this.#serveOne());
      if (!this.#isClosed) await this.#linger();
    } catch {
      // The client is gone.
    }
    this.drop();
  }

  end(): void {
    this.#isEnding = true;
    if (!this.#isAnswering) this.drop();
  }

  drop(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    closeQuietly(this.conn);
    this.#announceGone();
    this.options.admission.remove(this);
  }

  /** Reads and answers one request. Returns whether another request may follow. */
  async #serveOne(): Promise<boolean> {
    const { admission, peer } = this.options;
    let head: RequestHead;
    try {
      if (this.#input.waitingBytes === 0) {
        if (!await this.#input.fill()) return false;
        this.#setDeadline("requestMs");
      }
      head = parseHead(await this.#input.head(admission.limits.headBytesMax));
    } catch (error) {
      if (!(error instanceof HttpProblem)) throw error;
      await this.#send(error.toResponse(), {
        isKeepAlive: false,
        isHttp11: true,
      });
      return false;
    }
    this.#isAnswering = true;
    this.#deadlineMs = Infinity;
    admission.setBusy(this, true);
    await takeTurn(peer.source);
    const isKeepAlive = await this.#answer(head);
    this.#isAnswering = false;
    this.#onGone = [];
    // A stream may have sent its keep-alive header before `end` was called, so check again.
    if (!isKeepAlive || this.#isEnding || this.#isClosed) return false;
    admission.setBusy(this, false);
    this.#setDeadline("idleMs");
    return true;
  }

  /**
   * Passes a request to the router, and sends the response. Returns whether to keep the connection.
   */
  async #answer(head: RequestHead): Promise<boolean> {
    let hasBody = head.bodyLength !== 0;
    const answer = await this.options.api.answer({
      ...head,
      peer: this.options.peer,
      body: async () => {
        const body = await this.#readBody(head);
        hasBody = false;
        return body;
      },
      onGone: (listener) => {
        this.#onGone.push(listener);
        this.#watchForDisconnect().catch(() => this.drop());
      },
    });
    // An unread body would be mistaken for the next request, so the connection must close.
    const isKeepAlive = head.isKeepAlive && !hasBody && !this.#isEnding;
    return await this.#send(answer, { ...head, isKeepAlive });
  }

  async #readBody(
    { headers, isHttp11, bodyLength }: RequestHead,
  ): Promise<Uint8Array> {
    const { admission } = this.options;
    const { bodyBytesMax } = admission.limits;
    if (bodyLength !== undefined && bodyLength > bodyBytesMax) {
      throw tooLong(bodyBytesMax);
    }
    if (isHttp11 && headers.get("expect")?.toLowerCase() === "100-continue") {
      await this.#write(CONTINUE);
    }
    this.#setDeadline("requestMs");
    // A client can announce a body and never send it, so it may be evicted meanwhile.
    admission.setBusy(this, false);
    const body = bodyLength === undefined
      ? await this.#input.chunks(bodyBytesMax)
      : await this.#input.readInto(new Uint8Array(bodyLength));
    admission.setBusy(this, true);
    this.#deadlineMs = Infinity;
    return body;
  }

  /** Writes a response. Returns whether to keep the connection. */
  async #send(
    answer: HttpResponse,
    request: AnsweredRequest,
  ): Promise<boolean> {
    const { body, status = 200 } = answer;
    if (isByteStream(body)) {
      return await this.#sendStream(answer, body, request);
    }
    const segments = typeof body === "string"
      ? [utf8Bytes(body)]
      : segmentsOf(body);
    const isBodyless = status === 204 || status === 304;
    const length = isBodyless
      ? ""
      : `Content-Length: ${lengthOf(segments)}\r\n`;
    const head = headOf(answer, request, length);
    const isHeadOnly = isBodyless || request.method === "HEAD";
    const all = joined(isHeadOnly ? [head] : [head, ...segments]);
    // `drop` has already run, so nothing would release the memory that `setAnswer` counts.
    if (this.#isClosed) throw new ClientGone();
    this.options.admission.setAnswer(this, all);
    await this.#writeAll(all);
    this.options.admission.setAnswer(this, []);
    return request.isKeepAlive;
  }

  /** Writes a stream until it ends. Returns whether to keep the connection. */
  async #sendStream(
    answer: HttpResponse,
    stream: ByteStream,
    { isKeepAlive, isHttp11, method }: AnsweredRequest,
  ): Promise<boolean> {
    // HTTP/1.0 has no chunks, so only closing the connection can end the stream.
    const isReusable = isKeepAlive && isHttp11;
    const coding = isHttp11 ? "Transfer-Encoding: chunked\r\n" : "";
    try {
      await this.#write(
        headOf(answer, { isKeepAlive: isReusable, isHttp11 }, coding),
      );
      if (method === "HEAD") return isReusable;
      this.#onGone.push(() => stream.close());
      this.#watchForDisconnect().catch(() => this.drop());
      while (true) {
        const read = await stream.read();
        if (read === undefined) break;
        // One change wakes all readers of a stream, so let other work run between them.
        await takeTurn(this.options.peer.source);
        await this.#writeAll(
          isHttp11 ? chunks.of(read, () => chunkOf(read)) : segmentsOf(read),
        );
      }
      if (isHttp11) await this.#write(LAST_CHUNK);
      return isReusable;
    } finally {
      stream.close();
    }
  }

  async #writeAll(segments: BodySegments): Promise<void> {
    for (const [index, segment] of segments.entries()) {
      if (index > 0) await yieldToSockets();
      await this.#write(segment);
    }
  }

  /** Writes all bytes. The timeout starts again whenever the client accepts some of them. */
  async #write(bytes: Uint8Array): Promise<void> {
    if (this.#isClosed) throw new ClientGone();
    await writeAll({
      write: (unwritten) => {
        this.#setDeadline("stalledMs");
        return this.conn.write(unwritten);
      },
    }, bytes);
    this.#deadlineMs = Infinity;
  }

  /** Keeps reading during a response, to notice when the client disconnects. */
  async #watchForDisconnect(): Promise<void> {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const { headBytesMax } = this.options.admission.limits;
    while (this.#isAnswering && this.#input.waitingBytes <= headBytesMax) {
      if (await this.#input.fill()) continue;
      // After the response, the listeners would belong to a later request.
      if (this.#isAnswering) this.#announceGone();
      break;
    }
    this.#isWatching = false;
  }

  #announceGone(): void {
    const listeners = this.#onGone;
    this.#onGone = [];
    for (const listener of listeners) listener();
  }

  /** Starts the timeout of a phase. */
  #setDeadline(name: "requestMs" | "idleMs" | "stalledMs"): void {
    const { limits } = this.options.admission;
    this.#deadlineMs = monotonicMs() + limits[name];
  }

  /**
   * Closes our side, and discards input until the client closes its side, at most for `requestMs`.
   * Closing with unread bytes would reset the connection, and might destroy the last response.
   */
  async #linger(): Promise<void> {
    const endMs = monotonicMs() + this.options.admission.limits.requestMs;
    this.options.admission.setBusy(this, false);
    this.#deadlineMs = monotonicMs() + LINGER_MS;
    await this.conn.closeWrite();
    while (await this.#input.discard()) {
      this.#deadlineMs = Math.min(monotonicMs() + LINGER_MS, endMs);
    }
  }
}

/** The properties of a request that decide the framing of its response. */
type AnsweredRequest =
  & Pick<RequestHead, "isKeepAlive" | "isHttp11">
  & Partial<Pick<RequestHead, "method">>;

function headOf(
  { status = 200, headers = {} }: HttpResponse,
  { isKeepAlive, isHttp11 }: AnsweredRequest,
  length: string,
): Uint8Array {
  // An HTTP/1.0 client expects a close unless we say otherwise. Source: RFC 9112, appendix C.2.2.
  const connection = !isKeepAlive ? "close" : isHttp11 ? "" : "keep-alive";
  let text = `HTTP/1.1 ${status} ${STATUS_TEXTS[status] ?? ""}\r\n` +
    `Date: ${httpDate()}\r\n${length}` +
    (connection === "" ? "" : `Connection: ${connection}\r\n`);
  for (const name in headers) {
    // A line break in a value would inject further headers.
    text += `${name}: ${(headers[name] as string).replace(/[\r\n]/g, " ")}\r\n`;
  }
  return utf8Bytes(text + "\r\n");
}

let dateSecond = 0;
let dateText = "";

/** Returns the value of the `Date` header. It is formatted only once per second. */
function httpDate(): string {
  const second = Math.floor(Date.now() / 1_000);
  if (second !== dateSecond) {
    dateSecond = second;
    dateText = new Date(second * 1_000).toUTCString();
  }
  return dateText;
}

function segmentsOf(bytes: Uint8Array | BodySegments): BodySegments {
  return bytes instanceof Uint8Array ? [bytes] : bytes;
}

function lengthOf(segments: BodySegments): number {
  return segments.reduce((sum, { length }) => sum + length, 0);
}

/** Joins short segments, so that TCP cannot delay part of a small response between two writes. */
function joined(segments: BodySegments): BodySegments {
  return lengthOf(segments) > JOINED_BYTES_MAX
    ? segments
    : [concatBytes(segments)];
}

/** The framed chunks, cached because streams that wake together mostly send the same bytes. */
const chunks = new WeakMemo<Uint8Array | BodySegments, BodySegments>();

/** Frames bytes as one chunk of the chunked transfer encoding. */
function chunkOf(read: Uint8Array | BodySegments): BodySegments {
  const segments = segmentsOf(read);
  const length = lengthOf(segments);
  // An empty chunk would end the stream.
  if (length === 0) return [];
  const start = utf8Bytes(`${length.toString(16)}\r\n`);
  return joined([start, ...segments, LINE_END]);
}
