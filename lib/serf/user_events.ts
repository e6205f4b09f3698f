/**
 * User events: which are new, in which order they are delivered, and which we have missed.
 *
 *     arrived ──> new ──> held, in order ──> nothing before it is missing ──> delivered
 *                                       └──> it has waited long enough ─────┘
 *
 * **New** is an event that we do not remember, by Lamport time, name and payload.
 *
 * **In order.** Gossip brings events in any order, and a handler of "open" and "shut" must not
 * end with the wrong one. So events are delivered by their Lamport times, and one that has
 * overtaken another waits for it. Those of one time come from different members, and are sorted
 * by name and payload, as everywhere.
 *
 * **Missed** events show in three ways. If they do not come, we ask another member for them: an
 * exchange of state carries the events of the last `eventBuffer` times.
 *
 * - Each event takes the next Lamport time, so a time that stays empty belongs to one that we
 *   have missed. (Or to none: a HashiCorp agent with two clients skips a time now and then.)
 * - A member that sends two events within `LINKED_MS` names the first in the second, because
 *   others may have used the same time.
 * - An ack to a ping carries a hash of the events of the last times. If ours is another, one of
 *   us has missed an event, perhaps the last of all.
 *
 * Queries have no such order: who needs it can wait for the answers before the next query.
 *
 * Source of the recognition: serf `serf.go` (UserEvent, handleUserEvent). The rest is our own;
 * HashiCorp's agents ignore links and hashes, and send none.
 */

import { Budget } from "../kit/budget.ts";
import { copyBytes, EMPTY_BYTES, utf8Bytes } from "../kit/bytes.ts";
import type { Timer } from "../kit/deadlines.ts";
import {
  decodeEventDigest,
  encodeEventDigest,
  encodeSerfMessage,
  type EventGroup,
  type UserEventMessage,
} from "../wire/serf_messages.ts";
import type { SerfBase } from "./base.ts";
import type { UserEvent } from "./event.ts";
import {
  eventId,
  LINK_HASH,
  type LinkedEvent,
  linkedEvent,
  linkTo,
} from "./event_link.ts";
import { EventOrder } from "./event_order.ts";
import { MissedEvents } from "./missed_events.ts";
import { Past } from "./past.ts";
import { SeenMessages } from "./seen_messages.ts";

/**
 * Exchanges of state to get missed events, which anybody can fake. One in five seconds is
 * enough for 100 events a second.
 */
const EXCHANGE_RATE = { perSecond: 0.2, burst: 3 };
/** Time until we ask again, or until the budget is checked again, ms. */
const RETRY_MS = 1_000;
/** Most events remembered with one Lamport time; more are dropped and logged. */
const EVENTS_PER_LTIME_MAX = 1_024;
/** Longest message that names the previous event, bytes: a longer one might not fit a packet. */
const LINKED_BYTES_MAX = 1_024;
/** Most bytes of events remembered. A push/pull carries all, and peers refuse 20 MiB. */
const RING_BYTES_MAX = 4 * 1_024 * 1_024;
/** An event that was sent longer ago has arrived everywhere, or never will, ms. */
const LINKED_MS = 2_000;
/** An event that came longer ago should be everywhere, ms; only those are compared. */
const SETTLED_MS = 700;
/** Acks carry a hash for so long after the last event, ms: enough for several pings. */
const QUIET_MS = 10_000;
/** Largest age of an event that members tell each other, ms: 49 days. */
const AGE_MS_MAX = 0xffff_ffff;
const FNV_PRIME = 0x0100_0193;
/** Approximate memory that an event takes in addition to its text, bytes. */
const EVENT_OVERHEAD_BYTES = 64;

interface SeenEvent {
  readonly name: string;
  readonly payload: Uint8Array;
  readonly key: string;
  readonly id: number;
  /** When it arrived, or when the member that told us of it had got it. */
  readonly atMs: number;
  readonly previous: number | undefined;
}

export class UserEvents {
  /** Which of the events that others remember are old. */
  readonly past: Past;
  readonly #core: SerfBase;
  readonly #exchange: () => void;
  readonly seen: SeenMessages<SeenEvent>;
  readonly missed: MissedEvents;
  readonly #order: EventOrder;
  /** The last event that we have sent. */
  #sent: { ltime: bigint; id: number; atMs: number } | undefined;
  /** When the last event arrived. */
  #arrivedMs = Number.NEGATIVE_INFINITY;
  readonly #exchanges = new Budget(EXCHANGE_RATE);
  /** When we look for missed events. */
  readonly #search: Timer;
  /** When events held back for missing ones have waited long enough. */
  readonly #wait: Timer;

