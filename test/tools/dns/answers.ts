/** Asks a zone, and reads the answer with dns-packet. */

import { answerQuery } from "../../../lib/parts/dns/answer.ts";
import { decodeQuery } from "../../../lib/wire/dns/query.ts";
import { DnsZone, type ZoneOptions } from "../../../lib/parts/dns/zone.ts";
import { Random } from "../../../lib/kit/random.ts";
import type { ViewMember } from "../../../lib/views/member.ts";
import { viewMember } from "../fake_agent.ts";
import { line, type OraclePacket, question, read } from "./dns_packet.ts";

export function zoneOf(
  members: readonly ViewMember[],
  options: Partial<ZoneOptions> = {},
): DnsZone {
  return new DnsZone(members, {
    domain: "serf",
    serial: 100,
    ttlS: 0,
    negativeTtlS: 1,
    server: Uint8Array.of(127, 0, 0, 1),
    isCold: false,
    ...options,
  });
}

/** Members with the role web, each with an address of its own. */
export function manyMembers(count: number): ViewMember[] {
  return Array.from({ length: count }, (_, i) => {
    const addr = Uint8Array.of(10, 0, i >> 8, i & 0xff);
    const ip = addr.join(".");
    const member = viewMember(`web${i}`, { role: "web", port: "80" });
    const service = { ...member.service, address: ip };
    return { ...member, addr, ip, service };
  });
}

export interface AskOptions {
  /** See `question`. */
  readonly edns?: number;
  readonly isTcp?: boolean;
  readonly bytesMax?: number;
  /** See `Client`. */
  readonly subsetOffset?: number;
}

export function ask(
  zone: DnsZone,
  name: string,
  type: string,
  options: AskOptions = {},
): OraclePacket {
  const { isTcp = false, subsetOffset = 0 } = options;
  const { bytesMax = isTcp ? 65_535 : 1_232 } = options;
  const query = decodeQuery(question(name, type, options));
  if (query === undefined) throw new Error("The question was ignored");
  return read(
    answerQuery(query, zone, { bytesMax, isTcp, subsetOffset }, new Random(1)),
  );
}

/** An answer in short: the error, or the sorted records without their names. */
export function answers({ rcode, answers }: OraclePacket): string {
  if (rcode !== "NOERROR") return rcode;
  return answers.map((each) => line(each).replace(`${each.name} `, ""))
    .sort().join(", ") || "no records";
}

export function short(zone: DnsZone, name: string, type: string): string {
  return answers(ask(zone, name, type));
}
