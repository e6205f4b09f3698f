/**
 * Detects duplicates among user events and queries. Gossip brings each message many times; it is
 * recognized by its Lamport time and a key. A message that is older than the buffer remembers may
 * or may not have been seen, so it is dropped, counted and logged. So is a message beyond the
 * limits of the buffer.
 *
 * Source: serf `serf.go` (handleUserEvent, handleQuery, eventBuffer, queryBuffer). The limits on
 * content are specific to this implementation.
 */

import type { Counter } from "../kit/metrics.ts";
import type { SerfBase } from "./base.ts";
import type { LamportClock } from "./lamport.ts";

interface SeenMessagesOptions<T> extends LTimeRingBufferOptions<T> {
  readonly clock: LamportClock;
  readonly dropped: Counter;
  /** The singular and plural for the log, such as "event" and "events". */
  readonly nouns: readonly [string, string];
}

interface Message {
  readonly ltime: bigint;
  readonly name: string;
}

export class SeenMessages<T> {
  readonly #core: SerfBase;
  readonly #options: SeenMessagesOptions<T>;
  readonly #buffer: LTimeRingBuffer<T>;
  /** The clock's wrap count when we last checked it. */
  #wraps = 0;

  constructor(core: SerfBase, options: SeenMessagesOptions<T>) {
    this.#core = core;
    this.#options = options;
    this.#buffer = new LTimeRingBuffer(options);
  }

  /** The lowest Lamport time for which we should have all messages. */
  get firstTime(): bigint {
    return this.#buffer.firstTime(this.#options.clock.time);
  }

  /** Whether a message is new. Its time moves the clock in any case. */
  isNew({ ltime, name }: Message, key: Key): boolean {
    const { clock, nouns: [noun] } = this.#options;
    clock.witness(ltime);
    this.#handleClockWrap();
    if (ltime >= this.#buffer.firstTime(clock.time)) {
      return !this.#buffer.has(ltime, key);
    }
    this.#drop(
      `received old ${noun} ${name} from time ${ltime} (current: ${clock.time})`,
    );
    return false;
  }

  /**
   * Remembers a new message.
   *
   * @returns false if a limit is reached; the caller must then drop the message
   */
  add({ ltime, name }: Message, item: T): boolean {
    if (this.#buffer.add(ltime, item)) return true;
    const [, nouns] = this.#options.nouns;
    this.#drop(`too many ${nouns} at time ${ltime}, dropping ${name}`);
    return false;
  }

  /** The remembered messages, grouped by Lamport time. Empty slots are `undefined`. */
  get groups(): LTimeRingBuffer<T>["groups"] {
    return this.#buffer.groups;
  }

  /** Whether a message is remembered. Unlike `isNew`, this does not move the clock. */
  has(ltime: bigint, key: Key): boolean {
    return this.#buffer.has(ltime, key);
  }

  /** The remembered messages that have this Lamport time. */
  itemsAt(ltime: bigint): readonly T[] {
    return this.#buffer.itemsAt(ltime);
  }

  /** Forgets one message, so that it would be new again. */
  delete(ltime: bigint, key: Key): void {
    this.#buffer.delete(ltime, key);
  }

  #drop(why: string): void {
    this.#options.dropped.add();
    this.#core.logRejected("WARN", why);
  }

  /** After a wrap of the clock, the remembered times have no meaning. */
  #handleClockWrap(): void {
    const { wraps } = this.#options.clock;
    if (wraps === this.#wraps) return;
    this.#wraps = wraps;
    this.#buffer.restart();
  }
}

type Key = string | number;

interface Group<T> {
  readonly ltime: bigint;
  readonly items: T[];
  /** Absent for a single item. */
  keys: Set<Key> | undefined;
  weight: number;
}

interface LTimeRingBufferOptions<T> {
  /** How many distinct times are remembered, at least 1. */
  readonly slots: number;
  readonly itemsPerTimeMax: number;
  readonly weightMax: number;
  weigh(item: T): number;
  /** Equal keys mean equal items. */
  keyOf(item: T): Key;
}

/**
 * A ring buffer that remembers the messages of the last `slots` Lamport times.
 *
 * Slot i holds the group of one time t with t mod slots = i; a newer time takes the slot over. A
 * time that is too far behind the clock is *old*: its slot may have been taken over, so we cannot
 * tell whether an item was seen.
 *
 * Peers choose the times, and how much they send with each, so there are two more limits. A group
 * holds at most `itemsPerTimeMax` items, and all groups together weigh at most `weightMax`. Beyond
 * that weight, the group with the lowest time is dropped. Its time and all lower times count as old
 * from then on, so that nothing is delivered twice. If the new item itself has the lowest time, it
 * is refused.
 *
 * Items are found by a key, so that searching a full group costs no more than searching an
 * empty one. Most groups hold a single item, and need no table of keys.
 */
