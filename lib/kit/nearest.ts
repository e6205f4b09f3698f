/**
 * Suggests the closest known word for a misspelled one.
 *
 * The distance is Damerau-Levenshtein with adjacent swaps only: the number of
 * letters to insert, delete, replace or swap with the next one. A word is
 * suggested if at most a third of the letters are wrong. Our own code, because 30
 * lines do not justify a dependency.
 */

import { oneLine } from "./visible.ts";

/** Longest word that is compared, characters. */
const LENGTH_MAX = 64;

/** Returns `. Did you mean 'WORD'?` for the end of an error, or nothing if no candidate is close. */
export function suggestionFor(
  word: string,
  candidates: Iterable<string>,
): string {
  const meant = nearest(word, candidates);
  return meant === undefined || meant === word
    ? ""
    : `. Did you mean '${oneLine(meant)}'?`;
}

/** The closest candidate, or `undefined` if none is close enough. */
export function nearest(
  word: string,
  candidates: Iterable<string>,
): string | undefined {
  if (word.length > LENGTH_MAX) return undefined;
  let best: string | undefined;
  let bestDistance = Math.max(1, Math.floor(word.length / 3)) + 1;
  for (const candidate of candidates) {
    const distance = distanceOf(word.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** The number of edits that turn one word into the other. */
function distanceOf(a: string, b: string): number {
  let before: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSame = a[i - 1] === b[j - 1];
      let edits = Math.min(
        at(last, j) + 1,
        at(row, j - 1) + 1,
        at(last, j - 1) + (isSame ? 0 : 1),
      );
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] &&
        a[i - 2] === b[j - 1];
      if (isSwap) edits = Math.min(edits, at(before, j - 2) + 1);
      row.push(edits);
    }
    before = last;
    last = row;
  }
  return at(last, b.length);
}

function at(row: readonly number[], index: number): number {
  return row[index] as number;
}
