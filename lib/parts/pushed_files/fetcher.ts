/**
 * Fetches files from the members that have them.
 *
 *     wanted ──▶ ask a member ──whole──▶ digest right? ──yes──▶ kept
 *                  ▲      │                   │ no: begin again, avoid the senders
 *                  │   refused, or the        │
 *                  │   member has died        │
 *                  └── pause ◀────────────────┘        10 minutes: given up
 *
 * The part that has arrived is kept, and the next member continues there. `spread.ts` has the
 * rules of whom to ask, and when.
 */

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
import { monotonicMs, pause } from "../../net/clock.ts";
import { systemErrorText } from "../../net/system_error.ts";
import type { RateLimitedLog } from "../../net/rate_limited_log.ts";
import { askForFile } from "./ask.ts";
import type { FileStore } from "./store.ts";

export interface WantedFile {
  readonly sha256: string;
  readonly size: number;
  readonly holders: readonly string[];
  /** Whether they wait for us to fetch it, because no other member has it yet. */
  readonly isInvited?: boolean;
}

/** What the searches and the port of a member share. */
export interface FileTools {
  readonly store: FileStore;
  readonly sealer: FrameSealer;
  readonly metrics: FileMetrics;
  readonly random: Random;
  readonly troubles: RateLimitedLog;
  /** Ports of files of the other live members, by name. */
  peers(): ReadonlyMap<string, HostPort>;
}

export interface FetchResult {
  readonly isStored: boolean;
  /** Why the disk has not taken the file, if that is the reason. */
  readonly problem?: string;
}

export class FileFetcher {
  readonly #tools: FileTools;
  readonly #searchMsMax: number;
  /** Running searches by digest. */
  readonly #searches = new Map<
    string,
    { readonly end: Promise<FetchResult>; readonly isInvited: boolean }
  >();
  readonly #closing = new AbortController();
  #transfers = 0;

  constructor(tools: FileTools, searchMsMax = SEARCH_MS_MAX) {
    this.#tools = tools;
    this.#searchMsMax = searchMsMax;
  }

  /** Makes sure that a file is here. Several calls for one file share a search. */
  async fetch(wanted: WantedFile): Promise<FetchResult> {
    const { store, metrics, troubles } = this.#tools;
    const { sha256, isInvited = false } = wanted;
    if (store.has(sha256)) return { isStored: true };
    const running = this.#searches.get(sha256);
    if (running !== undefined) {
      const found = await running.end;
      // An invitation ends soon, and an event goes on searching.
      const isOver = found.isStored || isInvited || !running.isInvited;
      return isOver ? found : await this.fetch(wanted);
    }
    const searches = [...this.#searches.values()];
    const invitations = searches.filter((search) => search.isInvited);
    const hasCapacity = searches.length < FETCHES_WAITING_MAX &&
      (!isInvited || invitations.length < INVITATIONS_MAX);
    if (!hasCapacity) return { isStored: false };
    const end = this.#search(wanted).then((isStored) => {
      if (isStored) metrics.fetched.add();
      return { isStored };
    }, (error) => {
      const problem = systemErrorText(error);
      const text = `Cannot keep body ${shortDigest(sha256)}: ${problem}`;
      troubles.log("receive", text);
      return { isStored: false, problem };
    }).finally(() => this.#searches.delete(sha256));
    this.#searches.set(sha256, { end, isInvited });
    return await end;
  }

  close(): void {
    this.#closing.abort();
  }

  /** @throws {Error} the system's if the file cannot be written */
  async #search(wanted: WantedFile): Promise<boolean> {
    const { store, random, sealer, troubles } = this.#tools;
    const { sha256, size, isInvited = false } = wanted;
    const limitMs = isInvited ? INVITED_MS_MAX : Infinity;
    const endMs = monotonicMs() + Math.min(this.#searchMsMax, limitMs);
    using partial = await store.continue(sha256, size);
    const senders = new Set<string>();
    const avoided = new Set<string>();
    /** Asks one member. @returns whether the whole file has arrived */
    const ask = async (asked: number) => {
      if (this.#transfers >= FETCHES_MAX) return false;
      const { holders } = wanted;
      const peers = this.#tools.peers();
      const search = { holders, members: [...peers.keys()], avoided, asked };
      const name = chooseHolder({ ...search, isInvited }, random) ?? "";
      const from = peers.get(name);
      if (from === undefined) return false;
      this.#transfers++;
      try {
        const before = partial.offset;
        const outcome = await askForFile(
          from,
          sha256,
          partial,
          sealer,
          this.#closing.signal,
        );
        if (partial.offset > before) senders.add(name);
        if (outcome === "wrong") avoided.add(name);
        return outcome === "whole";
      } finally {
        this.#transfers--;
      }
    };
    for (let asked = 0; !this.#closing.signal.aborted; asked++) {
      if (partial.offset === size || await ask(asked)) {
        if (await partial.finish()) return true;
        // One of them has sent something wrong; the digest does not say which.
        for (const name of senders) avoided.add(name);
        troubles.log(
          "digest",
          `Body ${shortDigest(sha256)} has a wrong digest, dropped; ` +
            `it came from ${[...senders].join(", ") || "this disk"}`,
        );
        senders.clear();
        // There is only one empty file, and it has another digest.
        if (size === 0) break;
      }
      const waitMs = backoffMs(asked + 1, random);
      if (monotonicMs() + waitMs > endMs) break;
      await pause(waitMs, this.#closing.signal);
    }
    if (!this.#closing.signal.aborted) await store.forget(sha256);
    return false;
  }
}

/** A digest as people see it. */
export function shortDigest(sha256: string): string {
  return sha256.slice(0, 12);
}
