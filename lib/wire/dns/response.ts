/**
 * The client's side of DNS: a question, and the records of an answer that it may need.
 *
 * Source: RFC 1035, section 4; RFC 4892 (`version.bind`).
 */

import { formatIp } from "../../kit/address.ts";
import { utf8Text } from "../../kit/bytes.ts";
import { HEADER_BYTES, serialIn, skipName, uint16 } from "./query.ts";
import { TYPE } from "./record.ts";
import { PacketWriter } from "./writer.ts";

export const CLASS_CHAOS = 3;
const ANSWER = 0x8000;
const AUTHORITATIVE = 0x0400;
const TRUNCATED = 0x0200;
const RECURSION_DESIRED = 0x0100;

export interface DnsQuestion {
  readonly name: string;
  readonly type: number;
  /** IN unless given. */
  readonly class?: number;
}

export interface DnsResponse {
  readonly id: number;
  /** The response code (RCODE), such as 3 for a missing name; 0 for success. */
  readonly error: number;
  /** Whether the server has the zone itself. */
  readonly isAuthoritative: boolean;
  /** Whether it must be asked again over TCP. */
  readonly isTruncated: boolean;
  /** The addresses and TXT strings of all answer records, regardless of their names. */
  readonly values: readonly string[];
  /** The serial number of the zone, if the answer is an SOA record. */
  readonly serial: number | undefined;
}

export function encodeQuestion(id: number, question: DnsQuestion): Uint8Array {
  const writer = new PacketWriter(512);
  writer.ask(question.name, question.type, question.class);
  return writer.finish(id, RECURSION_DESIRED);
}

/**
 * Decodes the answer of a name server.
 *
 * @returns `undefined` for anything but a complete answer to one question
 */
export function decodeResponse(bytes: Uint8Array): DnsResponse | undefined {
  if (bytes.length < HEADER_BYTES) return undefined;
  const flags = uint16(bytes, 2);
  if ((flags & ANSWER) === 0 || uint16(bytes, 4) !== 1) return undefined;
  const values: string[] = [];
  let serial: number | undefined;
  let at = skipName(bytes, HEADER_BYTES) + 4;
  for (let left = uint16(bytes, 6); left > 0; left--) {
    at = skipName(bytes, at);
    if (at + 10 > bytes.length) return undefined;
    const type = uint16(bytes, at);
    const data = at + 10;
    at = data + uint16(bytes, at + 8);
    if (at > bytes.length) return undefined;
    const value = valueOf(type, bytes.subarray(data, at));
    if (value !== undefined) values.push(value);
    if (type === TYPE.SOA) serial = serialIn(bytes, data, at);
  }
  return {
    id: uint16(bytes, 0),
    error: flags & 0xf,
    isAuthoritative: (flags & AUTHORITATIVE) !== 0,
    isTruncated: (flags & TRUNCATED) !== 0,
    values,
    serial,
  };
}

function valueOf(type: number, data: Uint8Array): string | undefined {
  if (type === TYPE.TXT) return utf8Text(data.subarray(1, 1 + (data[0] ?? 0)));
  const bytes = type === TYPE.A ? 4 : type === TYPE.AAAA ? 16 : 0;
  return bytes > 0 && data.length === bytes ? formatIp(data) : undefined;
}
