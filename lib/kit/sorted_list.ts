/**
 * A list that stays sorted while thousands of items come and go.
 *
 * A single array would move half of its items each time. This one is cut into chunks, so that only
 * a few dozen move.
 */

/** Longest chunk; a longer one is cut in half. */
const PIECE_MAX = 64;

export class SortedList<T> {
  readonly #isBefore: (a: T, b: T) => boolean;
  /** No chunk is empty, unless it is the only chunk. */
  readonly #pieces: T[][] = [[]];

  /** @param isBefore a total order: no two items are equal */
  constructor(isBefore: (a: T, b: T) => boolean) {
    this.#isBefore = isBefore;
  }

  get first(): T | undefined {
    return this.#pieces[0]?.[0];
  }

  get last(): T | undefined {
    return this.#pieces.at(-1)?.at(-1);
  }

  add(item: T): void {
    const at = this.#pieceOf(item);
    const piece = this.#pieces[at] as T[];
    let index = piece.push(item) - 1;
    for (; index > 0 && this.#isBefore(item, piece[index - 1] as T); index--) {
      piece[index] = piece[index - 1] as T;
    }
    piece[index] = item;
    if (piece.length <= PIECE_MAX) return;
    this.#pieces.splice(at + 1, 0, piece.splice(PIECE_MAX / 2));
  }

  /** Removes an item that is in the list. */
  delete(item: T): void {
    const at = this.#pieceOf(item);
    const piece = this.#pieces[at] as T[];
    for (
      let index = piece.lastIndexOf(item) + 1;
      index < piece.length;
      index++
    ) {
      piece[index - 1] = piece[index] as T;
    }
    piece.pop();
    if (piece.length > 0 || this.#pieces.length === 1) return;
    this.#pieces.splice(at, 1);
  }

  /**
   * Finds the last item that passes a test, by binary search.
   *
   * @param accepts if it accepts an item, it must also accept all items before it
   */
  findLast(accepts: (item: T) => boolean): T | undefined {
    const pieces = this.#pieces;
    const at = pieces.length === 1
      ? 0
      : countWhile(pieces, (piece) => accepts(piece[0] as T)) - 1;
    const piece = pieces[Math.max(at, 0)] as T[];
    const count = countWhile(piece, accepts);
    return count === 0 ? undefined : piece[count - 1];
  }

  /** The chunk in which an item is, or belongs. */
  #pieceOf(item: T): number {
    const pieces = this.#pieces;
    if (pieces.length === 1) return 0;
    const hasBegun = (piece: T[]) => !this.#isBefore(item, piece[0] as T);
    return Math.max(countWhile(pieces, hasBegun) - 1, 0);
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
