/** The package dns-packet as the oracle of our codec, with types for what tests use. */

import { Buffer } from "node:buffer";
import dnsPacket from "dns-packet";

export interface OracleRecord {
  readonly name: string;
  readonly type: string;
  readonly ttl?: number;
  // deno-lint-ignore no-explicit-any -- its form depends on the type
  readonly data?: any;
}

export interface OraclePacket {
  readonly id: number;
  readonly type: "query" | "response";
  readonly rcode: string;
  readonly opcode: string;
  readonly flag_aa: boolean;
  readonly flag_tc: boolean;
  readonly flag_rd: boolean;
  readonly questions: readonly OracleRecord[];
  readonly answers: readonly OracleRecord[];
  readonly authorities: readonly OracleRecord[];
  readonly additionals: readonly OracleRecord[];
}

/** A question as other programs ask it. */
export function question(
  name: string,
  type: string,
  options: {
    /** The size in EDNS; 0 for none. Default 4096. */
    readonly edns?: number;
    readonly id?: number;
    readonly authorities?: readonly OracleRecord[];
  } = {},
): Uint8Array {
  const { edns = 4_096, id = 7, authorities = [] } = options;
  const opt = { type: "OPT", name: ".", udpPayloadSize: edns, flags: 0 };
  return Uint8Array.from(dnsPacket.encode({
    type: "query",
    id,
    flags: dnsPacket.RECURSION_DESIRED,
    questions: [{ type, name }],
    authorities,
    additionals: edns === 0 ? [] : [opt],
  }));
}

/** Encodes the response to a query. */
export function response(
  { id, questions }: OraclePacket,
  answers: readonly OracleRecord[],
): Uint8Array {
  return Uint8Array.from(
    dnsPacket.encode({ type: "response", id, questions, answers }),
  );
}

export function read(bytes: Uint8Array): OraclePacket {
  return dnsPacket.decode(Buffer.from(bytes));
}

/** A record as a line: `web1.node.serf A 10.0.0.1`. */
export function line({ name, type, data }: OracleRecord): string {
  return `${name} ${type} ${dataText(type, data)}`;
}

// deno-lint-ignore no-explicit-any -- its form depends on the type
function dataText(type: string, data: any): string {
  switch (type) {
    case "SRV":
      return [data.priority, data.weight, data.port, data.target].join(" ");
    case "TXT":
      return Buffer.concat(data).toString();
    case "SOA":
      return [data.mname, data.rname, data.serial, data.minimum].join(" ");
    default:
      return String(data);
  }
}
