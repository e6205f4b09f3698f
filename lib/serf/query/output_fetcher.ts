/**
 * Fetches the outputs of results in pieces, as fast as the network carries them without a queue.
 *
 * Pings share the link with these pieces. If they wait in a full queue, healthy members look
 * silent. TCP fills a queue until it overflows, so the *window*, the number of pieces that are
 * under way to us, follows the delay instead:
 *
 * | A piece                                                   | The window |
 * | --------------------------------------------------------- | ---------- |
 * | comes within `QUEUE_MS_MAX` of its member's fastest piece | + 1/2      |
 * | comes later, so it has waited in a queue                  | - 1        |
 * | does not come within twice the recent round trips         | - 1/2      |
 *
 * All queries of a node share one window, because they share its link. After a request without any
 * answer, the next one to that member waits. That wait doubles, until a piece arrives that was asked
 * for only once.
 *
 * Source: LEDBAT (RFC 6817) for the delay; Karn's algorithm (RFC 6298, section 3) for the timer.
 */

import { concatBytes, copyBytes } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { PIECE_BYTES, PIECES_AT_ONCE_MAX } from "../../wire/query_results.ts";
import type { SerfCore } from "../core.ts";

/** Most output that all queries of a node are fetching at a time, bytes. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** The delay that our pieces may add to other traffic, ms. */
const QUEUE_MS_MAX = 60;
/** The smallest request, and window. A request costs a third of a piece. */
const BATCH = 4;
/** The largest window. It leaves room for pings in the socket's buffer. */
const WINDOW_MAX = 64;
/** The shortest wait for a piece, and the longest between two requests, ms. */
const TIMEOUT_MS_MIN = 100;
const BACKOFF_MS_MAX = 2_000;
/** The weight of a shorter round trip in the recent one. A longer one replaces it. */
const DECAY = 1 / 8;

export interface FetchOptions {
  /** The size of the whole output. */
  readonly bytes: number;
  /** Piece 0, which comes with the head of a result. */
  readonly first: Uint8Array;
  /** Asks the member for pieces. */
  request(indexes: readonly number[]): void;
  /** Called when all pieces are here. */
  onComplete(): void;
}

/** The output of one member, while it is being fetched. */
export class Fetch {
  /** By index; `undefined` for those that are missing. */
  readonly pieces: (Uint8Array | undefined)[];
  /** When each missing piece was asked for; `undefined` if that has happened more than once. */
  readonly askedMs = new Map<number, number | undefined>();
  /** The missing pieces of the last request. */
  readonly expected = new Set<number>();
  /** Whether they count against the window, which they do until they are overdue. */
  isCounted = false;
  /** The wait after the last request without an answer, ms. */
  backoffMs = 0;
  /** Whether a piece has come since the last request. */
  isAnswered = false;
  fastestMs = Infinity;
  recentMs = 0;

  constructor(
    readonly options: FetchOptions,
    readonly timer: Timer,
    public timeoutMs: number,
  ) {
    const count = Math.ceil(options.bytes / PIECE_BYTES);
    this.pieces = new Array(count).fill(undefined);
    // A piece is a view into a packet, and is kept longer than that.
    this.pieces[0] = copyBytes(options.first);
  }

  get missing(): number[] {
    return [...this.pieces.keys()].filter((index) => !this.pieces[index]);
  }

  /** The output up to the first missing piece. */
  get received(): Uint8Array {
    const pieces = this.pieces.slice(0, this.missing[0]);
    return concatBytes(pieces as Uint8Array[]);
  }
}

export class OutputFetcher {
  readonly #core: SerfCore;
  /** The fetches that send a request as soon as the window has room, in order. */
  readonly #due = new Set<Fetch>();
  #window = BATCH;
  #expected = 0;
  #heldBytes = 0;
  #progressMs = -Infinity;
  #isRequesting = false;

  constructor(core: SerfCore) {
    this.#core = core;
  }

  /** When the last new piece of any output came, ms. */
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
    if (this.#heldBytes === 0) this.#window = BATCH;
    this.#heldBytes += options.bytes;
    const timer = deadlines.add(Infinity, () => this.#onTimeout(fetch));
    const { probeTimeoutMs } = config.swim.profile;
    const fetch = new Fetch(options, timer, probeTimeoutMs);
    this.#progressMs = nowMs;
    this.#due.add(fetch);
    return fetch;
  }

  close(fetch: Fetch): void {
    fetch.timer.close();
    this.#due.delete(fetch);
    this.#release(fetch);
    this.#heldBytes -= fetch.options.bytes;
  }

  /** Handles a piece. One that is known, or has the wrong length, is ignored. */
  handlePiece(fetch: Fetch, index: number, piece: Uint8Array): void {
    const { nowMs } = this.#core;
    const { options, pieces, askedMs, expected } = fetch;
    const length = Math.min(PIECE_BYTES, options.bytes - index * PIECE_BYTES);
    if (!askedMs.has(index) || piece.length !== length) return;
    pieces[index] = copyBytes(piece);
    this.#progressMs = nowMs;
    fetch.isAnswered = true;
    const sentMs = askedMs.get(index);
    askedMs.delete(index);
    if (sentMs !== undefined) this.#measure(fetch, nowMs - sentMs);
    if (expected.delete(index) && fetch.isCounted) this.#expected--;
    this.#due.delete(fetch);
    if (expected.size > 0) return fetch.timer.set(nowMs + fetch.timeoutMs);
    fetch.timer.clear();
    if (pieces.includes(undefined)) this.#due.add(fetch);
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
    this.#resize(roundTripMs - fetch.fastestMs > QUEUE_MS_MAX ? -1 : 1 / 2);
  }

  #onTimeout(fetch: Fetch): void {
    const { isCounted, isAnswered, backoffMs } = fetch;
    if (isCounted) this.#resize(-fetch.expected.size / 2);
    this.#release(fetch);
    if (isCounted && !isAnswered) {
      fetch.backoffMs = Math.min(
        2 * backoffMs || TIMEOUT_MS_MIN,
        BACKOFF_MS_MAX,
      );
      fetch.timer.set(this.#core.nowMs + fetch.backoffMs);
    } else this.#due.add(fetch);
    this.proceed();
  }

  #release(fetch: Fetch): void {
    if (fetch.isCounted) this.#expected -= fetch.expected.size;
    fetch.isCounted = false;
  }

  #resize(by: number): void {
    this.#window = Math.min(Math.max(this.#window + by, BATCH), WINDOW_MAX);
  }

  /** Sends the requests that the window has room for. Call this after each change. */
  proceed(): void {
    // The pieces of our own output arrive while their request is being sent.
    if (this.#isRequesting) return;
    this.#isRequesting = true;
    const { nowMs } = this.#core;
    for (const fetch of this.#due) {
      const room = Math.floor(this.#window - this.#expected);
      if (room < BATCH) break;
      const count = Math.min(room, PIECES_AT_ONCE_MAX);
      const indexes = fetch.missing.slice(0, count);
      fetch.expected.clear();
      for (const index of indexes) {
        fetch.askedMs.set(index, fetch.askedMs.has(index) ? undefined : nowMs);
        fetch.expected.add(index);
      }
      this.#expected += indexes.length;
      this.#due.delete(fetch);
      fetch.isCounted = true;
      fetch.isAnswered = false;
      fetch.timer.set(nowMs + fetch.timeoutMs);
      fetch.options.request(indexes);
    }
    this.#isRequesting = false;
  }
}
