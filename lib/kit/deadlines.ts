/**
 * The timers of an engine: everything that must happen at a later time.
 *
 *     idle ──set──▶ set ──it fires, or `clear`──▶ idle
 *       └─────────────┴──`close`──▶ closed, permanently
 *
 * A timer ends with its owner. The owner calls `clear` to cancel it temporarily, and `close` when
 * the owner itself ends. A closed timer ignores `set`, so a callback that outlives the owner cannot
 * revive it.
 *
 * The earliest timer is always known, so a driver needs only one real timer. Timers with the
 * same instant fire in the order in which they were set, which keeps runs deterministic.
 *
 * The table is a binary heap in which every entry knows its index, so each operation costs
 * O(log n).
 */

/** The callback that runs when a timer fires. */
export type TimerCallback = (nowMs: number) => void;

export interface Timer<T = TimerCallback> {
  /** When it fires; `Infinity` unless it is set. */
  readonly atMs: number;
  readonly value: T;
  readonly isSet: boolean;
  /** Whether its owner has ended. */
  readonly isClosed: boolean;
  /** Replaces the instant at which it fires; `Infinity` clears it. Does nothing after `close`. */
  set(atMs: number): void;
  /** Stops it until the next `set`. */
  clear(): void;
  /** Stops it permanently. */
  close(): void;
}

/** Indexes of entries that are not in the heap. */
const IDLE = -1;
const CLOSED = -2;

class Entry<T> implements Timer<T> {
  index = IDLE;
  atMs = Infinity;
  order = 0;
  readonly #heap: Heap<T>;

  constructor(heap: Heap<T>, readonly value: T) {
    this.#heap = heap;
  }

  get isSet(): boolean {
    return this.index >= 0;
  }

  get isClosed(): boolean {
    return this.index === CLOSED;
  }

  set(atMs: number): void {
    if (atMs === Infinity) this.clear();
    else if (!this.isClosed) this.#heap.put(this, atMs);
  }

  clear(): void {
    if (this.isSet) this.#heap.remove(this);
  }

  close(): void {
    this.clear();
    this.index = CLOSED;
  }
}

export class Deadlines<T = TimerCallback> {
  readonly #heap = new Heap<T>();

  /** How many timers are set. */
  get size(): number {
    return this.#heap.entries.length;
  }

  /** Instant of the earliest timer, `undefined` if no timer is set. */
  nextMs(): number | undefined {
    return this.#heap.entries[0]?.atMs;
  }

  /**
   * Creates a timer.
   *
   * @param atMs when it fires; `Infinity` for a timer that is set later
   */
  add(atMs: number, value: T): Timer<T> {
    const timer = new Entry(this.#heap, value);
    timer.set(atMs);
    return timer;
  }

  /** Clears the earliest timer that is due and returns its value. */
  takeDue(nowMs: number): T | undefined {
    const first = this.#heap.entries[0];
    if (first === undefined || first.atMs > nowMs) return undefined;
    first.clear();
    return first.value;
  }

  /** Stops all timers permanently, including those that are idle or are added later. */
  close(): void {
    const heap = this.#heap;
    heap.isClosed = true;
    while (heap.entries.length > 0) heap.entries.at(-1)?.clear();
  }
}

function isBefore<T>(a: Entry<T>, b: Entry<T>): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

class Heap<T> {
  readonly entries: Entry<T>[] = [];
  isClosed = false;
  #order = 0;

  put(entry: Entry<T>, atMs: number): void {
    if (this.isClosed) return;
    if (!entry.isSet) entry.index = this.entries.push(entry) - 1;
    entry.atMs = atMs;
    entry.order = this.#order++;
    this.#rise(entry);
    this.#sink(entry);
  }

  remove(entry: Entry<T>): void {
    const { index } = entry;
    entry.index = IDLE;
    entry.atMs = Infinity;
    const last = this.entries.pop() as Entry<T>;
    if (last === entry) return;
    this.entries[index] = last;
    last.index = index;
    this.#rise(last);
    this.#sink(last);
  }

  #rise(entry: Entry<T>): void {
    const heap = this.entries;
    let index = entry.index;
    while (index > 0) {
      const above = (index - 1) >> 1;
      const parent = heap[above] as Entry<T>;
      if (!isBefore(entry, parent)) break;
      heap[index] = parent;
      parent.index = index;
      index = above;
    }
    heap[index] = entry;
    entry.index = index;
  }

  #sink(entry: Entry<T>): void {
    const heap = this.entries;
    let index = entry.index;
    while (true) {
      let below = 2 * index + 1;
      if (below >= heap.length) break;
      const right = heap[below + 1];
      if (right !== undefined && isBefore(right, heap[below] as Entry<T>)) {
        below++;
      }
      const child = heap[below] as Entry<T>;
      if (!isBefore(child, entry)) break;
      heap[index] = child;
      child.index = index;
      index = below;
    }
    heap[index] = entry;
    entry.index = index;
  }
}
