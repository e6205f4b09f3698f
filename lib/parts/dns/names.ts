/**
 * Converts node names, tag names and tag values into valid DNS names.
 *
 * Members choose these strings, and they may contain any byte. Most are valid
 * already. The others get a readable part and six hexadecimal digits of a hash
 * of the whole string, so that every agent gives them the same name, also after
 * a restart:
 *
 *     Web-1      ->  web-1
 *     my node!   ->  my-node-7c2910
 *
 * DNS ignores case, so valid strings that differ only in case have the same
 * name.
 *
 * Source: RFC 1035, section 2.3; underscores as in RFC 2181, section 11.
 */

import { parseIp } from "../../kit/address.ts";
import { hashOf, utf8Bytes } from "../../kit/bytes.ts";
import type { ViewMember } from "../../views/member.ts";

/** The longest node name or tag value that is used unchanged. */
const TEXT_CHARS_MAX = 100;
/** The longest tag name or service name that is used unchanged. */
export const KEY_CHARS_MAX = 40;
/**
 * The longest domain. With these three limits, no name is longer than DNS
 * allows.
 */
export const DOMAIN_CHARS_MAX = 100;

const LABEL = "[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?";
const NAME = new RegExp(`^${LABEL}(?:\\.${LABEL})*$`, "i");
/** The length of the readable part of a converted name. */
const READABLE_CHARS = 32;

/** Whether a string is a valid DNS name without a final dot. */
export function isDnsName(text: string): boolean {
  return text.length <= 253 && NAME.test(text);
}

/**
 * The DNS name for a string: in lower case, with one or more labels, and at
 * most `charsMax` characters long.
 */
export function dnsNameOf(text: string, charsMax = TEXT_CHARS_MAX): string {
  const lower = text.toLowerCase();
  if (text.length <= charsMax && NAME.test(text)) return lower;
  const readable = lower.replace(/[^a-z0-9]+/g, "-").replace(/^-/, "")
    .slice(0, READABLE_CHARS).replace(/-$/, "");
  const digits = (hashOf(utf8Bytes(text)) & 0xff_ffff).toString(16)
    .padStart(6, "0");
  return `${readable}${readable && "-"}${digits}`;
}

/** The single label for a service, as in `_NAME._tcp`. */
export function serviceNameOf(text: string): string {
  return dnsNameOf(text, KEY_CHARS_MAX).replaceAll(".", "-");
}

/**
 * The name for a reverse lookup, such as `4.3.2.10.in-addr.arpa`.
 *
 * Source: RFC 1035, section 3.5; RFC 3596, section 2.5.
 */
export function reverseNameOf(address: Uint8Array): string {
  return address.length === 4
    ? `${[...address].reverse().join(".")}.in-addr.arpa`
    : `${[...address.toHex()].reverse().join(".")}.ip6.arpa`;
}

/** Yields the parent names of a name, longest first. */
export function* suffixesOf(name: string): Generator<string> {
  let dot = name.indexOf(".");
  while (dot >= 0) {
    yield name.slice(dot + 1);
    dot = name.indexOf(".", dot + 1);
  }
}

// --- Members ------------------------------------------------------------------

/** The name of the service that every member offers, which is gossip. */
export const GOSSIP = "serf";
export const NODE = "node";
export const ADDR = "addr";
export const ROLE = "role";

/**
 * A member with its DNS names.
 *
 * Each change makes a new zone, in which most members are unchanged. So a
 * member keeps its `Host` across zones, and names are built only when a
 * question needs them.
 */
export class Host {
  /**
   * Orders the zone. It is a 32-bit hash of the address, so that neighbours in
   * a network end up far apart.
   */
  readonly sortKey: number;
  #node: string | undefined;

  constructor(
    readonly view: ViewMember,
    readonly domain: string,
    readonly gossip: Uint8Array,
  ) {
    // Fibonacci hashing moves similar hashes apart (Knuth, chapter 6.4).
    this.sortKey = Math.imul(hashOf(gossip), 0x9e37_79b1) >>> 0;
  }

  /** The DNS form of the node name, without the domain. */
  get node(): string {
    return this.#node ??= dnsNameOf(this.view.name);
  }

  /** The full name, `NODE.node.serf`. */
  get name(): string {
    return `${this.node}.${NODE}.${this.domain}`;
  }

  /**
   * The IP address of the service; `undefined` if the `addr` tag is a host
   * name.
   */
  get serviceIp(): Uint8Array | undefined {
    return this.#hasSeparateAddress
      ? parseIp(this.view.service.address)
      : this.gossip;
  }

  /**
   * Whether the `addr` tag gives the service an IP address other than the
   * gossip address.
   */
  get hasOwnIp(): boolean {
    return this.#hasSeparateAddress && this.serviceIp !== undefined;
  }

  /**
   * The name that SRV records point to; `undefined` if the `addr` tag is not a
   * valid DNS name.
   */
  get serviceName(): string | undefined {
    if (!this.#hasSeparateAddress) return this.name;
    if (this.hasOwnIp) return `${this.node}.${ADDR}.${this.domain}`;
    const { address } = this.view.service;
    return isDnsName(address) ? address.toLowerCase() : undefined;
  }

  /** The reverse-lookup names of the gossip address and the service address. */
  get reverse(): readonly string[] {
    const { gossip, serviceIp = gossip } = this;
    const addresses = serviceIp === gossip ? [gossip] : [gossip, serviceIp];
    return addresses.map(reverseNameOf);
  }

  get #hasSeparateAddress(): boolean {
    return this.view.service.address !== this.view.ip;
  }
}

const hosts = new WeakMap<ViewMember, Host>();

/**
 * The cached `Host` of a member; `undefined` if the member has no valid
 * address.
 */
export function hostOf(view: ViewMember, domain: string): Host | undefined {
  const known = hosts.get(view);
  if (known?.domain === domain) return known;
  const gossip = view.addr.length === 4 ? view.addr : parseIp(view.ip);
  if (gossip === undefined) return undefined;
  const host = new Host(view, domain, gossip);
  hosts.set(view, host);
  return host;
}
