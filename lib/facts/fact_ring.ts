/**
 * A ring buffer of this node's recent observations about itself and other members, for `serf why`.
 *
 * The engine adds facts; adding one sends nothing. The buffer keeps the newest `capacity` facts. A
 * fact that repeats one of the last few only increases that fact's count, so a member that misses
 * every ping, or an unknown peer that floods us, takes only a few slots.
 *
 * Each field has its own array. With 2,048 facts these take about 90 kB, and they are only
 * allocated for the first fact. Adding a fact takes about 0.1 µs, so facts are always on.
 */

import { Budget, type BudgetRate } from "../kit/budget.ts";
import type { FactKind } from "./kinds.ts";

/**
 * One observation, which may have been repeated several times within a few seconds.
 *
 * @internal
 */
export interface Fact {
  readonly kind: FactKind;
  /** When it was first and last seen, on the clock of the engine. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  /** The member that the fact is about. `FactKind` explains `other` and `value` for each kind. */
  readonly who: string;
  readonly other: string;
  /** The largest value among the repetitions. */
  readonly value: number;
}

/** A repetition is counted if it comes within this time after the first, ms. */
const REPEAT_MS = 10_000;
/** How many of the latest facts are searched for the one that is repeated. */
const REPEAT_SEARCH = 16;
/** A longer name is stored as an empty string. No member has such a name (`swim/config.ts`). */
const NAME_LENGTH_MAX = 512;

/**
 * Limits the facts that anyone can cause with forged packets, so that they do not displace others.
 */
const FORGEABLE: BudgetRate = { perSecond: 1, burst: 32 };

/**
 * The latest facts of one node.
 *
 * @internal
 */
export class FactRing {
  readonly #forgeable = new Budget(FORGEABLE);
  #columns: ReturnType<typeof makeColumns> | undefined;
  /** Facts added so far; the newest is at `(#added - 1) % capacity`. */
  #added = 0;

  /** @param capacity at least 1 */
  constructor(readonly capacity: number) {
    if (!(Number.isInteger(capacity) && capacity >= 1)) {
      throw new RangeError(`Cannot keep ${capacity} facts`);
    }
  }

  get size(): number {
    return Math.min(this.#added, this.capacity);
  }

  /** Records a fact, or counts it as a repetition of a recent one with the same kind and names. */
  add(kind: FactKind, nowMs: number, who: string, other = "", value = 0): void {
    const { capacity } = this;
    const columns = this.#columns ??= makeColumns(capacity);
    const { kinds, firsts, lasts, counts, values, whos, others } = columns;
    const oldest = Math.max(0, this.#added - Math.min(REPEAT_SEARCH, capacity));
    for (let position = this.#added - 1; position >= oldest; position--) {
      const i = position % capacity;
      if (
        kinds[i] !== kind || whos[i] !== who || others[i] !== other ||
        nowMs - (firsts[i] as number) > REPEAT_MS
      ) continue;
      lasts[i] = nowMs;
      values[i] = Math.max(values[i] as number, value);
      counts[i] = (counts[i] as number) + 1;
      return;
    }
    const i = this.#added++ % capacity;
    kinds[i] = kind;
    firsts[i] = nowMs;
    lasts[i] = nowMs;
    counts[i] = 1;
    values[i] = value;
    whos[i] = boundedName(who);
    others[i] = boundedName(other);
  }

  /** Like `add`, but rate-limited, for facts that an unknown peer can cause. */
  addForgeable(
    kind: FactKind,
    nowMs: number,
    who: string,
    other: string,
  ): void {
    if (this.#forgeable.take(1, nowMs)) this.add(kind, nowMs, who, other);
  }

  *newestFirst(): Generator<Fact> {
    const columns = this.#columns;
    if (columns === undefined) return;
    const oldest = this.#added - this.size;
    for (let position = this.#added - 1; position >= oldest; position--) {
      const i = position % this.capacity;
      yield {
        kind: columns.kinds[i] as FactKind,
        firstMs: columns.firsts[i] as number,
        lastMs: columns.lasts[i] as number,
        count: columns.counts[i] as number,
        who: columns.whos[i] as string,
        other: columns.others[i] as string,
        value: columns.values[i] as number,
      };
    }
  }
}

function makeColumns(capacity: number) {
  return {
    kinds: new Uint8Array(capacity),
    firsts: new Float64Array(capacity),
    lasts: new Float64Array(capacity),
    counts: new Uint32Array(capacity),
    values: new Float64Array(capacity),
    whos: new Array<string>(capacity).fill(""),
    others: new Array<string>(capacity).fill(""),
  };
}

function boundedName(name: string): string {
  return name.length <= NAME_LENGTH_MAX ? name : "";
}
