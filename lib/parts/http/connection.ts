/**
 * One connection of the HTTP port.
 *
 *     waiting ──first byte──▶ receiving ──whole head──▶ answering ──▶ waiting
 *        │                        │                        │
 *        idle limit          request limit      stalled limit, client gone ──▶ closed
 *
 * Every phase but one has a limit: while an endpoint waits for something that it will
 * stream or return, the endpoint decides. `Admission` looks for overdue connections once
 * a second, which costs less than a timer for each request.
 *
 * Our own implementation of HTTP/1.1 because `node:http` takes 4 MB of memory more and opens
 * 100 ms later, and `Deno.serve` has no limit on the time for headers, on their size, or on
 * connections: strangers could use up the file descriptors that the agent needs for gossip.
 * Source: RFC 9112.
 */

import { concatBytes, utf8Bytes } from "../../kit/bytes.ts";
import { monotonicMs } from "../../net/clock.ts";
import { closeQuietly, disableDelay, writeAll } from "../../net/conn.ts";
import { takeTurn, yieldToSockets } from "../../net/turns.ts";
import type { Admission, Client } from "./admission.ts";
import { WeakMemo } from "./weak_memo.ts";
import { parseHead, type RequestHead } from "./head.ts";
import { ClientGone, RequestInput, tooLong } from "./input.ts";
import {
  type ByteStream,
  type HttpAnswer,
  type HttpPeer,
  type HttpRequest,
  isByteStream,
  type Pieces,
} from "./message.ts";
import { Problem, STATUS_TEXTS } from "./problem.ts";

/** A connection in the clear or with TLS. */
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
    /** Answers a request. It fails only with `ClientGone`. */
    answer(request: HttpRequest): Promise<HttpAnswer>;
  };
}

const CONTINUE = utf8Bytes("HTTP/1.1 100 Continue\r\n\r\n");
const LINE_END = utf8Bytes("\r\n");
const LAST_CHUNK = utf8Bytes("0\r\n\r\n");
/** Bytes that are copied to be written at once. Longer ones stay where they are. */
const JOINED_BYTES_MAX = 32_768;
/** How long a client may be silent before it ends its side, after we have ended ours, ms. */
const LINGER_MS = 2_000;

export class HttpConnection implements Client {
  readonly #input: RequestInput;
  deadlineMs = Infinity;
  #isAnswering = false;
  #isWatching = false;
  #isEnding = false;
  #isClosed = false;
  /** Called when the client disconnects during an answer. */
  #onGone: (() => void)[] = [];

