/**
 * Answers DNS questions from a zone, and transfers the zone to secondary name
 * servers.
 *
 * Over UDP, an answer that lacks members has the TC flag (truncated), and most
 * clients then ask again over TCP. A TCP packet holds about 4,000 addresses or
 * 1,000 SRV records, so a larger role does not fit there either. Each client
 * then gets a subset (`record_ring.ts`) without TC, because Go programs treat
 * TC over TCP as a failure.
 *
 * Source: RFC 1035, 2308 (missing names and records), 2181 (section 9, TC),
 * 6891 (EDNS), 8482 (ANY); 5936 (AXFR), 1995 (IXFR), 1996 (NOTIFY), 1982
 * (serial numbers).
 */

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
import type { DnsZone } from "./zone.ts";

/** The response codes of DNS (RCODE). */
export const ERROR = {
  NONE: 0,
  FORMAT: 1,
  SERVER: 2,
  NAME: 3,
  NOT_IMPLEMENTED: 4,
  REFUSED: 5,
  NOT_AUTHORITATIVE: 9,
  /** The version of EDNS is not supported (BADVERS). */
  VERSION: 16,
} as const;

const ANSWER = 0x8000;
const AUTHORITATIVE = 0x0400;
const TRUNCATED = 0x0200;
/** The longest UDP answer that a client without EDNS accepts. */
const PLAIN_BYTES_MAX = 512;

export interface DnsClient {
  /** The longest answer that the network path to the client allows. */
  readonly bytesMax: number;
  readonly isTcp: boolean;
  /**
   * Where the client's subset of a long answer begins; see `subsetOffsetOf`.
   * The default is 0.
   */
  readonly subsetOffset?: number;
}

interface Sections {
  readonly error: number;
  readonly flags?: number;
  readonly answers?: readonly DnsRecord[];
  readonly authorities?: readonly DnsRecord[];
  /**
   * These records are left out if they do not fit, because clients can ask for
   * them.
   */
  readonly additionals?: readonly DnsRecord[];
  /**
   * The encoded answers, one ring for each SRV priority in ascending order.
   * They are built on first use.
   */
  rings?: readonly RecordRing[];
}

/** The answers with records that a zone has given. A zone never changes, so they stay valid. */
interface AnswerCache {
  /** By type and name. */
  readonly answers: Map<string, Sections>;
  /** Their records, plus `ANSWER_WEIGHT` for each answer. */
  weight: number;
}

/** The memory of a cached answer apart from its records, in units of one record. */
const ANSWER_WEIGHT = 8;
/** A cache that would get heavier is emptied. It holds an answer with the largest cluster. */
const CACHE_WEIGHT_MAX = 131_072;
const caches = new WeakMap<DnsZone, AnswerCache>();
/**
 * An answer with up to this many records is shuffled and encoded anew for each
 * client.
 */
const SHUFFLED_MAX = 1_000;

/**
 * Encodes the answer to a query.
 *
 * @param random shuffles the records, so that clients spread over the members
 */
