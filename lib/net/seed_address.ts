/**
 * Checks the syntax of a member's address, and suggests a correction. Valid forms are:
 *
 *     [NAME/]HOST    [NAME/]HOST:PORT    [NAME/][IPV6]:PORT    [NAME/]IPV6
 *
 * Nothing is looked up: a name that is unknown now may be known later. Not for resolving
 * addresses (`resolve.ts`), which reports the same errors with the messages of HashiCorp's Serf.
 */

import { parseIp } from "../kit/address.ts";
import { nearest } from "../kit/nearest.ts";
import { SCHEMES } from "./seed_scheme.ts";

/** Longest address: a name of a member, a host and a port. */
const CHARS_MAX = 800;
const PORT_MAX = 65_535;
/** Matches a column heading that was copied along with a list of addresses. */
const HEADING = /^(ip_?)?address(es)?$/i;
const FORMS = "write HOST, HOST:PORT or [IPV6]:PORT";

export interface AddressProblem {
  /** The part of the message after the address, such as `is a URL`. */
  readonly what: string;
  /** What the user should write instead. */
  readonly remedy: string;
}

/**
 * Returns why a string can never be an address.
 *
 * @returns `undefined` for a string that may be an address
 */
export function addressProblem(text: string): AddressProblem | undefined {
  if (text.length > CHARS_MAX) {
    return { what: "is too long for an address", remedy: FORMS };
  }
  if (text.includes("://")) return { what: "is a URL", remedy: FORMS };
  const scheme = /^(\w+):\//.exec(text)?.[1];
  const suggestion = scheme && nearest(scheme, SCHEMES);
  if (suggestion) {
    return {
      what: "is not an address",
      remedy: `did you mean ${suggestion}:?`,
    };
  }
  const slash = text.indexOf("/");
  if (slash === 0) {
    return {
      what: "has no name before the slash",
      remedy: "write NAME/HOST:PORT, or leave out the slash",
    };
  }
  // The name of a member may have any character.
  const endpoint = text.slice(slash + 1);
  if (/^\d+$/.test(endpoint) && parseIp(text.slice(0, slash)) !== undefined) {
    return { what: "is a network", remedy: "write the address of a member" };
  }
  const parts = endpoint.split(/[\s,;]+/).filter((part) => part !== "");
  if (parts.length > 1 && parts.every((part) => !addressProblem(part))) {
    return { what: "has several addresses", remedy: "write each by itself" };
  }
  return parseIp(endpoint) === undefined
    ? endpointProblem(endpoint)
    : undefined;
}

/** Checks `HOST`, `HOST:PORT` or `[IPV6]:PORT`. The caller has ruled out a bare IP address. */
function endpointProblem(text: string): AddressProblem | undefined {
  const colon = text.lastIndexOf(":");
  const before = text.slice(0, colon);
  if (parseIp(before)?.length === 16) {
    return {
      what: "is an IPv6 address with a port, but without brackets",
      remedy: `write [${before}]${text.slice(colon)}`,
    };
  }
  const { v6, host = "", port } =
    /^(?:\[(?<v6>[^\]]*)\]|(?<host>[^:]*))(?::(?<port>[^:]*))?$/.exec(text)
      ?.groups ?? {};
  // This is rather a password or a command, which the message must not quote.
  if (/[@\s?]/.test(port?.trim() ?? "")) {
    return { what: "is not an address", remedy: FORMS };
  }
  if (port !== undefined && !isPort(port)) {
    return {
      what: `ends with '${port}', which is not a port`,
      remedy: `a port is a number from 1 to ${PORT_MAX}`,
    };
  }
  if (parseIp(v6 ?? host) !== undefined) return undefined;
  if (/^[\d.]+$/.test(host)) {
    return {
      what: "is not an IP address",
      remedy:
        "an IPv4 address has four numbers from 0 to 255, with dots between them",
    };
  }
  // The system's resolver also knows names in other scripts, and zones of IPv6 addresses.
  const isHost = /^[\p{L}\p{N}_.-]+$/u.test(host) ||
    /^\[?[\da-f:]+%/i.test(text);
  return isHost ? undefined : { what: "is not an address", remedy: FORMS };
}

function isPort(text: string): boolean {
  return /^\d{1,5}$/.test(text) && Number(text) > 0 && Number(text) <= PORT_MAX;
}

/** Returns a warning for a valid address that was probably meant differently, or `undefined`. */
export function addressWarning(text: string): string | undefined {
  if (HEADING.test(text)) {
    return `'${text}' is treated as a host name. Is it a column heading?`;
  }
  const [, host] = /^([\da-f:]*:[\da-f:]*):7946$/i.exec(text) ?? [];
  if (!parseIp(text) || !parseIp(host ?? "")) return undefined;
  return `'${text}' is an IPv6 address without a port. ` +
    `If 7946 is the port, write [${host}]:7946`;
}