  constructor(
    readonly conn: HttpConn,
    readonly options: HttpConnectionOptions,
  ) {
    this.#input = new RequestInput((into) => conn.read(into));
    this.#setDeadline("requestMs");
    disableDelay(conn);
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

  /** @returns whether another request may follow */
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
      if (!(error instanceof Problem)) throw error;
      await this.#send(error.toAnswer(), {
        isKeepAlive: false,
        isHttp11: true,
      });
      return false;
    }
    this.#isAnswering = true;
    this.deadlineMs = Infinity;
    admission.setBusy(this, true);
    await takeTurn(peer.source);
    const isKeepAlive = await this.#answer(head);
    this.#isAnswering = false;
    this.#onGone = [];
    // A stream has promised to keep the connection before `end` was called.
    if (!isKeepAlive || this.#isEnding || this.#isClosed) return false;
    admission.setBusy(this, false);
    this.#setDeadline("idleMs");
    return true;
  }

  /** @returns whether the connection can be used again */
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
    // The rest of a body would be taken for the next request.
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
    // Anyone can announce a body and not send it.
    admission.setBusy(this, false);
    const body = bodyLength === undefined
      ? await this.#input.chunks(bodyBytesMax)
      : await this.#input.readInto(new Uint8Array(bodyLength));
    admission.setBusy(this, true);
    this.deadlineMs = Infinity;
    return body;
  }

  /** @returns whether the connection can be used again */
  async #send(answer: HttpAnswer, request: AnsweredRequest): Promise<boolean> {
    const { body, status = 200 } = answer;
    if (isByteStream(body)) {
      return await this.#sendStream(answer, body, request);
    }
    const pieces = typeof body === "string"
      ? [utf8Bytes(body)]
      : piecesOf(body);
    const isBodyless = status === 204 || status === 304;
    const length = isBodyless ? "" : `Content-Length: ${lengthOf(pieces)}\r\n`;
    const head = headOf(answer, request, length);
    const isHeadOnly = isBodyless || request.method === "HEAD";
    const all = joined(isHeadOnly ? [head] : [head, ...pieces]);
    // Nothing would tell the end.
    if (this.#isClosed) throw new ClientGone();
    this.options.admission.setAnswer(this, all);
    await this.#writeAll(all);
    this.options.admission.setAnswer(this, []);
    return request.isKeepAlive;
  }

  /** @returns whether the connection can be used again */
  async #sendStream(
    answer: HttpAnswer,
    stream: ByteStream,
    { isKeepAlive, isHttp11, method }: AnsweredRequest,
  ): Promise<boolean> {
    // Without chunks, the end of the connection is the end of the stream.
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
        // A change wakes all readers of a stream.
        await takeTurn(this.options.peer.source);
        await this.#writeAll(
          isHttp11 ? chunks.of(read, () => chunkOf(read)) : piecesOf(read),
        );
      }
      if (isHttp11) await this.#write(LAST_CHUNK);
      return isReusable;
    } finally {
      stream.close();
    }
  }

  async #writeAll(pieces: Pieces): Promise<void> {
    for (const [index, piece] of pieces.entries()) {
      if (index > 0) await yieldToSockets();
      await this.#write(piece);
    }
  }

  /** Writes all the bytes, which may take long while the client accepts some. */
  async #write(bytes: Uint8Array): Promise<void> {
    if (this.#isClosed) throw new ClientGone();
    await writeAll({
      write: (unwritten) => {
        this.#setDeadline("stalledMs");
        return this.conn.write(unwritten);
      },
    }, bytes);
    this.deadlineMs = Infinity;
  }

  /** Reads on during an answer, to notice that the client disconnects. */
  async #watchForDisconnect(): Promise<void> {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const { headBytesMax } = this.options.admission.limits;
    while (this.#isAnswering && this.#input.waitingBytes <= headBytesMax) {
      if (await this.#input.fill()) continue;
      // A later request of this connection would have its own listeners.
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

  /** Begins a phase that has this limit. */
  #setDeadline(name: "requestMs" | "idleMs" | "stalledMs"): void {
    const { limits } = this.options.admission;
    this.deadlineMs = monotonicMs() + limits[name];
  }

  /**
   * Ends our side first and waits for the client to end its own, for as long as a request may
   * take. Closing with unread bytes would reset the connection and might destroy the answer.
   */
  async #linger(): Promise<void> {
    const endMs = monotonicMs() + this.options.admission.limits.requestMs;
    this.options.admission.setBusy(this, false);
    this.deadlineMs = monotonicMs() + LINGER_MS;
    await this.conn.closeWrite();
    while (await this.#input.discard()) {
      this.deadlineMs = Math.min(monotonicMs() + LINGER_MS, endMs);
    }
  }
}

/** What the form of an answer depends on. */
type AnsweredRequest =
  & Pick<RequestHead, "isKeepAlive" | "isHttp11">
  & Partial<Pick<RequestHead, "method">>;

function headOf(
  { status = 200, headers = {} }: HttpAnswer,
  { isKeepAlive, isHttp11 }: AnsweredRequest,
  length: string,
): Uint8Array {
  // Clients of HTTP/1.0 would wait for the end. Source: RFC 9112, appendix C.2.2.
  const connection = !isKeepAlive ? "close" : isHttp11 ? "" : "keep-alive";
  let text = `HTTP/1.1 ${status} ${STATUS_TEXTS[status] ?? ""}\r\n` +
    `Date: ${httpDate()}\r\n${length}` +
    (connection === "" ? "" : `Connection: ${connection}\r\n`);
  for (const name in headers) {
    // A line end would let the value add headers.
    text += `${name}: ${(headers[name] as string).replace(/[\r\n]/g, " ")}\r\n`;
  }
  return utf8Bytes(text + "\r\n");
}

let dateSecond = 0;
let dateText = "";

/** The time as headers have it; the same text for a second. */
function httpDate(): string {
  const second = Math.floor(Date.now() / 1_000);
  if (second !== dateSecond) {
    dateSecond = second;
    dateText = new Date(second * 1_000).toUTCString();
  }
  return dateText;
}

function piecesOf(bytes: Uint8Array | Pieces): Pieces {
  return bytes instanceof Uint8Array ? [bytes] : bytes;
}

function lengthOf(pieces: Pieces): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

/** A single write if they are short, so that no delay of the system can come between two. */
function joined(pieces: Pieces): Pieces {
  return lengthOf(pieces) > JOINED_BYTES_MAX ? pieces : [concatBytes(pieces)];
}

/** Streams that are woken together mostly send the same bytes. */
const chunks = new WeakMemo<Uint8Array | Pieces, Pieces>();

/** A chunk with its frame. */
function chunkOf(read: Uint8Array | Pieces): Pieces {
  const pieces = piecesOf(read);
  const length = lengthOf(pieces);
  // An empty chunk would end the stream.
  if (length === 0) return [];
  const start = utf8Bytes(`${length.toString(16)}\r\n`);
  return joined([start, ...pieces, LINE_END]);
}
