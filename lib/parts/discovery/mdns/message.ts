/**
 * Encodes and decodes the multicast DNS packets with which agents find each other.
 *
 * A cluster is a DNS service, `_serf_NAME._tcp.local`, and each agent is an
 * instance of it, named after its node:
 *
 *     PTR _serf_NAME._tcp.local           -> NODE._serf_NAME._tcp.local
 *     SRV NODE._serf_NAME._tcp.local      -> port, host
 *     A or AAAA of the host               -> address
 *     TXT NODE._serf_NAME._tcp.local      -> Serf 'NAME' cluster
 *
 * The names and the order of the records are the same as HashiCorp's.
 *
 * Source: serf, `mdns.go`; hashicorp/mdns `zone.go`; RFC 6762, RFC 6763.
 */

import { Buffer } from "node:buffer";
import dnsPacket from "dns-packet";
import { formatEndpoint, parseIp } from "../../../kit/address.ts";

export interface DiscoveredService {
  readonly cluster: string;
  readonly instance: string;
  readonly hostName: string;
  readonly ip: string;
  readonly port: number;
}

/** The functions of the package `dns-packet` that we use. It comes without types. */
interface DnsCodec {
  encode(packet: Packet): Uint8Array;
  /** Throws if the bytes are not a DNS packet. */
  decode(bytes: Uint8Array): Packet;
  readonly AUTHORITATIVE_ANSWER: number;
}

interface Packet {
  readonly type: "query" | "response";
  readonly id: number;
  readonly flags?: number;
  readonly questions?: readonly Question[];
  readonly answers?: readonly Answer[];
  readonly additionals?: readonly Answer[];
}

interface Question {
  readonly type: string;
  readonly name: string;
}

type Answer =
  & { readonly name: string; readonly ttl: number }
  & (
    | { readonly type: "PTR" | "A" | "AAAA"; readonly data: string }
    | { readonly type: "TXT"; readonly data: readonly string[] }
    | {
      readonly type: "SRV";
      readonly data: {
        readonly priority: number;
        readonly weight: number;
        readonly port: number;
        readonly target: string;
      };
    }
  );

const dns: DnsCodec = dnsPacket;

export const MDNS_PORT = 5353;
/** How long others may cache an answer, s. */
const TTL_S = 120;
/** How long an ordinary (unicast) DNS client may cache an answer, s. */
const ORDINARY_TTL_S = 10;
/** The name that lists all types of services. */
const ANY_SERVICE = "_services._dns-sd._udp.local";
/**
 * The maximum number of questions and records in a packet that we decode. A compressed name can
 * point through all earlier names, so the work grows with the square of their number.
 */
const RECORDS_MAX = 256;
/** The length of the DNS header. Its last four fields count the questions and records. */
const HEAD_BYTES = 12;

export function serviceName(cluster: string): string {
  return `_serf_${cluster}._tcp.local`;
}

export function encodeServiceQuestion(cluster: string, id: number): Uint8Array {
  return dns.encode({
    type: "query",
    id,
    questions: [{ type: "PTR", name: serviceName(cluster) }],
  });
}

/**
 * Builds the response to a query; `undefined` if it asks nothing about our service.
 *
 * @param fromPort the sender's port. A sender with another port than 5353 is an ordinary DNS
 * client: its response repeats the id and the question, and may be cached for only 10 s (RFC 6762,
 * 6.7)
 */
export function answerTo(
  bytes: Uint8Array,
  service: DiscoveredService,
  fromPort = MDNS_PORT,
): Uint8Array | undefined {
  const packet = decode(bytes);
  if (packet?.type !== "query") return undefined;
  const { questions = [] } = packet;
  // Each record is sent once. Otherwise repeated questions of 6 bytes would each get 250 bytes
  // back.
  const answers = new Map<string, Answer>();
  for (const question of questions) {
    for (const record of recordsFor(question, service)) {
      const key = `${record.type} ${record.name}`;
      if (!answers.has(key)) answers.set(key, record);
    }
  }
  if (answers.size === 0) return undefined;
  const isOrdinary = fromPort !== MDNS_PORT;
  return dns.encode({
    type: "response",
    id: isOrdinary ? packet.id : 0,
    flags: dns.AUTHORITATIVE_ANSWER,
    // Ordinary clients ask one question. Echoing many compressed ones would amplify the response.
    questions: isOrdinary && questions.length === 1 ? questions : [],
    answers: [...answers.values()].map((each) =>
      isOrdinary ? { ...each, ttl: ORDINARY_TTL_S } : each
    ),
  });
}

/** The agents of a cluster in an answer, as `ip:port`. */
export function endpointsIn(bytes: Uint8Array, cluster: string): string[] {
  const packet = decode(bytes);
  if (packet?.type !== "response") return [];
  const records = [...packet.answers ?? [], ...packet.additionals ?? []];
  const suffix = `.${serviceName(cluster)}`.toLowerCase();
  const found = new Set<string>();
  for (const record of records) {
    if (record.type !== "SRV") continue;
    if (!record.name.toLowerCase().endsWith(suffix)) continue;
    const { port, target } = record.data;
    for (const host of records) {
      if (host.type !== "A" && host.type !== "AAAA") continue;
      if (host.name.toLowerCase() !== target.toLowerCase()) continue;
      if (port === 0 || parseIp(host.data) === undefined) continue;
      found.add(formatEndpoint(host.data, port));
    }
  }
  return [...found];
}

/** Our records that answer a question, in HashiCorp's order. */
function recordsFor(question: Question, service: DiscoveredService): Answer[] {
  const { cluster, hostName, ip, port } = service;
  const group = serviceName(cluster);
  const name = `${service.instance}.${group}`;
  const common = { name, ttl: TTL_S };
  const type = ip.includes(":") ? "AAAA" : "A";
  const address: Answer = { type, name: hostName, ttl: TTL_S, data: ip };
  const srv: Answer = {
    ...common,
    type: "SRV",
    data: { priority: 10, weight: 1, port, target: hostName },
  };
  const text = `Serf '${cluster}' cluster`;
  const txt: Answer = { ...common, type: "TXT", data: [text] };
  const pointer = (name: string, data: string): Answer => (
    { type: "PTR", name, ttl: TTL_S, data }
  );
  const wants = (type: string) => [type, "ANY"].includes(question.type);
  switch (question.name.toLowerCase()) {
    case group.toLowerCase():
      return wants("PTR") ? [pointer(group, name), srv, address, txt] : [];
    case ANY_SERVICE:
      return wants("PTR") ? [pointer(ANY_SERVICE, group)] : [];
    case name.toLowerCase():
      if (wants("SRV")) {
        return wants("TXT") ? [srv, address, txt] : [srv, address];
      }
      if (wants("TXT")) return [txt];
      return wants(type) ? [address] : [];
    case hostName.toLowerCase():
      return wants(type) ? [address] : [];
    default:
      return [];
  }
}

/** Returns `undefined` if the bytes are not a DNS packet, or have too many records. */
function decode(bytes: Uint8Array): Packet | undefined {
  if (bytes.length < HEAD_BYTES) return undefined;
  const head = new DataView(bytes.buffer, bytes.byteOffset, HEAD_BYTES);
  const counts = [4, 6, 8, 10].map((at) => head.getUint16(at));
  if (counts.reduce((sum, count) => sum + count) > RECORDS_MAX) {
    return undefined;
  }
  try {
    return dns.decode(Buffer.from(bytes));
  } catch {
    return undefined;
  }
}
