/**
 * Answers questions from a zone, and transfers all of it to secondary name servers.
 *
 * Over UDP, an answer that lacks members says so (TC), and most clients ask again over TCP.
 * There, the longest packet has about 4,000 addresses or 1,000 SRV records, and a larger
 * role does not fit. Each client gets a part of it (`record_ring.ts`), which does not say TC:
 * programs in Go take that for a failure over TCP.
 *
 * Source: RFC 1035, 2308 (missing names and records), 2181 (section 9, TC), 6891
 * (EDNS), 8482 (ANY); 5936 (AXFR), 1995 (IXFR), 1996 (NOTIFY), 1982 (serial numbers).
 */

import { putNewest } from "../../kit/newest.ts";
import type { Random } from "../../kit/random.ts";
import {
  type DnsQuery,
  type MalformedQuery,
  OPCODE,
} from "../../wire/dns/query.ts";
import {
  CLASS_ANY,
  CLASS_IN,
  type DnsRecord,
  TYPE,
} from "../../wire/dns/record.ts";
import { type RecordRing, ringsOf, subsetOf } from "./record_ring.ts";
import {
  EDNS_BYTES,
  PACKET_BYTES_MAX,
  PacketWriter,
  SECTION,
} from "../../wire/dns/writer.ts";
import type { Zone } from "./zone.ts";

export const ERROR = {
  NONE: 0,
  FORMAT: 1,
  SERVER: 2,
  NAME: 3,
  NOT_IMPLEMENTED: 4,
  REFUSED: 5,
  NOT_AUTHORITATIVE: 9,
  /** Of EDNS. */
  VERSION: 16,
} as const;

const ANSWER = 0x8000;
const AUTHORITATIVE = 0x0400;
const TRUNCATED = 0x0200;
/** What clients without EDNS take over UDP. */
const PLAIN_BYTES_MAX = 512;

export interface Client {
  /** Longest answer that the way to the client allows. */
  readonly bytesMax: number;
  readonly isTcp: boolean;
  /** Where its part of a long answer begins, see `subsetOffsetOf`; 0 if absent. */
  readonly subsetOffset?: number;
}

interface Sections {
  readonly error: number;
  readonly flags?: number;
  readonly answers?: readonly DnsRecord[];
  readonly authorities?: readonly DnsRecord[];
  /** Left out if they do not fit: clients can ask for them. */
  readonly additionals?: readonly DnsRecord[];
  /** The answers, those of the first priority first; made when they are needed. */
  rings?: readonly RecordRing[];
}

/** From how many records on an answer is remembered: collecting them takes a while. */
const LONG_ANSWER = 32;
/** How many of them to remember; then the oldest is forgotten. */
const LONG_ANSWERS_MAX = 16;
/** By type and name. */
const longAnswers = new WeakMap<Zone, Map<string, Sections>>();
/** Most records that are written anew for each client, in an order of its own. */
const SHUFFLED_MAX = 1_000;

/** @param random orders the records, so that clients spread over them */
export function answerQuery(
  query: DnsQuery | MalformedQuery,
  zone: Zone,
  client: Client,
  random: Random,
): Uint8Array {
  if ("isMalformed" in query) return emptyAnswer(query, ERROR.FORMAT);
  const bytesMax = client.isTcp ? client.bytesMax : Math.min(
    client.bytesMax,
    Math.max(PLAIN_BYTES_MAX, query.edns?.bytesMax ?? 0),
  );
  const sections = sectionsFor(query, zone);
  const { answers = [] } = sections;
  if (answers.length <= SHUFFLED_MAX) {
    const all = { ...sections, answers: [...answers] };
    random.shuffle(all.answers);
    const whole = write(query, all, bytesMax) ??
      write(query, { ...all, additionals: [] }, bytesMax);
    if (whole !== undefined) return whole;
  }
  return writeSubset(query, sections, { ...client, bytesMax }, random);
}

