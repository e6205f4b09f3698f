/**
 * Reads the packets that clients send.
 *
 * Only what an answer needs is read: one question, what EDNS says about the size of
 * answers, and the serial number of a secondary that asks for changes.
 *
 * Source: RFC 1035, section 4; RFC 6891 (EDNS); RFC 1995 (IXFR).
 */

import { TYPE } from "./record.ts";

export const OPCODE = { QUERY: 0, NOTIFY: 4 } as const;

export const HEADER_BYTES = 12;
const NAME_BYTES_MAX = 255;
/** Maximum number of records in a query. Real queries have up to two: SOA, and OPT or TSIG. */
const RECORDS_MAX = 8;
/** Bit of the first flags that marks an answer. */
const ANSWER_FLAG = 0x80;
/** Bit of EDNS: the client understands DNSSEC. */
const DNSSEC_FLAG = 0x8000;

export interface DnsQuery {
  readonly id: number;
  readonly opcode: number;
  /** The bits of the header that an answer repeats: RD and CD. */
  readonly repeatedFlags: number;
  /** In lower case. A name with a dot inside a label, or a similar anomaly, matches nothing. */
  readonly name: string;
  readonly type: number;
  readonly class: number;
  /** The question as it came, for the answer. Valid as long as the packet is. */
  readonly question: Uint8Array;
  readonly edns: Edns | undefined;
  /** Serial number of the zone that the client has, in an IXFR. */
  readonly serial: number | undefined;
}

export interface Edns {
  readonly version: number;
  /** Longest packet that the client takes over UDP. */
  readonly bytesMax: number;
  readonly isDnssecOk: boolean;
}

/** A question that cannot be read. The client gets an error with its id. */
export type MalformedQuery =
  & Pick<DnsQuery, "id" | "opcode" | "repeatedFlags">
  & { readonly isMalformed: true };

/**
 * Decodes the query of a client.
 *
 * @returns `undefined` if the packet must not be answered: it is an answer itself, or too short
 */
export function decodeQuery(
  bytes: Uint8Array,
): DnsQuery | MalformedQuery | undefined {
  if (bytes.length < HEADER_BYTES) return undefined;
  const flags = bytes[2] as number;
  if ((flags & ANSWER_FLAG) !== 0) return undefined;
  const header = {
    id: uint16(bytes, 0),
    opcode: (flags >> 3) & 0xf,
    repeatedFlags: ((flags & 0x01) << 8) | ((bytes[3] as number) & 0x10),
  };
  const malformed: MalformedQuery = { ...header, isMalformed: true };
  if (uint16(bytes, 4) !== 1) return malformed;
  const name = readName(bytes);
  if (name === undefined) return malformed;
  const end = HEADER_BYTES + name.bytes + 4;
  if (end > bytes.length) return malformed;
  const extra = readRecords(bytes, end);
  if (extra === undefined) return malformed;
  return {
    ...header,
    name: name.text,
    type: uint16(bytes, end - 4),
    class: uint16(bytes, end - 2),
    question: bytes.subarray(HEADER_BYTES, end),
    ...extra,
  };
}

export interface NotifyAnswer {
  readonly id: number;
  /** The response code (RCODE); 0 if the notification was accepted. */
  readonly error: number;
}

/** Decodes an answer to a NOTIFY; `undefined` for any other packet. */
export function decodeNotifyAnswer(
  bytes: Uint8Array,
): NotifyAnswer | undefined {
  if (bytes.length < HEADER_BYTES) return undefined;
  const flags = bytes[2] as number;
  const isNotify = ((flags >> 3) & 0xf) === OPCODE.NOTIFY;
  if (!isNotify || (flags & ANSWER_FLAG) === 0) return undefined;
  return { id: uint16(bytes, 0), error: uint16(bytes, 2) & 0xf };
}

/** Reads the name of the question. As the first name of the packet, it cannot have a pointer. */
function readName(
  packet: Uint8Array,
): { text: string; bytes: number } | undefined {
  let text = "";
  let at = HEADER_BYTES;
  while (at < packet.length) {
    const length = packet[at++] as number;
    const bytes = at - HEADER_BYTES;
    if (length === 0) return { text, bytes };
    if (length > 63 || bytes + length >= NAME_BYTES_MAX) return undefined;
    if (at + length > packet.length) return undefined;
    if (text !== "") text += ".";
    for (const end = at + length; at < end; at++) {
      text += characterOf(packet[at] as number);
    }
  }
  return undefined;
}

/** Maps a byte to one lower-case character, so that offsets in the text and the packet agree. */
function characterOf(byte: number): string {
  if (byte === 0x2e) return "\ufffd";
  return String.fromCharCode(byte >= 0x41 && byte <= 0x5a ? byte + 32 : byte);
}

/** Reads the records after the question; `undefined` if they are malformed. */
function readRecords(
  bytes: Uint8Array,
  start: number,
): Pick<DnsQuery, "edns" | "serial"> | undefined {
  const count = uint16(bytes, 6) + uint16(bytes, 8) + uint16(bytes, 10);
  if (count > RECORDS_MAX) return undefined;
  let edns: Edns | undefined;
  let serial: number | undefined;
  let at = start;
  for (let i = 0; i < count; i++) {
    at = skipName(bytes, at);
    if (at + 10 > bytes.length) return undefined;
    const type = uint16(bytes, at);
    const data = at + 10;
    const next = data + uint16(bytes, at + 8);
    if (next > bytes.length) return undefined;
    if (type === TYPE.OPT) {
      // RFC 6891, section 6.1.1: more than one is an error.
      if (edns !== undefined) return undefined;
      edns = {
        version: bytes[at + 5] as number,
        bytesMax: uint16(bytes, at + 2),
        isDnssecOk: (uint16(bytes, at + 6) & DNSSEC_FLAG) !== 0,
      };
    } else if (type === TYPE.SOA) {
      serial = serialIn(bytes, data, next);
      if (serial === undefined) return undefined;
    }
    at = next;
  }
  return { edns, serial };
}

/** The serial number in the data of an SOA record; `undefined` if they are malformed. */
export function serialIn(
  bytes: Uint8Array,
  start: number,
  end: number,
): number | undefined {
  const numbers = skipName(bytes, skipName(bytes, start));
  if (numbers + 20 > end) return undefined;
  return uint16(bytes, numbers) * 0x1_0000 + uint16(bytes, numbers + 2);
}

/** Where a name ends; beyond the packet if it is malformed. */
export function skipName(bytes: Uint8Array, start: number): number {
  let at = start;
  while (at < bytes.length) {
    const length = bytes[at] as number;
    if (length === 0) return at + 1;
    if (length >= 0xc0) return at + 2;
    if (length > 63) return Infinity;
    at += 1 + length;
  }
  return Infinity;
}

export function uint16(bytes: Uint8Array, at: number): number {
  return ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
}
