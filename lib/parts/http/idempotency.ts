/**
 * Carries out a request once, however often it arrives with the same `Idempotency-Key`. A browser
 * repeats a POST by itself if a connection is reset before the response.
 *
 *     first request ──▶ running ──its response ends──▶ ended ──time or keys run out──▶ forgotten
 *                          └── an error: nothing was sent ─────────────────────────────────▲
 *
 * The work continues if its client disconnects, because the repeat comes only after that. Each
 * client reads the response from its beginning, also while it is still being made.
 *
 * If the responses take too much memory, the oldest are dropped. Their keys stay, so that a repeat
 * is refused instead of being carried out.
 */

import { concatBytes, utf8Bytes } from "../../kit/bytes.ts";
import { monotonicMs } from "../../system/clock.ts";
import type { AnyCall } from "./endpoint.ts";
import { ClientGone } from "./input.ts";
import type { HttpLimits } from "./limits.ts";
import { type ByteStream, type HttpResponse, isByteStream } from "./message.ts";
import { HttpProblem } from "./problem.ts";
import { wantsNdjson } from "./streams.ts";

const KEY = /^[!-~]{1,128}$/;

/** The part of a declaration that all endpoints with this header share. */
export const SENT_ONCE = {
  isSentOnce: true,
  headers: {
    "Idempotency-Key":
      "Up to 128 visible ASCII characters. A repeat with the same key sends nothing, and gets the first response",
  },
};

/** A piece of a stream. Pieces are freed once no key and no reader refers to an earlier one. */
interface Chunk {
  readonly bytes: Uint8Array;
  readonly next: Promise<Chunk | undefined>;
}

/** Makes a copy of a response for one client. `onEnd` is called when that client has read it. */
type Replay = (onEnd: () => void) => HttpResponse;

interface Entry {
  /** The digest of the first request. */
  readonly request: string;
  /** `undefined` once the response has been dropped. */
  replay: Promise<Replay> | undefined;
  bytes: number;
  /** When the key expires; `Infinity` while the request is running. */
  untilMs: number;
}

export class IdempotencyKeys {
  /** By the digest of the caller and the key, the oldest first. */
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;

  constructor(readonly limits: HttpLimits) {}

  /**
   * Calls `carryOut`, unless the call repeats an earlier one.
   *
   * @param token the caller's token; only a digest of it is kept
   * @throws {HttpProblem} 400 for an invalid key, 422 for the key of another request, 409 if the
   *   first response has been dropped, and 503 if no slot is free to wait for it
   */
  async answer(
    call: AnyCall,
    token: string | undefined,
    carryOut: (call: AnyCall) => Promise<HttpResponse>,
  ): Promise<HttpResponse> {
    const { request: sent, caller, body } = call;
    const key = sent.headers.get("idempotency-key");
    if (key === undefined) return await carryOut(call);
    if (!KEY.test(key)) {
      throw new HttpProblem(
        400,
        "Idempotency-Key must have 1 to 128 visible ASCII characters, without spaces",
      );
    }
    const id = await digestOf([token, caller.otherUser !== undefined, key]);
    const request = await digestOf([sent.target, wantsNdjson(sent), body]);
    this.#forgetOld();
    const known = this.#entries.get(id);
    if (known !== undefined) return await repeat(known, request, call);
    const entry: Entry = {
      request,
      replay: undefined,
      bytes: 0,
      untilMs: Infinity,
    };
    this.#entries.set(id, entry);
    entry.replay = carryOut({ ...call, request: { ...sent, onGone() {} } })
      .then((response) => this.#record(entry, response));
    try {
      return (await entry.replay)(() => {});
    } catch (error) {
      this.#entries.delete(id);
      throw error;
    }
  }

  #record(entry: Entry, { body, ...head }: HttpResponse): Replay {
    const end = () => void (entry.untilMs = monotonicMs() + this.limits.keyMs);
    if (!isByteStream(body)) {
      this.#count(entry, bytesOf(body).length);
      end();
      return (onEnd) => {
        onEnd();
        return { ...head, body };
      };
    }
    const count = (bytes: number) => this.#count(entry, bytes);
    return replayOf(head, chunksOf(body, count, end));
  }