function writeSubset(
  query: DnsQuery,
  sections: Sections,
  { bytesMax, isTcp, subsetOffset = 0 }: Client,
  random: Random,
): Uint8Array {
  const { edns } = query;
  const { error, flags = 0, answers = [] } = sections;
  const writer = new PacketWriter(bytesMax);
  writer.question(query.question, query.name);
  const reserved = edns === undefined ? 0 : EDNS_BYTES;
  let missing = answers.length;
  for (const ring of sections.rings ??= ringsOf(answers)) {
    const taken = ring.write(
      writer,
      subsetOffset,
      writer.room - reserved,
      random,
    );
    missing -= taken;
    if (taken < ring.length) break;
  }
  if (edns !== undefined) writer.edns(edns, error >> 4);
  const isTruncated = missing > 0 && !isTcp;
  const all = isTruncated ? flags | TRUNCATED : flags;
  return writer.finish(query.id, flagsOf(query, error, all));
}

/** Tells a client to ask over TCP, where nobody can forge its address. */
export function answerTruncated(query: DnsQuery | MalformedQuery): Uint8Array {
  return emptyAnswer(query, ERROR.NONE, AUTHORITATIVE | TRUNCATED);
}

/**
 * An answer without records.
 *
 * It repeats the question if that can be read: resolvers ignore an answer that does not
 * (RFC 5452, section 9.1). With no error, it also needs `AUTHORITATIVE`: otherwise glibc
 * concludes that this server does not know the zone.
 */
export function emptyAnswer(
  query: DnsQuery | MalformedQuery,
  error: number,
  flags = 0,
): Uint8Array {
  const whole = "isMalformed" in query
    ? undefined
    : write(query, { error, flags }, PLAIN_BYTES_MAX);
  if (whole !== undefined) return whole;
  return new PacketWriter(PLAIN_BYTES_MAX)
    .finish(query.id, flagsOf(query, error, flags));
}

function flagsOf(
  { opcode, repeatedFlags }: DnsQuery | MalformedQuery,
  error: number,
  flags: number,
): number {
  return ANSWER | (opcode << 11) | repeatedFlags | (error & 0xf) | flags;
}

/** @returns `undefined` if it does not fit */
function write(
  query: DnsQuery,
  sections: Sections,
  bytesMax: number,
): Uint8Array | undefined {
  const { edns } = query;
  const { error, flags = 0, answers = [], authorities = [], additionals = [] } =
    sections;
  const writer = new PacketWriter(bytesMax);
  writer.question(query.question, query.name);
  for (const each of answers) {
    writer.record(each);
    if (writer.isFull) return undefined;
  }
  for (const each of authorities) writer.record(each, SECTION.AUTHORITY);
  for (const each of additionals) writer.record(each, SECTION.ADDITIONAL);
  if (edns !== undefined) writer.edns(edns, error >> 4);
  return writer.isFull
    ? undefined
    : writer.finish(query.id, flagsOf(query, error, flags));
}

function sectionsFor(query: DnsQuery, zone: Zone): Sections {
  const { opcode, name, type } = query;
  if (query.edns !== undefined && query.edns.version > 0) {
    return { error: ERROR.VERSION };
  }
  if (opcode !== OPCODE.QUERY) return { error: ERROR.NOT_IMPLEMENTED };
  const isIn = query.class === CLASS_IN || query.class === CLASS_ANY;
  // A transfer over UDP; `transferZone` has those over TCP.
  if (!isIn || type === TYPE.AXFR) return { error: ERROR.REFUSED };
  const key = `${type} ${name}`;
  const known = longAnswers.get(zone)?.get(key);
  if (known !== undefined) return known;
  const found = zone.find(name);
  if (found === "outside") return { error: ERROR.REFUSED };
  if (found === "unsure") return { error: ERROR.SERVER };
  if (found === "missing") {
    return { ...negativeAnswer(zone), error: ERROR.NAME };
  }
  // For ANY, the records of one type (RFC 8482, section 4.1).
  const types = type === TYPE.ANY
    ? [TYPE.SOA, TYPE.A, TYPE.AAAA, TYPE.SRV, TYPE.PTR]
    : [type];
  const answers = types.values().map((each) => found(each))
    .find((records) => records.length > 0) ?? [];
  if (answers.length === 0) {
    // The SOA of another zone would make resolvers suspicious.
    return `.${name}`.endsWith(`.${zone.options.domain}`)
      ? negativeAnswer(zone)
      : { error: ERROR.NONE, flags: AUTHORITATIVE };
  }
  const sections = {
    error: ERROR.NONE,
    flags: AUTHORITATIVE,
    answers,
    additionals: answers.length <= SHUFFLED_MAX
      ? addressesOfTargets(answers, zone)
      : [],
  };
  if (answers.length >= LONG_ANSWER) {
    const others = longAnswers.get(zone) ?? new Map<string, Sections>();
    longAnswers.set(zone, others);
    putNewest(others, key, sections, LONG_ANSWERS_MAX);
  }
  return sections;
}

