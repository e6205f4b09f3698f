/**
 * Carries out a request once, however often it arrives with the same `Idempotency-Key`. A browser
 * repeats a POST by itself if a connection is reset before the response.
 *
 *     first request ──▶ running ──its response ends──▶ ended ──time or keys run out──▶ forgotten
 *                          └── an error: nothing was sent ───────────────────────────────▲
 *
 * A query ends when its client disconnects, as without a key: if it went on, a query that was
 * stopped could run after its correction. Its response is then lost. So are the oldest responses if
 * they take too much memory. Their keys stay, so that a repeat is refused instead of being carried out.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { monotonicMs } from "../../system/clock.ts";
import type { AnyCall } from "./endpoint.ts";
import type { HttpLimits } from "./limits.ts";
import {
  type BodySegments,
  type ByteStream,
  type HttpResponse,
  isByteStream,
} from "./message.ts";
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

interface Entry {
  /** The digest of the first request. */
  readonly request: string;
  head: Omit<HttpResponse, "body">;
  /** The response so far; `undefined` once it is lost. */
  body: Uint8Array[] | undefined;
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
   * @throws {HttpProblem} 400 for an invalid key, 422 for the key of another request, and 409 if
   *   the first request is running, or its response is lost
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
    if (known !== undefined) return repeat(known, request);
    const entry: Entry = {
      request,
      head: {},
      body: [],
      bytes: 0,
      untilMs: Infinity,
    };
    this.#entries.set(id, entry);
    let isGone = false;
    sent.onGone(() => isGone = true);
    const response = await carryOut(call).catch((error) => {
      this.#entries.delete(id);
      throw error;
    });
    const { body: content, ...head } = response;
    entry.head = head;
    if (isByteStream(content)) {
      return { ...head, body: this.#recording(entry, content) };
    }
    this.#keep(entry, content);
    // The empty response to an event is complete, whatever its client does.
    this.#end(entry, !isGone || content === "");
    return response;
  }

  #recording(entry: Entry, stream: ByteStream): ByteStream {
    return {
      read: async () => {
        const bytes = await stream.read();
        if (bytes === undefined) this.#end(entry, true);
        else this.#keep(entry, bytes);
        return bytes;
      },
      close: () => {
        this.#end(entry, false);
        stream.close();
      },
    };
  }

  /** Only the first call counts. */
  #end(entry: Entry, isComplete: boolean): void {
    if (entry.untilMs !== Infinity) return;
    entry.untilMs = monotonicMs() + this.limits.keyMs;
    if (!isComplete) this.#dropResponse(entry);
  }

  /** Adds to a response, and drops responses until the rest fits. */
  #keep(entry: Entry, content: string | Uint8Array | BodySegments): void {
    if (entry.body === undefined || content === "") return;
    for (const bytes of [
      typeof content === "string" ? utf8Bytes(content) : content,
    ].flat()) {
      entry.body.push(bytes);
      entry.bytes += bytes.length;
      this.#bytes += bytes.length;
    }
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
    entry.body = undefined;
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
function repeat(
  { request: first, head, body, untilMs }: Entry,
  request: string,
): HttpResponse {
  if (request !== first) {
    throw new HttpProblem(
      422,
      "This Idempotency-Key belongs to another request; use a new key for each request",
      { more: { code: "key_reused" } },
    );
  }
  const isRunning = untilMs === Infinity;
  if (body !== undefined && !isRunning) {
    return { ...head, body: body.length === 0 ? "" : body };
  }
  const [code, state] = isRunning ? ["still_running", "is still running"] : [
    "response_dropped",
    "was sent, but its client disconnected, or its response was too large to keep",
  ];
  throw new HttpProblem(
    409,
    `The first request with this Idempotency-Key ${state}`,
    { more: { code, sent: true } },
  );
}

async function digestOf(values: readonly unknown[]): Promise<string> {
  const bytes = new TextEncoder().encode(JSON.stringify(values));
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes))
    .toBase64();
}