export function answerQuery(
  query: DnsQuery | MalformedQuery,
  zone: DnsZone,
  client: DnsClient,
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

/** Encodes as many records as fit, beginning at the client's offset. */
function writeSubset(
  query: DnsQuery,
  sections: Sections,
  { bytesMax, isTcp, subsetOffset = 0 }: DnsClient,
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

/**
 * An answer that tells the client to ask again over TCP, where its address
 * cannot be forged.
 */
export function answerTruncated(query: DnsQuery | MalformedQuery): Uint8Array {
  return emptyAnswer(query, ERROR.NONE, AUTHORITATIVE | TRUNCATED);
}

/**
 * An answer without records.
 *
 * It repeats the question if that can be decoded, because resolvers ignore an
 * answer that does not (RFC 5452, section 9.1). Without an error it also needs
 * the `AUTHORITATIVE` flag, or glibc concludes that this server does not know
 * the zone.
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

/**
 * Encodes a complete answer; `undefined` if it does not fit into `bytesMax`.
 */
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

function sectionsFor(query: DnsQuery, zone: DnsZone): Sections {
  const { opcode, name, type } = query;
  if (query.edns !== undefined && query.edns.version > 0) {
    return { error: ERROR.VERSION };
  }
  if (opcode !== OPCODE.QUERY) return { error: ERROR.NOT_IMPLEMENTED };
  const isIn = query.class === CLASS_IN || query.class === CLASS_ANY;
  // AXFR arrives here only over UDP. `transferZone` handles it over TCP.
  if (!isIn || type === TYPE.AXFR) return { error: ERROR.REFUSED };
  const key = `${type} ${name}`;
  const known = caches.get(zone)?.answers.get(key);
  if (known !== undefined) return known;
  const found = zone.find(name);
  if (found === "outside") return { error: ERROR.REFUSED };
  if (found === "unsure") return { error: ERROR.SERVER };
  if (found === "missing") {
    return { ...negativeAnswer(zone), error: ERROR.NAME };
  }
  // ANY is answered with the records of one type only (RFC 8482, section 4.1).
  const types = type === TYPE.ANY
    ? [TYPE.SOA, TYPE.A, TYPE.AAAA, TYPE.SRV, TYPE.PTR]
    : [type];
  const answers = types.values().map((each) => found(each))
    .find((records) => records.length > 0) ?? [];
  if (answers.length === 0) {
    // A reverse name is outside of our domain, and resolvers distrust the SOA
    // of another zone.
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
  cacheAnswer(zone, key, sections);
  return sections;
}

function cacheAnswer(zone: DnsZone, key: string, sections: Sections): void {
  const { answers = [], additionals = [] } = sections;
  const weight = ANSWER_WEIGHT + answers.length + additionals.length;
  let cache = caches.get(zone);
  if (cache === undefined || cache.weight + weight > CACHE_WEIGHT_MAX) {
    cache = { answers: new Map(), weight: 0 };
    caches.set(zone, cache);
  }
  cache.answers.set(key, sections);
  cache.weight += weight;
}

/**
 * An answer without records. Its SOA says how long resolvers may cache that
 * result.
 */
function negativeAnswer({ soa }: DnsZone): Sections {
  return { error: ERROR.NONE, flags: AUTHORITATIVE, authorities: [soa] };
}

function addressesOfTargets(
  records: readonly DnsRecord[],
  zone: DnsZone,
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
 * A transfer packet ends with the record that reaches this length. Name
 * compression cannot point beyond it, and the agent encodes this much in less
 * than a millisecond.
 */
const PACKET_BYTES = 16_384;

/**
 * The maximum number of bytes in the records of one name and type. An answer
 * cannot hold more, and BIND refuses a zone with a larger set. The limit leaves
 * space for what name servers add to an answer.
 */
const SET_BYTES_MAX = 64_000;
/** This many records always fit into `SET_BYTES_MAX`. */
const SMALL_SET = 200;

export function isTransfer({ opcode, type, class: each }: DnsQuery): boolean {
  return opcode === OPCODE.QUERY && each === CLASS_IN &&
    (type === TYPE.AXFR || type === TYPE.IXFR);
}

/**
 * Yields the packets of a zone transfer (AXFR or IXFR). Between them it yields
 * `undefined` wherever the caller should let other tasks run.
 *
 * We keep no older zones, so IXFR gets the whole zone, or only the SOA if the
 * secondary is up to date.
 *
 * @param subsetOffset the offset of the secondary, so that it gets the same
 *   subset of a large role as in an ordinary answer; see `subsetOffsetOf`
 */
export function* transferZone(
  query: DnsQuery,
  zone: DnsZone,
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
    // Collecting a set can take ten milliseconds, even if it turns out to be
    // empty.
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

/**
 * Whether serial number `a` is later than `b`. Serial numbers wrap around at
 * 2^32.
 */
export function isNewer(a: number, b: number): boolean {
  return a !== b && ((a - b) >>> 0) < 0x8000_0000;
}

export function encodeNotify(id: number, zone: DnsZone): Uint8Array {
  const { soa } = zone;
  const writer = new PacketWriter(512);
  writer.ask(soa.name, TYPE.SOA);
  writer.record(soa);
  return writer.finish(id, (OPCODE.NOTIFY << 11) | AUTHORITATIVE);
}