/** Says that something is missing, and for how long others may remember it. */
function negativeAnswer({ soa }: Zone): Sections {
  return { error: ERROR.NONE, flags: AUTHORITATIVE, authorities: [soa] };
}

function addressesOfTargets(
  records: readonly DnsRecord[],
  zone: Zone,
): DnsRecord[] {
  const targets = records.flatMap((record) =>
    record.type === TYPE.SRV || record.type === TYPE.NS ? record.target : []
  );
  return [...new Set(targets)].flatMap((target) => {
    const found = zone.find(target);
    return typeof found === "string"
      ? []
      : [...found(TYPE.A), ...found(TYPE.AAAA)];
  });
}

// --- Transfers ----------------------------------------------------------------

/**
 * A packet ends with the record that reaches this length, bytes. Names beyond it could not be
 * pointed at, and the agent makes so much in less than a millisecond.
 */
const PACKET_BYTES = 16_384;

/**
 * Most bytes of the records of a name and type. An answer cannot have more, and BIND refuses a
 * zone in which a name has. It leaves room for what name servers add to an answer.
 */
const SET_BYTES_MAX = 64_000;
/** So many always fit. */
const SMALL_SET = 200;

export function isTransfer({ opcode, type, class: each }: DnsQuery): boolean {
  return opcode === OPCODE.QUERY && each === CLASS_IN &&
    (type === TYPE.AXFR || type === TYPE.IXFR);
}

/**
 * The packets that answer a question for the whole zone or its changes, and `undefined` in
 * between, where the agent may do other work.
 *
 * We keep no older zones, so the answer to a question for changes is the whole zone,
 * or the SOA alone if the secondary has it already.
 *
 * @param subsetOffset of the secondary, see `subsetOffsetOf`: it gets the same part of a large role as if it
 * asked for that
 */
export function* transferZone(
  query: DnsQuery,
  zone: Zone,
  subsetOffset = 0,
): Generator<Uint8Array | undefined> {
  const { soa, options: { domain } } = zone;
  const found = zone.find(query.name);
  if (found === "unsure" || query.name !== domain) {
    const error = found === "unsure" ? ERROR.SERVER : ERROR.NOT_AUTHORITATIVE;
    yield emptyAnswer(query, error);
    return;
  }
  const isKnown = query.serial !== undefined &&
    !isNewer(soa.serial, query.serial);
  let writer = new PacketWriter(PACKET_BYTES_MAX);
  // Only the first packet repeats the question.
  writer.question(query.question, query.name);
  let { edns } = query;
  const finish = () => {
    if (edns !== undefined) writer.edns(edns, 0);
    edns = undefined;
    return writer.finish(query.id, ANSWER | AUTHORITATIVE);
  };
  for (const records of isKnown ? [] : zone.recordSets()) {
    // Some sets take ten milliseconds, even if they turn out to be empty.
    yield undefined;
    const subset = records.length <= SMALL_SET
      ? records
      : subsetOf(records, subsetOffset, SET_BYTES_MAX);
    for (const record of subset) {
      writer.record(record);
      if (writer.length < PACKET_BYTES) continue;
      yield finish();
      writer = new PacketWriter(PACKET_BYTES_MAX);
    }
  }
  writer.record(soa);
  yield finish();
}

/** Whether a serial number is later than another. They begin again after 2^32. */
export function isNewer(a: number, b: number): boolean {
  return a !== b && ((a - b) >>> 0) < 0x8000_0000;
}

export function encodeNotify(id: number, zone: Zone): Uint8Array {
  const { soa } = zone;
  const writer = new PacketWriter(512);
  writer.ask(soa.name, TYPE.SOA);
  writer.record(soa);
  return writer.finish(id, (OPCODE.NOTIFY << 11) | AUTHORITATIVE);
}
