/**
 * The records of a name that has many, in a ring, written once for all answers.
 *
 * A packet has room for a part of the members of a large role. Each client gets its own part,
 * which begins at the place of the client:
 *
 *              client A ──▶ r1  r2  r3
 *                        r8            r4
 *                          r7  r6  r5 ◀── client B
 *
 * So all members get their share of clients. A client gets nearly the same part each time,
 * because HAProxy and nginx replace servers that an answer lacks: a member that comes or goes
 * changes a part by a record or two. The parts also move on around the ring once a week, for
 * networks in which one resolver asks for everybody.
 *
 * The order is that of the zone, which is one of hashes, so that a part has members of all racks.
 */

import { hashOfText } from "../../kit/bytes.ts";
import type { Random } from "../../kit/random.ts";
import { type DnsRecord, TYPE } from "../../wire/dns/record.ts";
import { PacketWriter } from "../../wire/dns/writer.ts";

/**
 * In this time, a part moves around the ring, ms. Of 10,000 members, one leaves it each minute. A
 * proxy with 20 of 140 servers replaces one in seven minutes.
 */
const ROTATION_MS = 7 * 86_400_000;

/**
 * Where the part of a client begins, from 0 to 1. All agents agree on it.
 *
 * @param nowMs since 1970
 */
export function subsetOffsetOf(ip: string, nowMs: number): number {
  return (hashOfText(ip) / 2 ** 32 + nowMs / ROTATION_MS) % 1;
}

/** Makes a ring for each priority, the first one first. */
export function ringsOf(records: readonly DnsRecord[]): readonly RecordRing[] {
  return byPriority(records).map((each) => new RecordRing(each));
}

/** The part of a client, as `RecordRing.write` gives it. */
export function subsetOf(
  records: readonly DnsRecord[],
  subsetOffset: number,
  bytesMax: number,
): readonly DnsRecord[] {
  const writer = PacketWriter.forPieces(records);
  const subset: DnsRecord[] = [];
  for (const ring of byPriority(records)) {
    const start = Math.floor(subsetOffset * ring.length);
    for (const record of [...ring.slice(start), ...ring.slice(0, start)]) {
      writer.record(record);
      if (writer.piecesLength > bytesMax) return subset;
      subset.push(record);
    }
  }
  return subset;
}

/** Only clients with room for all of a priority get records of the next one. */
function byPriority(
  records: readonly DnsRecord[],
): readonly (readonly DnsRecord[])[] {
  const priorityOf = (record: DnsRecord) =>
    record.type === TYPE.SRV ? record.priority : 0;
  return [...Map.groupBy(records, priorityOf)].sort(([a], [b]) => a - b)
    .map(([, each]) => each);
}

export class RecordRing {
  readonly length: number;
  /** What answers have for the records, one after another. */
  readonly #bytes: Uint8Array;
  /** Where each begins, and where the last one ends. */
  readonly #starts: Uint32Array;

  /** @param records of one name */
  constructor(records: readonly DnsRecord[]) {
    const writer = PacketWriter.forPieces(records);
    this.length = records.length;
    this.#starts = new Uint32Array(records.length + 1);
    records.forEach((record, i) => {
      writer.record(record);
      this.#starts[i + 1] = writer.piecesLength;
    });
    this.#bytes = writer.pieces;
  }

  /** Writes the part of a client, see `subsetOffsetOf`. @returns the number of records */
  write(
    writer: PacketWriter,
    subsetOffset: number,
    bytesMax: number,
    random: Random,
  ): number {
    const start = Math.floor(subsetOffset * this.length);
    const count = this.#countWithin(bytesMax, start);
    // Many programs only use the first record.
    const first = start + random.below(Math.max(1, count));
    this.#copy(writer, first, start + count);
    this.#copy(writer, start, first);
    return count;
  }

  #countWithin(bytesMax: number, start: number): number {
    const end = this.#startOf(start) + bytesMax;
    let count = 0;
    while (count < this.length && this.#startOf(start + count + 1) <= end) {
      count++;
    }
    return count;
  }

  /** @param from a place on the first round, `to` on the first or the second */
  #copy(writer: PacketWriter, from: number, to: number): void {
    const { length } = this;
    if (from < length && to > length) {
      this.#copy(writer, from, length);
      this.#copy(writer, length, to);
      return;
    }
    const round = from < length ? 0 : this.#bytes.length;
    const begin = this.#startOf(from) - round;
    const bytes = this.#bytes.subarray(begin, this.#startOf(to) - round);
    writer.copy(bytes, to - from);
  }

  /** Where the record at a place begins, counted on around the ring. */
  #startOf(index: number): number {
    const { length } = this;
    return index <= length
      ? this.#starts[index] as number
      : this.#bytes.length + (this.#starts[index - length] as number);
  }
}
