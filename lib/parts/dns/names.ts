/**
 * Turns names of nodes, tags and values into names that DNS can carry.
 *
 * Members choose these texts, and any byte may be in them. Most are valid already.
 * The others get a readable part and six digits that depend on the whole text, so
 * that they are the same at every agent and after a restart:
 *
 *     Web-1      ->  web-1
 *     my node!   ->  my-node-7c2910
 *
 * DNS ignores case, so texts that differ only in case have the same name.
 *
 * Source: RFC 1035, section 2.3; underscores as in RFC 2181, section 11.
 */

import { parseIp } from "../../kit/address.ts";
import { hashOf, utf8Bytes } from "../../kit/bytes.ts";
import type { ViewMember } from "../../views/member.ts";

/** Longest name of a node and longest value of a tag, characters. */
const TEXT_CHARS_MAX = 100;
/** Longest name of a tag or service, characters. */
export const KEY_CHARS_MAX = 40;
/** Longest domain, characters. With it, no name gets longer than DNS allows. */
export const DOMAIN_CHARS_MAX = 100;

const LABEL = "[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?";
const NAME = new RegExp(`^${LABEL}(?:\\.${LABEL})*$`, "i");
/** Length of the readable part of a text that is no name, characters. */
const READABLE_CHARS = 32;

/** Whether a text is a name in DNS, without a dot at its end. */
export function isDnsName(text: string): boolean {
  return text.length <= 253 && NAME.test(text);
}

/** @returns in lower case, of one or more labels, at most `charsMax` characters */
export function dnsNameOf(text: string, charsMax = TEXT_CHARS_MAX): string {
  const lower = text.toLowerCase();
  if (text.length <= charsMax && NAME.test(text)) return lower;
  const readable = lower.replace(/[^a-z0-9]+/g, "-").replace(/^-/, "")
    .slice(0, READABLE_CHARS).replace(/-$/, "");
  const digits = (hashOf(utf8Bytes(text)) & 0xff_ffff).toString(16)
    .padStart(6, "0");
  return `${readable}${readable && "-"}${digits}`;
}

/** The name of a service, which is one label: `_NAME._tcp`. */
export function serviceNameOf(text: string): string {
  return dnsNameOf(text, KEY_CHARS_MAX).replaceAll(".", "-");
}

/**
 * The name for the way back from an address: `4.3.2.10.in-addr.arpa`, or its counterpart
 * for IPv6. Source: RFC 1035, 3.5; RFC 3596, 2.5.
 */
export function reverseNameOf(address: Uint8Array): string {
  return address.length === 4
    ? `${[...address].reverse().join(".")}.in-addr.arpa`
    : `${[...address.toHex()].reverse().join(".")}.ip6.arpa`;
}

/** The names above a name, the longest first. */
export function* suffixesOf(name: string): Generator<string> {
  let dot = name.indexOf(".");
  while (dot >= 0) {
    yield name.slice(dot + 1);
    dot = name.indexOf(".", dot + 1);
  }
}

// --- Members ------------------------------------------------------------------

/** The service that every member offers: gossip. */
export const GOSSIP = "serf";
export const NODE = "node";
export const ADDR = "addr";
export const ROLE = "role";

/**
 * A member with its names.
 *
 * There is a new zone after each change, and most members are the same as before. So a
 * member keeps its host, and names are made when a question needs them.
 */
export class Host {
  /** In the order of the zone, below 2^32. Neighbours in a network are far from each other. */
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

  /** Name of the node, without the domain. */
  get node(): string {
    return this.#node ??= dnsNameOf(this.view.name);
  }

  /** `NODE.node.serf`. */
  get name(): string {
    return `${this.node}.${NODE}.${this.domain}`;
  }

  /** `undefined` if the tag `addr` names a host elsewhere. */
  get serviceIp(): Uint8Array | undefined {
    return this.#hasSeparateAddress
      ? parseIp(this.view.service.address)
      : this.gossip;
  }

  get hasOwnIp(): boolean {
    return this.#hasSeparateAddress && this.serviceIp !== undefined;
  }

  /** Name of the service address; `undefined` if it is no name. */
  get serviceName(): string | undefined {
    if (!this.#hasSeparateAddress) return this.name;
    if (this.hasOwnIp) return `${this.node}.${ADDR}.${this.domain}`;
    const { address } = this.view.service;
    return isDnsName(address) ? address.toLowerCase() : undefined;
  }

  /** For the way back from its addresses. */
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

/** @returns `undefined` if the member has no valid address */
export function hostOf(view: ViewMember, domain: string): Host | undefined {
  const known = hosts.get(view);
  if (known?.domain === domain) return known;
  const gossip = view.addr.length === 4 ? view.addr : parseIp(view.ip);
  if (gossip === undefined) return undefined;
  const host = new Host(view, domain, gossip);
  hosts.set(view, host);
  return host;
}
