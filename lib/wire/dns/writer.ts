/**
 * Writes DNS packets up to a limit.
 *
 * Names that occur again are written as pointers, except the target of SRV records,
 * which must be written out. What does not fit is not written, and `isFull` says so.
 *
 * Source: RFC 1035, section 4; RFC 2782 (SRV); RFC 6891 (EDNS).
 */

import { resized, utf8Bytes } from "../../kit/bytes.ts";
import { type Edns, HEADER_BYTES } from "./query.ts";
import { CLASS_IN, type DnsRecord, TYPE } from "./record.ts";

/** Longest packet over TCP. */
export const PACKET_BYTES_MAX = 65_535;
/**
 * Maximum size of a UDP packet that we send over a network, and the size that we advertise. Larger
 * packets are lost on paths that drop IP fragments (DNS Flag Day 2020).
 */
export const UDP_BYTES_MAX = 1_232;
/** Pointers have 14 bits. */
const POINTER_MAX = 0x3fff;
const POINTER = 0xc000;
const FIRST_BYTES = 512;
const TXT_CHUNK_BYTES = 255;
/** The length of the OPT record that `edns` writes. */
export const EDNS_BYTES = 11;

/** The sections of a packet, in their order. */
export const SECTION = {
  QUESTION: 0,
  ANSWER: 1,
  AUTHORITY: 2,
  ADDITIONAL: 3,
} as const;

