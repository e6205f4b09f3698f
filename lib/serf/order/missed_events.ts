/**
 * Tracks which user events are missing, and how long later events wait for them; see
 * `user_events.ts`.
 */

import { forgetOldest } from "../../kit/bounded_map.ts";
import { type LinkedEvent, linkKey } from "./event_link.ts";

/** How long gossip gets to bring a missing event before we ask a member for it, ms. */
const GOSSIP_GRACE_MS = 1_000;
/**
 * How long we ask one member after another for an event that a link points to, ms. The search is
 * limited because the link may be forged.
 */
const SEARCH_MS = 5_000;
/** The longest wait of later events for a missing one, ms. It leaves time for one push/pull. */
export const WAIT_MAX_MS = 2_000;
/**
 * Later events stop waiting for a gap if no missing event has arrived for this many gossip
 * intervals. Senders repeat an event in each interval, so two intervals without it indicate that
 * the event does not exist.
 */
const QUIET_INTERVALS = 2.5;
/**
 * When this share of the remembered Lamport times is unconfirmed, we ask a member even without a
 * gap. The remainder leaves time for the push/pull to begin before members forget the events.
 */
const CHECK_AFTER_SHARE = 0.75;

interface MissedEventsOptions {
  /** How many Lamport times members remember. */
  readonly timesMax: number;
  readonly gossipIntervalMs: number;
}

/** A missing Lamport time, and until when later events wait for it. */
interface Awaited {
  readonly ltime: bigint;
  readonly untilMs: number;
}

/**
 * Detects events that should have arrived already.
 *
 * A *gap* is a Lamport time for which we have no event. A gap that remains after a push/pull was
 * never used. Members that send within a few milliseconds use the same time, and a missed event
 * then leaves no gap. So after we have seen two events with one time, we start an occasional
 * push/pull even if nothing seems to be missing, before the members forget the events of that time.
 */
export class MissedEvents {
  readonly #timesMax: number;
  readonly #quietMs: number;
  /** When we noticed each gap, lowest Lamport time first. */
  readonly #times = new Map<bigint, number>();
  /** When we noticed each missing event that a link points to, by `linkKey`. */
  readonly #linked = new Map<string, number>();
  /** When a missing event last came. */
  #filledMs = Number.NEGATIVE_INFINITY;
  /** The time that we expect next; none before the first event. */
  #next: bigint | undefined;
  /** The first Lamport time that had several events and that no member has confirmed yet. */
  #sharedTime: bigint | undefined;

  constructor({ timesMax, gossipIntervalMs }: MissedEventsOptions) {
    this.#timesMax = timesMax;
    this.#quietMs = QUIET_INTERVALS * gossipIntervalMs;
  }

  /**
   * Notes the arrival of a new event, and the gaps that it reveals or fills.
   *
   * @param event its Lamport time, and its hash as a link would carry it
   * @param clockTime the time of our event clock before the event arrived
   */
  arrived(event: LinkedEvent, clockTime: bigint, nowMs: number): void {
    const { ltime } = event;
    const wasMissing = this.#times.delete(ltime);
    if (this.#linked.delete(linkKey(event)) || wasMissing) {
      this.#filledMs = nowMs;
    }
    let next = this.#next ?? clockTime;
    // Such a low time would have been refused as old, so the clock must have wrapped.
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

  /** Forgets all missing events. Call this when the event clock has jumped or wrapped. */
  restart(): void {
    this.#times.clear();
    this.#linked.clear();
    this.#sharedTime = undefined;
    this.#next = undefined;
  }

  /** Notes that a link points to an event that has not arrived. */
  noteMissingLink(event: LinkedEvent, nowMs: number): void {
    const key = linkKey(event);
    if (!this.#linked.has(key)) this.#linked.set(key, nowMs);
    forgetOldest(this.#linked, this.#timesMax);
  }

  /**
   * Call this after a push/pull. Events that are still missing after it are no longer searched for.
   */
  exchanged(nowMs: number): void {
    this.#sharedTime = undefined;
    // An event that went missing only recently may still be on its way to both members.
    forgetOlder(this.#times, nowMs - GOSSIP_GRACE_MS);
    forgetOlder(this.#linked, nowMs - SEARCH_MS);
  }

  /**
   * Notes that another member has the same events as we do, from `from` up to but excluding `to`.
   */
  confirmed(from: bigint, to: bigint): void {
    const first = this.#sharedTime;
    if (first !== undefined && from <= first && first < to) {
      this.#sharedTime = to;
    }
  }

  /** The lowest gap that later events still wait for. */
  awaitedTime(nowMs: number): Awaited | undefined {
    for (const [ltime, sinceMs] of this.#times) {
      const quietMs = Math.max(sinceMs, this.#filledMs) + this.#quietMs;
      const untilMs = Math.min(sinceMs + WAIT_MAX_MS, quietMs);
      if (untilMs > nowMs) return { ltime, untilMs };
    }
    return undefined;
  }

  /** Until when events that link to `event` wait for it; `undefined` if `event` is not missing. */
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

  /** When to start a push/pull; `Infinity` while nothing is missing. */
  get dueMs(): number {
    if (this.#needsCheck) return 0;
    const [timeMs = Infinity] = this.#times.values();
    const [linkedMs = Infinity] = this.#linked.values();
    return Math.min(timeMs, linkedMs) + GOSSIP_GRACE_MS;
  }
}

/** Removes the entries that were noticed at `sinceMs` or earlier. */
function forgetOlder<K>(missing: Map<K, number>, sinceMs: number): void {
  for (const [key, noticedMs] of missing) {
    if (noticedMs > sinceMs) break;
    missing.delete(key);
  }
}