  /** Accounts for more bytes of a response, and drops responses until the rest fits. */
  #count(entry: Entry, bytes: number): void {
    if (entry.replay === undefined) return;
    entry.bytes += bytes;
    this.#bytes += bytes;
    const { keptBytesMax } = this.limits;
    // A response that cannot fit must not displace the others.
    if (entry.bytes > keptBytesMax) this.#dropResponse(entry);
    for (const oldest of this.#entries.values()) {
      if (this.#bytes <= keptBytesMax) return;
      if (oldest.bytes > 0) this.#dropResponse(oldest);
    }
  }

  #dropResponse(entry: Entry): void {
    this.#bytes -= entry.bytes;
    entry.bytes = 0;
    entry.replay = undefined;
  }

  /** A running request stays. It has a connection or a stream slot, which limits their number. */
  #forgetOld(): void {
    const nowMs = monotonicMs();
    for (const [id, entry] of this.#entries) {
      const isSurplus = this.#entries.size > this.limits.keysMax &&
        entry.untilMs !== Infinity;
      if (!isSurplus && nowMs < entry.untilMs) continue;
      this.#dropResponse(entry);
      this.#entries.delete(id);
    }
  }
}

/** Answers a call whose key is known. */
async function repeat(
  { request: first, replay, untilMs }: Entry,
  request: string,
  call: AnyCall,
): Promise<HttpResponse> {
  if (request !== first) {
    throw new HttpProblem(
      422,
      "This Idempotency-Key belongs to another request; use a new key for each request",
      { more: { code: "key_reused" } },
    );
  }
  const isRunning = untilMs === Infinity;
  if (replay === undefined) {
    const state = isRunning ? "is still running" : "was carried out";
    const code = isRunning ? "still_running" : "response_dropped";
    throw new HttpProblem(
      409,
      `The first request with this Idempotency-Key ${state}, but its response was too large to keep`,
      { more: { code, sent: true } },
    );
  }
  if (!isRunning) return (await replay)(() => {});
  const release = reserveSlot(call);
  try {
    return (await new Promise<Replay>((resolve, reject) => {
      call.request.onGone(() => reject(new ClientGone()));
      replay.then(resolve).catch(reject);
    }))(release);
  } catch (error) {
    release();
    throw error;
  }
}

/** Reserves a slot in which a repeat waits. A closing port ends the first request, and so this one. */
function reserveSlot(call: AnyCall): () => void {
  try {
    return call.reserveStream(() => {});
  } catch (error) {
    const { status, message, options } = error as HttpProblem;
    const more = { code: "still_running", sent: true };
    throw new HttpProblem(status, message, { ...options, more });
  }
}

/** Reads a stream to its end, whether or not a client follows. */
async function chunksOf(
  stream: ByteStream,
  onBytes: (count: number) => void,
  onEnd: () => void,
): Promise<Chunk | undefined> {
  const read = await stream.read();
  if (read === undefined) {
    stream.close();
    onEnd();
    return undefined;
  }
  const bytes = bytesOf(read);
  onBytes(bytes.length);
  return { bytes, next: chunksOf(stream, onBytes, onEnd) };
}

/** Closures share their scope, so `first` must not be in that of the callbacks of `chunksOf`. */
function replayOf(
  head: Omit<HttpResponse, "body">,
  first: Chunk["next"],
): Replay {
  return (onEnd) => ({ ...head, body: readerOf(first, onEnd) });
}

function readerOf(next: Chunk["next"], onEnd: () => void): ByteStream {
  let isClosed = false;
  let wake = (_: undefined) => {};
  return {
    async read() {
      if (isClosed) return undefined;
      const chunk = await new Promise<Chunk | undefined>((resolve, reject) => {
        wake = resolve;
        next.then(resolve).catch(reject);
      });
      next = chunk?.next ?? next;
      return chunk?.bytes;
    },
    close() {
      isClosed = true;
      wake(undefined);
      onEnd();
    },
  };
}

function bytesOf(body: Exclude<HttpResponse["body"], ByteStream>): Uint8Array {
  if (typeof body === "string") return utf8Bytes(body);
  return body instanceof Uint8Array ? body : concatBytes(body);
}

async function digestOf(values: readonly unknown[]): Promise<string> {
  const bytes = new TextEncoder().encode(JSON.stringify(values));
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes))
    .toBase64();
}
