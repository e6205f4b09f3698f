/**
 * Fetches the outputs of results in chunks, as fast as the network carries them without queueing
 * delay.
 *
 * Pings share the link with these chunks. If they wait in a full queue, healthy members appear
 * unresponsive. TCP fills a queue until it overflows, so the *window*, the number of chunks that
 * are in flight to us, follows the delay instead:
 *
 * | A chunk                                                   | The window |
 * | --------------------------------------------------------- | ---------- |
 * | comes within `QUEUE_MS_MAX` of its member's fastest chunk | + 1/2      |
 * | comes later, so it has waited in a queue                  | - 1        |
 * | does not come within twice the recent round trips         | - 1/2      |
 *
 * All queries of a node share its link, and so its windows. There are two: members on the local
 * network have their own, because their speed says nothing about the link to the others. The local
 * window starts at its maximum size.
 *
 * After a request without any response, the next request to that member waits. That wait doubles,
 * until a chunk arrives that was requested only once.
 *
 * Source: LEDBAT (RFC 6817) for the delay; Karn's algorithm (RFC 6298, section 3) for the timer.
 */

import { concatBytes, copyBytes } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import {
  CHUNKS_AT_ONCE_MAX,
  RESULT_CHUNK_BYTES,
} from "../../wire/query_results.ts";
import type { SerfCore } from "../core.ts";

/** Maximum output that all queries of a node are fetching at a time, bytes. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** The delay that our chunks may add to other traffic, ms. */
const QUEUE_MS_MAX = 60;
/** A member is on the local network if a chunk has come within this time, ms. */
const LOCAL_MS = 15;
/** The minimum request and window size, in chunks. A request costs a third as much as a chunk. */
const BATCH = 4;
/**
 * Maximum number of chunks in flight in both windows. This leaves room for pings in the socket's
 * buffer.
 */
const WINDOW_MAX = 64;
/** The shortest wait for a chunk, and the longest between two requests, ms. */
const TIMEOUT_MS_MIN = 100;
const BACKOFF_MS_MAX = 2_000;
/**
 * The smoothing weight of a round trip that is shorter than `recentMs`. A longer round trip
 * replaces `recentMs`.
 */
const DECAY = 1 / 8;

export interface FetchOptions {
  /** The size of the whole output. */
  readonly bytes: number;
  /** Chunk 0, which comes with the head of a result. */
  readonly first: Uint8Array;
  /** An upper bound on the round-trip time of chunk 0, ms; `Infinity` if unknown. */
  readonly firstMs: number;
  /** Asks the member for chunks. */
  request(indexes: readonly number[]): void;
  /** Called when all chunks are here. */
  onComplete(): void;
}

class Window {
  size = BATCH;
  /** How many chunks are in flight. */
  expected = 0;
  /** The fetches that send a request as soon as there is room, in order. */
  readonly due = new Set<Fetch>();

  resize(by: number): void {
    this.size = Math.min(Math.max(this.size + by, BATCH), WINDOW_MAX);
  }
}

/** The output of one member, while it is being fetched. */
export class Fetch {
  /** By index; `undefined` for missing chunks. */
  readonly chunks: (Uint8Array | undefined)[];
  /** When each missing chunk was requested; `undefined` if that has happened more than once. */
  readonly askedMs = new Map<number, number | undefined>();
  /** The missing chunks of the last request. */
  readonly expected = new Set<number>();
  /** The window that the expected chunks count against, until they time out. */
  countedIn: Window | undefined;
  /** The wait after the last request without a response, ms. */
  backoffMs = 0;
  /** Whether a chunk has come since the last request. */
  isAnswered = false;
  fastestMs: number;
  recentMs = 0;

  constructor(
    readonly options: FetchOptions,
    readonly timer: Timer,
    public timeoutMs: number,
  ) {
    this.fastestMs = options.firstMs;
    const count = Math.ceil(options.bytes / RESULT_CHUNK_BYTES);
    this.chunks = new Array(count).fill(undefined);
    // A chunk is a view into a packet, and is kept longer than that.
    this.chunks[0] = copyBytes(options.first);
  }

  get missing(): number[] {
    return [...this.chunks.keys()].filter((index) => !this.chunks[index]);
  }

  /** The output up to the first missing chunk. */
  get received(): Uint8Array {
    const chunks = this.chunks.slice(0, this.missing[0]);
    return concatBytes(chunks as Uint8Array[]);
  }
}

export class OutputFetcher {
  readonly #core: SerfCore;
  readonly #local = new Window();
  readonly #far = new Window();
  #heldBytes = 0;
  #progressMs = -Infinity;
  #isRequesting = false;

  constructor(core: SerfCore) {
    this.#core = core;
  }

  /** When the last new chunk of any output came, ms. */
  get progressMs(): number {
    return this.#progressMs;
  }

