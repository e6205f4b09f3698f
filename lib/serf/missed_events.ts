/** Which user events are missing, and how long others wait for them; see `user_events.ts`. */

import { forgetOldest } from "../kit/newest.ts";
import type { LinkedEvent } from "./event_link.ts";

/** Gossip has had its chances after this time, ms. */
const GOSSIP_GRACE_MS = 1_000;
/** How long we ask for an event that another one names, ms. It may be a lie. */
const SEARCH_MS = 5_000;
/** Longest time that later events wait, ms: the answer of another member included. */
export const WAIT_MAX_MS = 2_000;
/**
 * Later events wait no longer for an empty time if no missing event has come for this many
 * intervals of gossip. Senders repeat an event in each.
 */
const QUIET_INTERVALS = 2.5;
/** Share of the remembered times after which we ask without a gap, before it is too late. */
const CHECK_AFTER_SHARE = 0.75;

interface MissedEventsOptions {
  /** How many Lamport times members remember. */
  readonly timesMax: number;
  readonly gossipIntervalMs: number;
}

/** Something that later events wait for. */
interface Awaited {
  readonly ltime: bigint;
  readonly untilMs: number;
}

/**
 * Notices events that should be here already.
 *
 * A time that is still empty after an exchange of state was never used. Members that send
 * within a few milliseconds use the same time, and a missed event then leaves no gap. So after
 * events with one time, we ask once in a while even if nothing seems to be missing.
 */
export class MissedEvents {
  readonly #timesMax: number;
  readonly #quietMs: number;
  /** When we noticed that each time is empty, lowest time first. */
  readonly #times = new Map<bigint, number>();
  /** When we noticed that each event is missing that others name, by `linkKey`. */
  readonly #linked = new Map<string, number>();
  /** When a missing event last came. */
  #filledMs = Number.NEGATIVE_INFINITY;
  /** The time that we expect next; none before the first event. */
  #next: bigint | undefined;
  /** From here on, nobody has confirmed the times with several events. */
  #sharedTime: bigint | undefined;

  constructor({ timesMax, gossipIntervalMs }: MissedEventsOptions) {
    this.#timesMax = timesMax;
    this.#quietMs = QUIET_INTERVALS * gossipIntervalMs;
  }

  /**
   * An event has arrived.
   *
   * @param event its time, and its hash as others name it
   * @param clockTime what our clock showed before
   */
  arrived(event: LinkedEvent, clockTime: bigint, nowMs: number): void {
    const { ltime } = event;
    const wasMissing = this.#times.delete(ltime);
    if (this.#linked.delete(linkKey(event)) || wasMissing) {
      this.#filledMs = nowMs;
    }
    let next = this.#next ?? clockTime;
    // A time so low is refused as old, unless the clock has wrapped.
    if (ltime + BigInt(this.#timesMax) < next) {
      this.restart();
      next = ltime;
    }
    if (ltime < next) {
      if (!wasMissing) this.#sharedTime ??= ltime;
      this.#next ??= next;
      return;
    }
    this.#next = ltime + 1n;
    const first = ltime - BigInt(this.#timesMax);
    for (let time = first > next ? first : next; time < ltime; time++) {
      this.#times.set(time, nowMs);
    }
    forgetOldest(this.#times, this.#timesMax);
  }

  /** Forgets what is missing, because the Lamport times go on somewhere else. */
  restart(): void {
    this.#times.clear();
    this.#linked.clear();
    this.#sharedTime = undefined;
    this.#next = undefined;
  }

  /** Another event names this one, which has not arrived. */
  noteMissingLink(event: LinkedEvent, nowMs: number): void {
    const key = linkKey(event);
    if (!this.#linked.has(key)) this.#linked.set(key, nowMs);
    forgetOldest(this.#linked, this.#timesMax);
  }

  /** Another member has given us the events that it remembers. */
  exchanged(nowMs: number): void {
    this.#sharedTime = undefined;
    // Events that are missing for a shorter time may be on their way to both of us.
    forgetOlder(this.#times, nowMs - GOSSIP_GRACE_MS);
    forgetOlder(this.#linked, nowMs - SEARCH_MS);
  }

  /** Another member knows the same events of the times from one to before another. */
  confirmed(from: bigint, to: bigint): void {
    const first = this.#sharedTime;
    if (first !== undefined && from <= first && first < to) {
      this.#sharedTime = to;
    }
  }

  /** The lowest empty time that later events still wait for. */
  awaitedTime(nowMs: number): Awaited | undefined {
    for (const [ltime, sinceMs] of this.#times) {
      const quietMs = Math.max(sinceMs, this.#filledMs) + this.#quietMs;
      const untilMs = Math.min(sinceMs + WAIT_MAX_MS, quietMs);
      if (untilMs > nowMs) return { ltime, untilMs };
    }
    return undefined;
  }

  /** Until when those wait that name this event; `undefined` if it is not missing. */
  awaitedUntilMs(event: LinkedEvent): number | undefined {
    const sinceMs = this.#linked.get(linkKey(event));
    return sinceMs === undefined ? undefined : sinceMs + WAIT_MAX_MS;
  }

  /** Whether we may have missed an event that left no gap, and should ask now. */
  get #needsCheck(): boolean {
    if (this.#next === undefined || this.#sharedTime === undefined) {
      return false;
    }
    const times = Number(this.#next - this.#sharedTime);
    return times >= CHECK_AFTER_SHARE * this.#timesMax;
  }

  /** When to ask another member; `Infinity` while nothing is missing. */
  get dueMs(): number {
    if (this.#needsCheck) return 0;
    const [timeMs = Infinity] = this.#times.values();
    const [linkedMs = Infinity] = this.#linked.values();
    return Math.min(timeMs, linkedMs) + GOSSIP_GRACE_MS;
  }
}

/** Forgets what was missing at `sinceMs` or before. */
function forgetOlder<K>(missing: Map<K, number>, sinceMs: number): void {
  for (const [key, noticedMs] of missing) {
    if (noticedMs > sinceMs) break;
    missing.delete(key);
  }
}

function linkKey({ ltime, hash }: LinkedEvent): string {
  return `${ltime}:${hash}`;
}
