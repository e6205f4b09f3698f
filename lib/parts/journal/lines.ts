/**
 * Reads the lines of a segment of the journal, which a disk, an editor or a second agent may
 * have damaged.
 *
 *     4711 1798000000000 {"id":"1a2b3c4d-4711","at":"...","type":"user",...}
 *
 * A line is a record if its JSON is whole, and its id ends with the number at its beginning.
 * Other lines are skipped. So is a record whose number was used before: the first one counts.
 * Readers therefore always get rising numbers.
 */

import {
  isWholeRecord,
  packedCountOf,
  unpackLine,
} from "../../net/packed_lines.ts";
import type { StoredRecord } from "./runs.ts";

/** The number and the time, before an id with the same number. */
const HEAD = /^(\d{1,15}) (\d{1,16}) (?=\{"id":"\w+-\1")/;
const NEXT_HEAD = /\n(\d{1,15}) (\d{1,16}) \{"id":"\w+-\1"/;
/** More characters than `NEXT_HEAD` matches. */
export const HEAD_LENGTH_MAX = 128;

export type Position = Pick<StoredRecord, "number" | "atMs">;

/** Turns lines into records. It remembers the last number, so each reading needs its own. */
export class RecordReader {
  readonly #isBefore: (record: Position) => boolean;
  readonly #packedMax: number;
  #lastNumber = 0;

  /**
   * @param isBefore whether a record comes before those that are wanted
   * @param packedMax leaves lines packed that hold at most this many records, all of them wanted
   */
  constructor(isBefore: (record: Position) => boolean, packedMax: number) {
    this.#isBefore = isBefore;
    this.#packedMax = packedMax;
  }

  /** The wanted records in the next lines. */
  async read(lines: readonly string[]): Promise<StoredRecord[]> {
    const records: StoredRecord[] = [];
    const take = (record: StoredRecord | undefined): void => {
      if (record === undefined || !this.#isWanted(record)) return;
      if (!isWholeRecord(record.json)) return;
      records.push(record);
      this.#lastNumber = record.number + (record.count ?? 1) - 1;
    };
    for (const line of lines) {
      const record = recordOf(line);
      const count = packedCountOf(line);
      if (record === undefined || count === 0) {
        take(record);
        continue;
      }
      // The time of the last record in the line is not known.
      const last = { number: record.number + count - 1, atMs: Infinity };
      if (!this.#isWanted(last)) continue;
      if (count <= this.#packedMax && this.#isWanted(record)) {
        take({ ...record, count });
      } else {
        for (const each of await unpackLine(line) ?? []) take(recordOf(each));
      }
    }
    return records;
  }

  #isWanted(record: Position): boolean {
    return record.number > this.#lastNumber && !this.#isBefore(record);
  }
}

/**
 * The highest number that some lines have used, also for a record whose JSON is damaged.
 *
 * @returns `undefined` if no line has a number
 */
export function highestNumberIn(lines: readonly string[]): number | undefined {
  let highest: number | undefined;
  for (const line of lines) {
    const record = recordOf(line);
    if (record === undefined) continue;
    // The newest segment has packed lines if somebody has deleted the segments after it.
    const last = record.number + Math.max(1, packedCountOf(line)) - 1;
    highest = Math.max(highest ?? last, last);
  }
  return highest;
}

/** The first record that follows a line end in a text, and the index at which it begins. */
export function nextHeadIn(
  text: string,
): Position & { readonly start: number } | undefined {
  const match = NEXT_HEAD.exec(text);
  if (match === null) return undefined;
  const [, number, atMs] = match;
  return { start: match.index + 1, number: Number(number), atMs: Number(atMs) };
}

function recordOf(line: string): StoredRecord | undefined {
  const [head, number, atMs] = HEAD.exec(line) ?? [];
  if (head === undefined) return undefined;
  const json = line.slice(head.length);
  return { number: Number(number), atMs: Number(atMs), json };
}
