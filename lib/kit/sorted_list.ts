/**
 * A list that stays sorted while thousands of items come and go.
 *
 * A single array would move half of its items each time. This one is cut into chunks, so that only
 * a few dozen move.
 */

/** Longest chunk; a longer one is cut in half. */
const CHUNK_MAX = 64;

export class SortedList<T> {
  readonly #isBefore: (a: T, b: T) => boolean;
  /** No chunk is empty, unless it is the only chunk. */
  readonly #chunks: T[][] = [[]];

  /** @param isBefore a total order: no two items are equal */
  constructor(isBefore: (a: T, b: T) => boolean) {
    this.#isBefore = isBefore;
  }

  get first(): T | undefined {
    return this.#chunks[0]?.[0];
  }

  get last(): T | undefined {
    return this.#chunks.at(-1)?.at(-1);
  }

  add(item: T): void {
    const at = this.#chunkOf(item);
    const chunk = this.#chunks[at] as T[];
    let index = chunk.push(item) - 1;
    for (; index > 0 && this.#isBefore(item, chunk[index - 1] as T); index--) {
      chunk[index] = chunk[index - 1] as T;
    }
    chunk[index] = item;
    if (chunk.length <= CHUNK_MAX) return;
    this.#chunks.splice(at + 1, 0, chunk.splice(CHUNK_MAX / 2));
  }

  /** Removes an item that is in the list. */
  delete(item: T): void {
    const at = this.#chunkOf(item);
    const chunk = this.#chunks[at] as T[];
    for (
      let index = chunk.lastIndexOf(item) + 1;
      index < chunk.length;
      index++
    ) {
      chunk[index - 1] = chunk[index] as T;
    }
    chunk.pop();
    if (chunk.length > 0 || this.#chunks.length === 1) return;
    this.#chunks.splice(at, 1);
  }

  /**
   * Finds the last item that passes a test, by binary search.
   *
   * @param accepts if it accepts an item, it must also accept all items before it
   */
  findLast(accepts: (item: T) => boolean): T | undefined {
    const chunks = this.#chunks;
    const at = chunks.length === 1
      ? 0
      : countWhile(chunks, (chunk) => accepts(chunk[0] as T)) - 1;
    const chunk = chunks[Math.max(at, 0)] as T[];
    const count = countWhile(chunk, accepts);
    return count === 0 ? undefined : chunk[count - 1];
  }

  /** The chunk in which an item is, or belongs. */
  #chunkOf(item: T): number {
    const chunks = this.#chunks;
    if (chunks.length === 1) return 0;
    const hasBegun = (chunk: T[]) => !this.#isBefore(item, chunk[0] as T);
    return Math.max(countWhile(chunks, hasBegun) - 1, 0);
  }
}

/** Counts the leading items that pass a test. All later items must fail it. */
export function countWhile<T>(
  items: readonly T[],
  passes: (item: T) => boolean,
): number {
  let low = 0;
  let high = items.length - 1;
  // Usually all items pass, so test the last one first.
  if (high < 0 || passes(items[high] as T)) return items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (passes(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}
