/**
 * IP addresses and endpoints, as bytes and as text.
 *
 * The wire carries an address as 4 or 16 raw bytes; drivers, logs and people use
 * text. We print addresses as Go does: an IPv4-mapped IPv6 address in its IPv4
 * form, IPv6 in the shortest form of RFC 5952, and bytes of any other length as
 * "?" and hexadecimal digits. `URL` could format IPv6 too, but takes four times as
 * long, and we format an address for each ping.
 */

import { MISSING_PORT } from "./wording.ts";

/** Where a packet or stream goes: an IP address in text form and a port. */
export interface HostPort {
  /** IPv6 without brackets. */
  readonly host: string;
  /** 0 to 65535. */
  readonly port: number;
}

const IPV6_CHARACTERS = /^[\da-f:.]+$/i;

/** Converts raw IP bytes to text. */
export function formatIp(bytes: Uint8Array): string {
  if (bytes.length === 4) {
    return `${bytes[0]}.${bytes[1]}.${bytes[2]}.${bytes[3]}`;
  }
  if (bytes.length === 0) return "<nil>";
  if (bytes.length !== 16) return `?${bytes.toHex()}`;
  if (isMapped(bytes)) return bytes.subarray(12).join(".");
  const groups: number[] = [];
  for (let i = 0; i < 16; i += 2) {
    groups.push(((bytes[i] as number) << 8) | (bytes[i + 1] as number));
  }
  const { start, length } = longestZeroRun(groups);
  if (length < 2) return groups.map(hexGroup).join(":");
  const head = groups.slice(0, start).map(hexGroup).join(":");
  const tail = groups.slice(start + length).map(hexGroup).join(":");
  return `${head}::${tail}`;
}

/** Raw bytes, 4 or 16; `undefined` for any other text, an address with a zone included. */
export function parseIp(text: string): Uint8Array | undefined {
  return text.includes(":") ? parseIpv6(text) : parseIpv4(text);
}

/** `ip:port`, with brackets around IPv6. */
export function formatEndpoint(ip: string, port: number): string {
  return ip.includes(":") ? `[${ip}]:${port}` : `${ip}:${port}`;
}

/**
 * Splits `host:port` or `[v6]:port` as Go does. The host may be empty.
 *
 * @throws {SyntaxError} with Go's wording
 */
export function splitHostPort(text: string): HostPort {
  const refused = (why: string) => new SyntaxError(`address ${text}: ${why}`);
  const colon = text.lastIndexOf(":");
  if (colon < 0) throw refused(MISSING_PORT);
  let host = text.slice(0, colon);
  if (text.startsWith("[")) {
    const close = text.indexOf("]");
    if (close < 0) throw refused("missing ']' in address");
    if (close + 1 === text.length) throw refused(MISSING_PORT);
    if (close + 1 !== colon) throw refused("too many colons in address");
    host = text.slice(1, close);
  } else if (host.includes(":")) throw refused("too many colons in address");
  const portText = text.slice(colon + 1);
  const port = /^\d{1,5}$/.test(portText) ? Number(portText) : Number.NaN;
  if (!(port <= 65535)) {
    throw new SyntaxError(`address ${portText}: invalid port`);
  }
  return { host, port };
}

/** Whether two addresses are equal; an IPv4-mapped address equals its IPv4 form. */
export function isSameIp(a: Uint8Array, b: Uint8Array): boolean {
  return formatIp(a) === formatIp(b);
}

/** Returns an IPv4 address in its IPv4-mapped form of 16 bytes, and any other address as it is. */
export function mappedIp(bytes: Uint8Array): Uint8Array {
  if (bytes.length !== 4) return bytes;
  const mapped = new Uint8Array(16).fill(0xff, 10, 12);
  mapped.set(bytes, 12);
  return mapped;
}

function isMapped(bytes: Uint8Array): boolean {
  for (let i = 0; i < 10; i++) if (bytes[i] !== 0) return false;
  return bytes[10] === 0xff && bytes[11] === 0xff;
}

function hexGroup(group: number): string {
  return group.toString(16);
}

function longestZeroRun(groups: number[]): { start: number; length: number } {
  let best = { start: 0, length: 0 };
  for (let start = 0; start < groups.length; start++) {
    let end = start;
    while (end < groups.length && groups[end] === 0) end++;
    if (end - start > best.length) best = { start, length: end - start };
    if (end > start) start = end;
  }
  return best;
}

function parseIpv4(text: string): Uint8Array | undefined {
  const bytes = new Uint8Array(4);
  let index = 0;
  /** The value of the digits since the last dot; -1 if there are none. */
  let value = -1;
  for (let i = 0; i < text.length; i++) {
    const digit = text.charCodeAt(i) - 0x30;
    if (digit >= 0 && digit <= 9) {
      // Go refuses leading zeros, which other programs interpret as octal numbers.
      if (value === 0) return undefined;
      value = value < 0 ? digit : 10 * value + digit;
      if (value > 255) return undefined;
    } else {
      if (text[i] !== "." || value < 0 || index === 3) return undefined;
      bytes[index++] = value;
      value = -1;
    }
  }
  if (value < 0 || index !== 3) return undefined;
  bytes[3] = value;
  return bytes;
}

function parseIpv6(text: string): Uint8Array | undefined {
  const url = `http://[${text}]`;
  if (!IPV6_CHARACTERS.test(text) || !URL.canParse(url)) return undefined;
  const [head = "", tail = ""] = new URL(url).hostname.slice(1, -1).split("::");
  const end = hexDigits(tail);
  const digits = hexDigits(head).padEnd(32 - end.length, "0") + end;
  return Uint8Array.from(
    { length: 16 },
    (_, i) => parseInt(digits.slice(2 * i, 2 * i + 2), 16),
  );
}

/** Four digits for each group on one side of `::`. */
function hexDigits(side: string): string {
  if (side === "") return "";
  return side.split(":").map((group) => group.padStart(4, "0")).join("");
}

/** Whether an IP address, in its shortest text form, is reachable only from its own machine. */
export function isLoopbackIp(ip: string): boolean {
  return ip.startsWith("127.") || ip === "::1";
}