export class PacketWriter {
  readonly #bytesMax: number;
  /** In a writer from `forChunks`, the offset of the first record; otherwise 0. */
  #firstChunk = 0;
  /** The offset of each name and suffix written so far, for compression pointers. */
  readonly #nameOffsets = new Map<string, number>();
  /** The number of records in each section. */
  readonly #counts: [number, number, number, number] = [0, 0, 0, 0];
  #bytes: Uint8Array;
  /** The length of the packet so far, bytes. */
  length = HEADER_BYTES;
  /** Whether something did not fit. The packet is then of no use. */
  isFull = false;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#bytes = new Uint8Array(Math.min(bytesMax, FIRST_BYTES));
  }

  /**
   * Creates a writer for *chunks*: encoded records whose compression pointers refer only to the
   * question. They can be copied into any answer to that question, at any offset.
   *
   * @param records of one name
   */
  static forChunks([record]: readonly DnsRecord[]): PacketWriter {
    const writer = new PacketWriter(Infinity);
    writer.ask(record?.name ?? "", 0);
    writer.#firstChunk = writer.length;
    return writer;
  }

  /** The length of all records of a writer from `forChunks`, bytes. */
  get chunksLength(): number {
    return this.length - this.#firstChunk;
  }

  /** The encoded records of a writer from `forChunks`, to be passed to `copy`. */
  get chunks(): Uint8Array {
    return this.#bytes.slice(this.#firstChunk, this.length);
  }

  /** How many more bytes fit into the packet. */
  get room(): number {
    return this.#bytesMax - this.length;
  }

  /**
   * Copies the question. Call it first.
   *
   * @param name of the question, a character for each byte
   */
  question(bytes: Uint8Array, name: string): void {
    this.#note(name, this.length);
    this.#raw(bytes);
    this.#counts[SECTION.QUESTION]++;
  }

  /** Asks a question of our own. */
  ask(name: string, type: number, classNumber = CLASS_IN): void {
    this.#name(name);
    this.#uint16(type);
    this.#uint16(classNumber);
    this.#counts[SECTION.QUESTION]++;
  }

  record(record: DnsRecord, section: 1 | 2 | 3 = SECTION.ANSWER): void {
    this.#name(record.name);
    this.#uint16(record.type);
    this.#uint16(CLASS_IN);
    this.#uint32(record.ttlS);
    this.#uint16(0);
    const start = this.length;
    this.#data(record);
    if (!this.isFull) this.#put16(start - 2, this.length - start);
    this.#counts[section]++;
  }

  /** Copies answers that a writer from `forChunks` has written. */
  copy(records: Uint8Array, count: number): void {
    this.#raw(records);
    this.#counts[SECTION.ANSWER] += count;
  }

  /**
   * Writes the OPT record of EDNS.
   *
   * @param errorBits the upper 8 bits of a response code above 15
   */
  edns({ isDnssecOk }: Edns, errorBits: number): void {
    this.#uint8(0);
    this.#uint16(TYPE.OPT);
    this.#uint16(UDP_BYTES_MAX);
    this.#uint8(errorBits);
    this.#uint8(0);
    this.#uint16(isDnssecOk ? 0x8000 : 0);
    this.#uint16(0);
    this.#counts[SECTION.ADDITIONAL]++;
  }

  /**
   * Writes the header and returns the packet.
   *
   * @param flags the 16 bits of flags, opcode and error
   */
  finish(id: number, flags: number): Uint8Array {
    [id, flags, ...this.#counts].forEach((each, i) => this.#put16(2 * i, each));
    return this.#bytes.subarray(0, this.length);
  }

  #data(record: DnsRecord): void {
    switch (record.type) {
      case TYPE.A:
      case TYPE.AAAA:
        return this.#raw(record.address);
      case TYPE.NS:
      case TYPE.PTR:
        return this.#name(record.target);
      case TYPE.SRV:
        this.#uint16(record.priority);
        this.#uint16(record.weight);
        this.#uint16(record.port);
        return this.#wholeName(record.target);
      case TYPE.TXT:
        return this.#text(utf8Bytes(record.text));
      case TYPE.SOA:
        this.#name(record.server);
        this.#name(record.mailbox);
        this.#uint32(record.serial);
        this.#uint32(record.refreshS);
        this.#uint32(record.retryS);
        this.#uint32(record.expireS);
        return this.#uint32(record.negativeTtlS);
    }
  }

  #text(bytes: Uint8Array): void {
    for (let at = 0; at === 0 || at < bytes.length; at += TXT_CHUNK_BYTES) {
      const chunk = bytes.subarray(at, at + TXT_CHUNK_BYTES);
      this.#uint8(chunk.length);
      this.#raw(chunk);
    }
  }

  /** Writes a name, and points to the part of it that was written before. */
  #name(name: string): void {
    for (let start = 0; start < name.length;) {
      const offset = this.#nameOffsets.get(
        start === 0 ? name : name.slice(start),
      );
      if (offset !== undefined) {
        this.#labels(name, start);
        return this.#uint16(POINTER | offset);
      }
      const dot = name.indexOf(".", start);
      start = dot < 0 ? name.length : dot + 1;
    }
    this.#wholeName(name);
  }

  #wholeName(name: string): void {
    this.#labels(name, name.length + 1);
    this.#uint8(0);
  }

  /** Writes the labels of a name up to the index `end`, which must be the start of a label. */
  #labels(name: string, end: number): void {
    if (end === 0 || name === "") return;
    if (this.#firstChunk === 0) this.#note(name, this.length, end);
    for (let start = 0; start < end;) {
      const dot = name.indexOf(".", start);
      const stop = dot < 0 ? name.length : dot;
      this.#uint8(stop - start);
      for (let i = start; i < stop; i++) this.#uint8(name.charCodeAt(i));
      start = stop + 1;
    }
  }

  /** Remembers the offset of each suffix of a name that begins before the index `end`. */
  #note(name: string, offset: number, end = name.length): void {
    for (let start = 0; start < end && offset + start <= POINTER_MAX;) {
      const suffix = start === 0 ? name : name.slice(start);
      if (!this.#nameOffsets.has(suffix)) {
        this.#nameOffsets.set(suffix, offset + start);
      }
      const dot = name.indexOf(".", start);
      if (dot < 0) return;
      start = dot + 1;
    }
  }

  #raw(bytes: Uint8Array): void {
    if (!this.#makeRoom(bytes.length)) return;
    this.#bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  #uint8(value: number): void {
    if (this.#makeRoom(1)) this.#bytes[this.length++] = value;
  }

  #uint16(value: number): void {
    if (!this.#makeRoom(2)) return;
    this.#put16(this.length, value);
    this.length += 2;
  }

  #uint32(value: number): void {
    this.#uint16(value >>> 16);
    this.#uint16(value & 0xffff);
  }

  #put16(at: number, value: number): void {
    this.#bytes[at] = value >>> 8;
    this.#bytes[at + 1] = value;
  }

  #makeRoom(count: number): boolean {
    const needed = this.length + count;
    if (this.isFull || needed > this.#bytesMax) {
      this.isFull = true;
      return false;
    }
    if (needed > this.#bytes.length) {
      const doubled = Math.max(needed, 2 * this.#bytes.length);
      this.#bytes = resized(this.#bytes, Math.min(this.#bytesMax, doubled));
    }
    return true;
  }
}
