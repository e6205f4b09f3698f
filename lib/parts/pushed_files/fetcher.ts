/**
 * Fetches files from the members that have them (holders). A search is the whole attempt to fetch
 * one file, including retries at other members.
 *
 *     wanted ──▶ ask a member ──complete──▶ digest correct? ──yes──▶ stored
 *                  ▲      │                   │ no: start again, avoid the senders
 *                  │   refused, or the        │
 *                  │   connection broke       │
 *                  └── backoff ◀──────────────┘        10 minutes without a byte: give up
 *
 * An interrupted download keeps its bytes, and resumes from the next member. `spread.ts` decides
 * which member to ask, and when.
 */

import { EvictionCheck } from "./eviction_check.ts";
import type { FrameSealer } from "./frames.ts";
import { FETCHES_MAX, FETCHES_WAITING_MAX, INVITATIONS_MAX } from "./limits.ts";
import type { FileMetrics } from "./metrics.ts";
import {
  backoffMs,
  chooseHolder,
  INVITED_MS_MAX,
  SEARCH_MS_MAX,
} from "./spread.ts";
import type { HostPort } from "../../kit/address.ts";
import type { Random } from "../../kit/random.ts";
import { monotonicMs, pause } from "../../system/clock.ts";
import { isShortage, systemErrorText } from "../../system/system_error.ts";
import type { RateLimitedLog } from "../../system/rate_limited_log.ts";
import { downloadFile } from "./port_client.ts";
import type { FileStore } from "./store.ts";

export interface WantedFile {
  readonly sha256: string;
  readonly size: number;
  /** Names of the members that are known to have the file. */
  readonly holders: readonly string[];
  /**
   * Whether a holder has invited us to fetch the file, and waits for us. Such a search asks the
   * holders first, and gives up after 30 s without a byte.
   */
  readonly isInvited?: boolean;
  /** How many members want the file now, if not all do. */
  readonly requesters?: number;
  /** Whether the search ends once the members have evicted the file (`eviction_check.ts`). */
  readonly checksEviction?: boolean;
}

/** The dependencies that the fetcher and the port share. */
export interface FileDependencies {
  readonly store: FileStore;
  readonly sealer: FrameSealer;
  readonly metrics: FileMetrics;
  readonly random: Random;
  readonly warnings: RateLimitedLog;
  /** Returns the file ports of the other live members, by name. */
  peers(): ReadonlyMap<string, HostPort>;
}

export interface FetchResult {
  readonly isStored: boolean;
  /** The disk error, if the file could not be written. */
  readonly problem?: string;
  /** Whether that was for lack of descriptors or memory. */
  readonly isShortage?: boolean;
  /** Whether the search has ended because the members have evicted the file. */
  readonly isEvicted?: boolean;
}

export class FileFetcher {
  readonly #tools: FileDependencies;
  readonly #searchMsMax: number;
  /** Running searches by digest. */
  readonly #searches = new Map<
    string,
    { readonly end: Promise<FetchResult>; readonly isInvited: boolean }
  >();
  readonly #closing = new AbortController();
  /** The number of downloads in progress. */
  #transfers = 0;

  constructor(tools: FileDependencies, searchMsMax = SEARCH_MS_MAX) {
    this.#tools = tools;
    this.#searchMsMax = searchMsMax;
  }