export class LTimeRingBuffer<T> {
  readonly #options: LTimeRingBufferOptions<T>;
  readonly #slotCount: bigint;
  readonly #groups: (Group<T> | undefined)[];
  #weight = 0;
  /** Times below this were dropped; they count as old. */
  #floor = 0n;

  constructor(options: LTimeRingBufferOptions<T>) {
    if (!(options.slots >= 1)) {
      throw new RangeError(`Cannot make a buffer of ${options.slots} slots`);
    }
    this.#options = options;
    this.#slotCount = BigInt(options.slots);
    this.#groups = new Array(options.slots).fill(undefined);
  }

  /** The slots in order; empty ones are `undefined`. */
  get groups(): readonly (Readonly<Group<T>> | undefined)[] {
    return this.#groups;
  }

  /** The total weight of the remembered items. */
  get weight(): number {
    return this.#weight;
  }

  /** The lowest Lamport time that is not old, given the time of the clock. */
  firstTime(clockTime: bigint): bigint {
    const first = clockTime - this.#slotCount;
    return first > this.#floor ? first : this.#floor;
  }

  /** Whether an item with this time and key was seen. */
  has(ltime: bigint, key: Key): boolean {
    const group = this.#groups[this.#slotOf(ltime)];
    if (group?.ltime !== ltime) return false;
    return group.keys?.has(key) ?? this.#keyOfFirst(group) === key;
  }

  itemsAt(ltime: bigint): readonly T[] {
    const group = this.#groups[this.#slotOf(ltime)];
    return group?.ltime === ltime ? group.items : [];
  }

  /** Forgets the item with this time and key, if there is one. */
  delete(ltime: bigint, key: Key): void {
    const { keyOf } = this.#options;
    const items = this.itemsAt(ltime);
    if (items.length === 0) return;
    this.#clear(this.#slotOf(ltime));
    for (const item of items) if (keyOf(item) !== key) this.add(ltime, item);
  }

  /** Forgets everything, because times start again at 0. */
  restart(): void {
    this.#groups.fill(undefined);
    this.#weight = 0;
    this.#floor = 0n;
  }

  /**
   * Remembers an item. The caller must have checked that its time is not old and the item not
   * known.
   *
   * @returns false if a limit forbids it; older groups may have been dropped even then
   */
  add(ltime: bigint, item: T): boolean {
    const { itemsPerTimeMax, weightMax, weigh } = this.#options;
    const slot = this.#slotOf(ltime);
    const weight = weigh(item);
    if (weight > weightMax) return false;
    const held = this.#groups[slot];
    const isSameTime = held?.ltime === ltime;
    if (isSameTime && held.items.length >= itemsPerTimeMax) return false;
    if (!isSameTime) this.#clear(slot);
    while (this.#weight + weight > weightMax) {
      if (!this.#dropOldest(ltime)) return false;
    }
    this.#weight += weight;
    const group = this.#groups[slot];
    if (group === undefined) {
      this.#groups[slot] = { ltime, items: [item], keys: undefined, weight };
      return true;
    }
    group.keys ??= new Set([this.#keyOfFirst(group)]);
    group.keys.add(this.#options.keyOf(item));
    group.items.push(item);
    group.weight += weight;
    return true;
  }

  #keyOfFirst({ items }: Group<T>): Key {
    return this.#options.keyOf(items[0] as T);
  }

  #slotOf(ltime: bigint): number {
    return Number(ltime % this.#slotCount);
  }

  #clear(slot: number): void {
    this.#weight -= this.#groups[slot]?.weight ?? 0;
    this.#groups[slot] = undefined;
  }

  /** Drops the group with the lowest time if it is below `ltime`. */
  #dropOldest(ltime: bigint): boolean {
    let oldest: Group<T> | undefined;
    for (const group of this.#groups) {
      if (group === undefined) continue;
      if (oldest === undefined || group.ltime < oldest.ltime) oldest = group;
    }
    if (oldest === undefined || oldest.ltime >= ltime) return false;
    this.#clear(this.#slotOf(oldest.ltime));
    this.#floor = oldest.ltime + 1n;
    return true;
  }
}
