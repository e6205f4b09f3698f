/**
 * Converts between the socket addresses of the runtime and those of `kit/address.ts`.
 *
 * A socket bound to `::` also receives IPv4, and reports such addresses as `::ffff:10.0.0.1`
 * (RFC 4291, section 2.5.5.2).
 */

import { hasDualStack } from "../platform/mod.ts";
import type { NetAddress } from "../platform/contract.ts";
import { formatEndpoint } from "../kit/address.ts";

/** `ip:port` of a system address. */
export function endpointOf(address: NetAddress): string {
  return formatEndpoint(plainHost(address.hostname), address.port);
}

/** Turns an IPv4-mapped IPv6 address into plain IPv4, and leaves other addresses alone. */
export function plainHost(hostname: string): string {
  return hostname.startsWith("::ffff:") && hostname.includes(".")
    ? hostname.slice(7)
    : hostname;
}

/**
 * The address to bind in order to listen on `host`.
 *
 * For HashiCorp's agent, `:7373`, `0.0.0.0:7373` and `[::]:7373` are the same socket.
 */
export function listenHostOf(host: string): string {
  return host === "0.0.0.0" && hasDualStack() ? "::" : host;
}
