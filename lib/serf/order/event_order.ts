/** Delivers user events in the order of their Lamport times; see `user_events.ts`. */

import { Budget } from "../../kit/budget.ts";
import type { UserEvent } from "../event.ts";
import type { LinkedEvent } from "./event_link.ts";
import type { MissedEvents } from "./missed_events.ts";

/**
 * The budget for waits that end without the missing event. When it is used up, events are delivered
 * without waiting. Some Lamport times are never used, and any peer can send links to events that do
 * not exist, so waits must not delay events without limit.
 */
const TIMED_OUT_WAITS = { perSecond: 0.1, burst: 8 };
/**
 * Maximum number of events and payload bytes that are held. Beyond this, all held events are
 * delivered.
 */
const HELD_MAX = 8_192;
const HELD_BYTES_MAX = 4 * 1_024 * 1_024;

interface HeldEvent {
  readonly event: UserEvent;
  /** Orders events that have the same Lamport time. */
  readonly key: string;
  /** The previous event of its sender, if it has not arrived. */
  readonly previous: LinkedEvent | undefined;
}

export class EventOrder {
  readonly #missed: MissedEvents;
  readonly #timedOutWaits = new Budget(TIMED_OUT_WAITS);
  /** In the order of delivery. */
  #held: HeldEvent[] = [];
  #heldBytes = 0;
  #dueMs = Infinity;

  constructor(missed: MissedEvents) {
    this.#missed = missed;
  }

  /** When the first held event stops waiting; `Infinity` if no event is held. */
  get dueMs(): number {
    return this.#dueMs;
  }

  /** Whether a limit is reached, so that the caller must call `takeAll`. */
  get isFull(): boolean {
    return this.#held.length >= HELD_MAX || this.#heldBytes >= HELD_BYTES_MAX;
  }

  add(held: HeldEvent): void {
    this.#held.splice(this.#indexFor(held), 0, held);
    this.#heldBytes += held.event.payload.length;
  }

  /** Returns the events that may be delivered now, in order. */
  take(nowMs: number): UserEvent[] {
    if (this.#held.length === 0) return NOTHING;
    if (this.#dueMs <= nowMs) this.#timedOutWaits.take(1, nowMs);
    this.#dueMs = Infinity;
    if (!this.#timedOutWaits.has(1, nowMs)) return this.takeAll();
    const gap = this.#missed.awaitedTime(nowMs);
    const end = this.#held.findIndex(({ event, previous }) => {
      const untilMs = Math.max(
        gap !== undefined && gap.ltime < event.ltime ? gap.untilMs : nowMs,
        (previous && this.#missed.awaitedUntilMs(previous)) ?? nowMs,
      );
      if (untilMs > nowMs) this.#dueMs = untilMs;
      return untilMs > nowMs;
    });
    return this.#takeFirst(end < 0 ? this.#held.length : end);
  }

  /** Returns all held events in order, without waiting for missing ones. */
  takeAll(): UserEvent[] {
    this.#dueMs = Infinity;
    return this.#takeFirst(this.#held.length);
  }

  #takeFirst(count: number): UserEvent[] {
    if (count === 0) return NOTHING;
    const events = this.#held.splice(0, count).map(({ event }) => event);
    for (const { payload } of events) this.#heldBytes -= payload.length;
    return events;
  }

  /** The index at which an event must be inserted to keep the order. */
  #indexFor(held: HeldEvent): number {
    let low = 0;
    let high = this.#held.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (isEarlier(held, this.#held[middle] as HeldEvent)) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

const NOTHING: UserEvent[] = [];

function isEarlier(a: HeldEvent, b: HeldEvent): boolean {
  const [timeA, timeB] = [a.event.ltime, b.event.ltime];
  return timeA < timeB || (timeA === timeB && a.key < b.key);
}