  /** @param exchange exchanges state with another member */
  constructor(core: SerfBase, exchange: () => void) {
    this.#core = core;
    this.#exchange = exchange;
    this.past = new Past(core.config);
    this.seen = new SeenMessages(core, {
      clock: core.eventClock,
      dropped: core.metrics.eventsDropped,
      nouns: ["event", "events"],
      slots: core.config.eventBuffer,
      itemsPerTimeMax: EVENTS_PER_LTIME_MAX,
      weightMax: RING_BYTES_MAX,
      weigh: ({ name, payload }) =>
        name.length + payload.length + EVENT_OVERHEAD_BYTES,
      keyOf: ({ key }) => key,
    });
    this.missed = new MissedEvents({
      timesMax: core.config.eventBuffer,
      gossipIntervalMs: core.config.swim.profile.gossipIntervalMs,
    });
    this.#order = new EventOrder(this.missed);
    const { deadlines } = core;
    this.#search = deadlines.add(Infinity, () => this.#missedDue());
    this.#wait = deadlines.add(Infinity, () => this.deliver());
  }

  /** The events that we remember, for other members. */
  groups(): (EventGroup | undefined)[] {
    return this.seen.ring.groups.map((group) =>
      group && {
        ltime: group.ltime,
        events: group.items.map(({ name, payload, previous, atMs }) => ({
          name,
          payload,
          previous,
          ageMs: Math.min(Math.round(this.#core.nowMs - atMs), AGE_MS_MAX),
        })),
      }
    );
  }

  /**
   * Creates an event of our own and handles it as one that has arrived.
   *
   * @returns the message to gossip
   * @throws {RangeError} when it is too long; nothing has changed
   */
  send(
    event: { name: string; payload: Uint8Array; coalesce: boolean },
  ): Uint8Array {
    const { eventClock, config, nowMs } = this.#core;
    const limit = config.userEventBytesMax;
    const { payload } = event;
    if (utf8Bytes(event.name).length + payload.length > limit) {
      throw new RangeError(
        `user event exceeds configured limit of ${limit} bytes before encoding`,
      );
    }
    const ltime = eventClock.time;
    let message: UserEventMessage = { kind: "userEvent", ltime, ...event };
    let body = encodeSerfMessage(message);
    if (body.length > limit) {
      throw new RangeError(
        `encoded user event exceeds configured limit of ${limit} bytes after encoding`,
      );
    }
    const sent = this.#sent;
    const previous = sent !== undefined && nowMs - sent.atMs <= LINKED_MS
      ? linkTo(sent.ltime, sent.id, ltime)
      : undefined;
    if (previous !== undefined) {
      const linked = { ...message, previous };
      const bytes = encodeSerfMessage(linked);
      if (bytes.length <= Math.min(limit, LINKED_BYTES_MAX)) {
        [message, body] = [linked, bytes];
      }
    }
    this.#sent = { ltime, id: eventId(event.name, payload), atMs: nowMs };
    this.handle(message);
    return body;
  }

  /**
   * Takes in an event if it is new; `deliver` delivers it. The payload is copied.
   *
   * @param sentMs when it was sent, as far as we know
   * @returns whether it is new, and so may be passed on
   */
  handle(
    event: Omit<UserEventMessage, "kind">,
    sentMs = this.#core.nowMs,
  ): boolean {
    const core = this.#core;
    const { ltime, name, coalesce, previous: link } = event;
    const key = keyOf(event);
    const clockTime = core.eventClock.time;
    if (!this.seen.isNew(event, key)) return false;
    const payload = copyOf(event.payload);
    const id = eventId(name, payload);
    const seen = { name, payload, key, id, atMs: sentMs, previous: link };
    if (!this.seen.add(event, seen)) return false;
    this.#arrivedMs = core.nowMs;
    core.metrics.userEvents.add(name);
    this.missed.arrived({ ltime, hash: id % LINK_HASH }, clockTime, core.nowMs);
    const previous = linkedEvent(ltime, link);
    const isMissing = previous !== undefined && this.#lacks(previous);
    if (isMissing) this.missed.isNamed(previous, core.nowMs);
    this.#order.add({
      event: { type: "user", ltime, name, payload, coalesce },
      key,
      previous: isMissing ? previous : undefined,
    });
    if (this.#order.isFull) this.deliverAll();
    this.#awaitMissed();
    return true;
  }

  /** Whether we should have an event that another one names, and do not. */
  #lacks(event: LinkedEvent): boolean {
    if (event.ltime < this.seen.firstTime) return false;
    const seen = this.seen.ring.itemsAt(event.ltime);
    return !seen.some(({ id }) => id % LINK_HASH === event.hash);
  }

