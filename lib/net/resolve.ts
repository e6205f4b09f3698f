/**
 * Resolves addresses as users write them to IP addresses and ports.
 *
 * There are two grammars. Join addresses follow memberlist: an optional
 * `NODENAME/`, then an IP, `IP:PORT`, `[V6]:PORT`, a bare IPv6 address, a host
 * name, or `HOST:PORT`. Addresses to listen on or to dial follow Go: they need a
 * port, and a bare IPv6 address is an error.
 *
 * Source: memberlist `resolveAddr` and `ensurePort`; Go `net.ResolveTCPAddr`.
 */

import {
  formatEndpoint,
  formatIp,
  type HostPort,
  parseIp,
  splitHostPort,
} from "../kit/address.ts";
import { quoteText } from "../kit/quote.ts";
import { trimWhere } from "../kit/trim.ts";
import { type Lookup, lookupAddresses } from "./lookup.ts";
import { MISSING_PORT } from "../kit/wording.ts";

export type { Lookup };

/** An address to join, as `ip:port` or `[ip]:port`. */
export interface ResolvedTarget {
  readonly address: string;
  /** The expected name of the node, if the user gave one. */
  readonly name?: string;
}

const PORT_MAX = 65_535;

/**
 * Resolves a join address to one target for each IP address of its host.
 *
 * @throws {Error} with the reason worded as in Go
 */
export async function resolveJoinAddress(
  text: string,
  defaultPort: number,
  lookup: Lookup = lookupHost,
): Promise<ResolvedTarget[]> {
  const slash = text.indexOf("/");
  if (slash === 0) throw new SyntaxError("empty node name provided");
  const name = slash < 0 ? undefined : text.slice(0, slash);
  const { host, portText } = splitText(
    ensurePort(text.slice(slash + 1), defaultPort),
  );
  const port = parsePort(portText);
  const ip = parseIp(host);
  const ips = ip === undefined ? await lookup(host) : [formatIp(ip)];
  return ips.map((each) => {
    const address = formatEndpoint(each, port);
    return name === undefined ? { address } : { address, name };
  });
}

/**
 * Resolves an address to listen on: one, preferably IPv4. An empty host means every interface
 * and becomes `0.0.0.0`.
 *
 * @throws {Error} with the reason worded as in Go
 */
export async function resolveListenAddress(
  text: string,
  lookup: Lookup = lookupHost,
): Promise<HostPort> {
  const [first, ...others] = await resolveDialAddress(text, lookup);
  if (first.host === "") return { ...first, host: "0.0.0.0" };
  if (!first.host.includes(":")) return first;
  return others.find(({ host }) => !host.includes(":")) ?? first;
}

/**
 * Resolves an address to dial. An empty host means this machine and stays empty.
 *
 * @throws {Error} with the reason worded as in Go
 */
export async function resolveDialAddress(
  text: string,
  lookup: Lookup = lookupHost,
): Promise<[HostPort, ...HostPort[]]> {
  const { host, portText } = splitText(text);
  // No digits, as in `127.0.0.1:`, means port 0: the system chooses.
  if (!/^([-+]?\d+)?$/.test(portText)) {
    throw new SyntaxError(`address tcp/${portText}: unknown port`);
  }
  const port = Number(portText);
  if (port < 0 || port > PORT_MAX) {
    throw new RangeError(`address ${portText}: invalid port`);
  }
  if (host === "") return [{ host, port }];
  const ip = parseIp(host);
  if (ip !== undefined) return [{ host: formatIp(ip), port }];
  const [first, ...others] = await lookup(host);
  if (first === undefined) throw new Error(noSuchHost(host));
  return [
    { host: first, port },
    ...others.map((each) => ({ host: each, port })),
  ];
}

/**
 * Like `resolveListenAddress`, with a default port.
 *
 * Source: serf `Config.AddrParts`.
 */
export async function resolveBindAddress(
  text: string,
  defaultPort: number,
  lookup: Lookup = lookupHost,
): Promise<HostPort> {
  return await resolveListenAddress(
    isPortMissing(text) ? `${text}:${defaultPort}` : text,
    lookup,
  );
}

/**
 * Asks the system's resolver for all addresses of a host.
 *
 * @throws {Error} for example `lookup NAME: no such host`
 */
export async function lookupHost(host: string): Promise<readonly string[]> {
  // Unlike Go, getaddrinfo reads these as abbreviated IPv4 addresses.
  if (host === "" || /^[\d.]+$/.test(host)) throw new Error(noSuchHost(host));
  try {
    return await lookupAddresses(host);
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    if (code === "ENOTFOUND") {
      throw new Error(noSuchHost(host), { cause: error });
    }
    throw new Error(
      code === "EAI_AGAIN"
        ? `lookup ${host}: Temporary failure in name resolution`
        : `lookup ${host}: ${message}`,
      { cause: error },
    );
  }
}

function noSuchHost(host: string): string {
  return `lookup ${host}: no such host`;
}

/** Splits host and port, with the errors of Go's `net.SplitHostPort`. */
function splitText(text: string): { host: string; portText: string } {
  const portText = text.slice(text.lastIndexOf(":") + 1);
  // `splitHostPort` checks the text, but here the port may be any text.
  const hasPort = portText.length < text.length && !portText.includes("]");
  const checked = hasPort
    ? text.slice(0, text.length - portText.length) + "0"
    : text;
  try {
    return { host: splitHostPort(checked).host, portText };
  } catch (error) {
    const reason = (error as Error).message.replace(/^address .*: /, "");
    throw new SyntaxError(`address ${text}: ${reason}`, { cause: error });
  }
}

function isPortMissing(text: string): boolean {
  try {
    splitText(text);
    return false;
  } catch (error) {
    return (error as Error).message.endsWith(`: ${MISSING_PORT}`);
  }
}

/** Source: memberlist `util.go`, `hasPort` and `ensurePort`. */
function ensurePort(text: string, defaultPort: number): string {
  const hasPort = text.startsWith("[")
    ? text.lastIndexOf(":") > text.lastIndexOf("]")
    : text.split(":").length === 2;
  if (hasPort) return text;
  const host = trimWhere(text, (char) => char === "[" || char === "]");
  return formatEndpoint(host, defaultPort);
}

/** Source: Go `strconv.ParseUint(text, 10, 16)`. */
function parsePort(text: string): number {
  const problem = !/^\d+$/.test(text)
    ? "invalid syntax"
    : Number(text) > PORT_MAX
    ? "value out of range"
    : undefined;
  if (problem !== undefined) {
    throw new SyntaxError(
      `strconv.ParseUint: parsing ${quoteText(text)}: ${problem}`,
    );
  }
  return Number(text);
}