  /**
   * Prepares a fetch, which `proceed` begins. It must end with `close`.
   *
   * @returns `undefined` if too much output is being fetched
   */
  open(options: FetchOptions): Fetch | undefined {
    const { config, deadlines, nowMs } = this.#core;
    if (this.#heldBytes + options.bytes > HELD_BYTES_MAX) return undefined;
    // The next members may be behind another link.
    if (this.#heldBytes === 0) {
      this.#local.size = WINDOW_MAX;
      this.#far.size = BATCH;
    }
    this.#heldBytes += options.bytes;
    const timer = deadlines.add(Infinity, () => this.#onTimeout(fetch));
    const { probeTimeoutMs } = config.swim.profile;
    const timeoutMs = options.firstMs < LOCAL_MS
      ? TIMEOUT_MS_MIN
      : probeTimeoutMs;
    const fetch = new Fetch(options, timer, timeoutMs);
    this.#progressMs = nowMs;
    this.#windowOf(fetch).due.add(fetch);
    return fetch;
  }

  close(fetch: Fetch): void {
    fetch.timer.close();
    this.#windowOf(fetch).due.delete(fetch);
    this.#release(fetch);
    this.#heldBytes -= fetch.options.bytes;
  }

  /** Handles a chunk. A duplicate, or a chunk of the wrong length, is ignored. */
  handleChunk(fetch: Fetch, index: number, chunk: Uint8Array): void {
    const { nowMs } = this.#core;
    const { options, chunks, askedMs, expected } = fetch;
    const length = Math.min(
      RESULT_CHUNK_BYTES,
      options.bytes - index * RESULT_CHUNK_BYTES,
    );
    if (!askedMs.has(index) || chunk.length !== length) return;
    chunks[index] = copyBytes(chunk);
    this.#progressMs = nowMs;
    fetch.isAnswered = true;
    this.#windowOf(fetch).due.delete(fetch);
    const sentMs = askedMs.get(index);
    askedMs.delete(index);
    if (sentMs !== undefined) this.#measure(fetch, nowMs - sentMs);
    if (expected.delete(index) && fetch.countedIn) fetch.countedIn.expected--;
    if (expected.size > 0) return fetch.timer.set(nowMs + fetch.timeoutMs);
    fetch.timer.clear();
    if (chunks.includes(undefined)) this.#windowOf(fetch).due.add(fetch);
    else options.onComplete();
  }

  #measure(fetch: Fetch, roundTripMs: number): void {
    fetch.fastestMs = Math.min(fetch.fastestMs, roundTripMs);
    fetch.recentMs = Math.max(
      roundTripMs,
      fetch.recentMs + DECAY * (roundTripMs - fetch.recentMs),
    );
    fetch.timeoutMs = Math.max(2 * fetch.recentMs, TIMEOUT_MS_MIN);
    fetch.backoffMs = 0;
    const isLate = roundTripMs - fetch.fastestMs > QUEUE_MS_MAX;
    this.#windowOf(fetch).resize(isLate ? -1 : 1 / 2);
  }

  #onTimeout(fetch: Fetch): void {
    const { countedIn, isAnswered, backoffMs } = fetch;
    countedIn?.resize(-fetch.expected.size / 2);
    this.#release(fetch);
    if (countedIn !== undefined && !isAnswered) {
      fetch.backoffMs = Math.min(
        2 * backoffMs || TIMEOUT_MS_MIN,
        BACKOFF_MS_MAX,
      );
      fetch.timer.set(this.#core.nowMs + fetch.backoffMs);
    } else this.#windowOf(fetch).due.add(fetch);
    this.proceed();
  }

  #release(fetch: Fetch): void {
    if (fetch.countedIn) fetch.countedIn.expected -= fetch.expected.size;
    fetch.countedIn = undefined;
  }

  #windowOf({ fastestMs }: Fetch): Window {
    return fastestMs < LOCAL_MS ? this.#local : this.#far;
  }

  /** Sends the requests that the windows have room for. Call this after each change. */
  proceed(): void {
    // The chunks of our own output arrive while their request is being sent.
    if (this.#isRequesting) return;
    this.#isRequesting = true;
    for (const window of [this.#far, this.#local]) {
      for (const fetch of window.due) {
        const room = Math.min(
          Math.floor(window.size - window.expected),
          WINDOW_MAX - this.#far.expected - this.#local.expected,
          CHUNKS_AT_ONCE_MAX,
        );
        // A large window is filled with few large requests, which cost less CPU time.
        if (room < Math.max(BATCH, Math.floor(window.size / 4))) break;
        window.due.delete(fetch);
        this.#request(fetch, window, fetch.missing.slice(0, room));
      }
    }
    this.#isRequesting = false;
  }

  #request(fetch: Fetch, window: Window, indexes: readonly number[]): void {
    const { nowMs } = this.#core;
    fetch.expected.clear();
    for (const index of indexes) {
      fetch.askedMs.set(index, fetch.askedMs.has(index) ? undefined : nowMs);
      fetch.expected.add(index);
    }
    window.expected += indexes.length;
    fetch.countedIn = window;
    fetch.isAnswered = false;
    fetch.timer.set(nowMs + fetch.timeoutMs);
    fetch.options.request(indexes);
  }
}
