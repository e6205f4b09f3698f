/**
 * Chooses a subset of the records of a name when they do not all fit into a
 * packet.
 *
 * The records form a circle, and are encoded once for all answers. Each client
 * gets the records that follow its own offset on the circle:
 *
 *              client A ──▶ r1  r2  r3
 *                        r8            r4
 *                          r7  r6  r5 ◀── client B
 *
 * So every member gets its share of the clients. A client gets nearly the same
 * subset each time, because HAProxy and nginx replace the servers that an
 * answer lacks: a member that comes or goes changes a subset by a record or
 * two. All offsets also move around the circle once a week, for networks in
 * which one resolver asks for all clients.
 *
 * The records are in the order of the zone, which is by hash, so a subset has
 * members of all racks.
 */

import { hashOfText } from "../../kit/bytes.ts";
import type { Random } from "../../kit/random.ts";
import { type DnsRecord, TYPE } from "../../wire/dns/record.ts";
import { PacketWriter } from "../../wire/dns/writer.ts";

/**
 * The time in which an offset moves once around the circle. With 10,000
 * members, a subset loses one member each minute. A proxy that uses 20 of 140
 * servers replaces one every seven minutes.
 */
const ROTATION_MS = 7 * 86_400_000;

/**
 * Where the subset of a client begins, as a fraction of the circle from 0 to 1.
 * All agents compute the same offset.
 *
 * @param nowMs the wall clock, ms since 1970
 */
export function subsetOffsetOf(ip: string, nowMs: number): number {
  return (hashOfText(ip) / 2 ** 32 + nowMs / ROTATION_MS) % 1;
}

/** Makes one ring for each SRV priority, the preferred priority first. */
export function ringsOf(records: readonly DnsRecord[]): readonly RecordRing[] {
  return byPriority(records).map((each) => new RecordRing(each));
}

/** The records of a client's subset, chosen as in `RecordRing.write`. */
export function subsetOf(
  records: readonly DnsRecord[],
  subsetOffset: number,
  bytesMax: number,
): readonly DnsRecord[] {
  const writer = PacketWriter.forChunks(records);
  const subset: DnsRecord[] = [];
  for (const ring of byPriority(records)) {
    const start = Math.floor(subsetOffset * ring.length);
    for (const record of [...ring.slice(start), ...ring.slice(0, start)]) {
      writer.record(record);
      if (writer.chunksLength > bytesMax) return subset;
      subset.push(record);
    }
  }
  return subset;
}

/**
 * Groups records by SRV priority. A client gets records of the next priority
 * only if all preferred records fit.
 */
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
  /** The encoded records, one after another. */
  readonly #bytes: Uint8Array;
  /** The byte offset of each record, followed by the end of the last one. */
  readonly #starts: Uint32Array;

  /** Encodes the records, which must all have the same name. */
  constructor(records: readonly DnsRecord[]) {
    const writer = PacketWriter.forChunks(records);
    this.length = records.length;
    this.#starts = new Uint32Array(records.length + 1);
    records.forEach((record, i) => {
      writer.record(record);
      this.#starts[i + 1] = writer.chunksLength;
    });
    this.#bytes = writer.chunks;
  }

  /**
   * Writes the subset that begins at `subsetOffset` and fits into `bytesMax`.
   *
   * @returns the number of records written
   */
  write(
    writer: PacketWriter,
    subsetOffset: number,
    bytesMax: number,
    random: Random,
  ): number {
    const start = Math.floor(subsetOffset * this.length);
    const count = this.#countWithin(bytesMax, start);
    // Begin with a random record of the subset, because many programs use only
    // the first.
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

  /**
   * Copies the records from index `from` up to `to`. Indexes beyond the length
   * wrap around once.
   */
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

  /**
   * The byte offset of a record, as if the encoded records were there twice in
   * a row.
   */
  #startOf(index: number): number {
    const { length } = this;
    return index <= length
      ? this.#starts[index] as number
      : this.#bytes.length + (this.#starts[index - length] as number);
  }
}