  /** Delivers the events whose turn has come. Call it at the end of each input. */
  deliver(events = this.#order.take(this.#core.nowMs)): void {
    for (const event of events) this.#core.deliver(event);
    const { dueMs } = this.#order;
    if (dueMs !== this.#wait.atMs) this.#wait.set(dueMs);
  }

  /** Delivers all events, even if earlier ones are missing. */
  deliverAll(): void {
    this.deliver(this.#order.takeAll());
  }

  /**
   * The hash of what we know, for the payload of an ack; empty if there was no event for a
   * while. It ends before the first time with an event that may be on its way to others.
   */
  digest(): Uint8Array {
    if (this.#core.nowMs - this.#arrivedMs > QUIET_MS) return EMPTY_BYTES;
    const { time } = this.#core.eventClock;
    const { firstTime } = this.seen;
    const earliest = time - this.#comparedTimes;
    const from = earliest > firstTime ? earliest : firstTime;
    let to = from;
    while (to < time && this.#isSettled(to)) to++;
    if (to === from) return EMPTY_BYTES;
    const hash = this.#hashOfTimes(from, to);
    return encodeEventDigest({ from, count: Number(to - from), hash });
  }

  /** Compares what we know with the payload of an ack. @returns whether to exchange states */
  isDifferent(payload: Uint8Array): boolean {
    const digest = this.#core.read(() => decodeEventDigest(payload));
    if (digest === undefined) return false;
    const { from, count, hash } = digest;
    if (from < this.seen.firstTime || count > this.#comparedTimes) {
      return false;
    }
    const to = from + BigInt(count);
    if (hash === this.#hashOfTimes(from, to)) {
      this.missed.confirmed(from, to);
      return false;
    }
    for (let time = from; time < to; time++) {
      if (!this.#isSettled(time)) return false;
    }
    return this.#exchanges.take(1, this.#core.nowMs);
  }

  /** Half of the times that members remember, so that they can differ in their clocks. */
  get #comparedTimes(): bigint {
    return BigInt(this.#core.config.eventBuffer >> 1);
  }

  #isSettled(ltime: bigint): boolean {
    const seen = this.seen.ring.itemsAt(ltime);
    const { nowMs } = this.#core;
    return seen.every(({ atMs }) => nowMs - atMs >= SETTLED_MS);
  }

  #hashOfTimes(from: bigint, to: bigint): number {
    let hash = 0;
    for (let time = from; time < to; time++) {
      // A sum, because members know the events of one time in different orders.
      let sum = 0;
      for (const { id } of this.seen.ring.itemsAt(time)) sum += id;
      hash = Math.imul(hash ^ sum, FNV_PRIME);
    }
    return hash >>> 0;
  }

  /** Looks for events that should have arrived long ago, and asks another member for them. */
  #missedDue(): void {
    const { nowMs } = this.#core;
    const mayAsk = this.#exchanges.has(1, nowMs);
    const isDue = mayAsk && this.missed.dueMs <= nowMs;
    if (isDue) this.#exchanges.take(1, nowMs);
    this.#awaitMissed(mayAsk && !isDue ? 0 : nowMs + RETRY_MS);
    if (isDue) this.#exchange();
  }

  #awaitMissed(fromMs = 0): void {
    const { dueMs } = this.missed;
    if (this.#search.isSet) return;
    this.#search.set(Math.max(dueMs, fromMs));
  }
}

/** Even an empty array takes 200 bytes, and hundreds of events are remembered. */
function copyOf(payload: Uint8Array): Uint8Array {
  return payload.length === 0 ? EMPTY_BYTES : copyBytes(payload);
}

const latin1 = new TextDecoder("latin1");

/**
 * Name and payload as one text. Otherwise a sender could make us compare a payload with up to a
 * thousand events of the same time.
 */
function keyOf({ name, payload }: Pick<UserEvent, "name" | "payload">): string {
  const text = payload.length === 0 ? "" : latin1.decode(payload);
  return `${name.length}:${name}${text}`;
}
