/**
 * DNS records, and the numbers of their types.
 *
 * This directory is a DNS codec of our own, although the program also ships `dns-packet` for
 * multicast DNS. The DNS port needs what that package lacks: its encoder neither compresses
 * names nor stops at a size limit, and both decide how many members fit into a UDP answer. Our
 * reader also reads only the fields that an answer needs, which bounds the work that a query
 * can cause. `dns-packet` is loaded only with `-discover`, and is the independent reference in
 * the tests of this codec.
 *
 * Source: RFC 1035, 2782, 3596.
 */

export const TYPE = {
  A: 1,
  NS: 2,
  SOA: 6,
  PTR: 12,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  OPT: 41,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
} as const;

export const CLASS_IN = 1;
export const CLASS_ANY = 255;

/** Names are in lower case and have no dot at the end. */
export type DnsRecord =
  & {
    readonly name: string;
    /** How long others may cache it, s. */
    readonly ttlS: number;
  }
  & (
    | {
      readonly type: typeof TYPE.A | typeof TYPE.AAAA;
      /** 4 or 16 bytes. */
      readonly address: Uint8Array;
    }
    | {
      readonly type: typeof TYPE.NS | typeof TYPE.PTR;
      readonly target: string;
    }
    | {
      readonly type: typeof TYPE.SRV;
      readonly priority: number;
      readonly weight: number;
      readonly port: number;
      readonly target: string;
    }
    | {
      readonly type: typeof TYPE.TXT;
      /** Split into chunks of 255 bytes on the wire. */
      readonly text: string;
    }
    | {
      readonly type: typeof TYPE.SOA;
      readonly server: string;
      readonly mailbox: string;
      readonly serial: number;
      readonly refreshS: number;
      readonly retryS: number;
      readonly expireS: number;
      /** How long others may remember that a name or record is missing, s. */
      readonly negativeTtlS: number;
    }
  );

export type RecordType = DnsRecord["type"];