  /**
   * Fetches a file unless it is stored already. Concurrent calls for one file share a search. It
   * fails at once if too many searches are running.
   */
  async fetch(wanted: WantedFile): Promise<FetchResult> {
    const { store, metrics, warnings } = this.#tools;
    const { sha256, isInvited = false } = wanted;
    if (store.isUsable(sha256, wanted.size)) return { isStored: true };
    const running = this.#searches.get(sha256);
    if (running !== undefined) {
      const found = await running.end;
      // An invited search gives up early. A caller that can wait longer starts its own.
      const isOver = found.isStored || isInvited || !running.isInvited;
      return isOver ? found : await this.fetch(wanted);
    }
    const searches = [...this.#searches.values()];
    const invitations = searches.filter((search) => search.isInvited);
    const hasCapacity = searches.length < FETCHES_WAITING_MAX &&
      (!isInvited || invitations.length < INVITATIONS_MAX);
    if (!hasCapacity) return { isStored: false };
    const end = this.#search(wanted).then((found) => {
      if (found.isStored) metrics.fetched.add();
      return found;
    }, (error) => {
      const problem = systemErrorText(error);
      const text = `Cannot store body ${shortDigest(sha256)}: ${problem}`;
      warnings.log("receive", text);
      return { isStored: false, problem, isShortage: isShortage(error) };
    }).finally(() => this.#searches.delete(sha256));
    this.#searches.set(sha256, { end, isInvited });
    return await end;
  }

  close(): void {
    this.#closing.abort();
  }

  /**
   * Asks one member after another until the file is stored or the time is up.
   *
   * @throws {Error} a system error if the file cannot be written
   */
  async #search(wanted: WantedFile): Promise<FetchResult> {
    const { store, random, sealer, warnings } = this.#tools;
    const { sha256, size, isInvited = false } = wanted;
    const limitMs = Math.min(
      this.#searchMsMax,
      isInvited ? INVITED_MS_MAX : Infinity,
    );
    let endMs = monotonicMs() + limitMs;
    using partial = await store.continue(sha256, size);
    /** Bytes that are downloaded again after a digest mismatch do not count as progress. */
    let farthest = partial.offset;
    const senders = new Set<string>();
    const avoided = new Set<string>();
    const eviction = new EvictionCheck(
      wanted.checksEviction ? wanted.holders : [],
    );
    /** Asks one member, and returns whether the whole file has arrived. */
    const ask = async (asked: number) => {
      if (this.#transfers >= FETCHES_MAX) return false;
      const { holders, requesters } = wanted;
      const peers = this.#tools.peers();
      const search = { holders, members: [...peers.keys()], avoided, asked };
      const name = eviction.next(search.members, asked) ??
        chooseHolder({ ...search, isInvited, requesters }, random) ?? "";
      const from = peers.get(name);
      if (from === undefined) {
        eviction.answered(name, false);
        return false;
      }
      this.#transfers++;
      try {
        const before = partial.offset;
        const outcome = await downloadFile(
          from,
          sha256,
          partial,
          sealer,
          this.#closing.signal,
        );
        if (partial.offset > before) senders.add(name);
        if (partial.offset > farthest) endMs = monotonicMs() + limitMs;
        farthest = Math.max(farthest, partial.offset);
        eviction.answered(name, outcome === "missing");
        if (outcome === "wrong") avoided.add(name);
        return outcome === "whole";
      } finally {
        this.#transfers--;
      }
    };
    for (let asked = 0; !this.#closing.signal.aborted; asked++) {
      if (partial.offset === size || await ask(asked)) {
        if (await partial.finish()) return { isStored: true };
        // One of the senders has sent wrong bytes, but the digest does not show which.
        for (const name of senders) avoided.add(name);
        warnings.log(
          "digest",
          `Body ${shortDigest(sha256)} has a wrong digest, dropped; ` +
            `it came from ${[...senders].join(", ") || "this disk"}`,
        );
        senders.clear();
        // An empty file always has the same digest, so another try cannot succeed.
        if (size === 0) break;
      }
      if (eviction.isEvicted(this.#tools.peers)) break;
      const waitMs = backoffMs(eviction.isRunning ? 1 : asked + 1, random);
      if (monotonicMs() + waitMs > endMs) break;
      await pause(waitMs, this.#closing.signal);
    }
    if (!this.#closing.signal.aborted) await store.forget(sha256);
    const isEvicted = eviction.isEvicted(this.#tools.peers);
    return { isStored: false, ...(isEvicted && { isEvicted }) };
  }
}

/** Shortens a digest for logs and messages. */
export function shortDigest(sha256: string): string {
  return sha256.slice(0, 12);
}
