/**
 * Binds to a network interface instead of an address: with a wildcard, to the first of its
 * addresses that is not link-local. Any other address must belong to the interface.
 *
 * Source: serf `command.go` (setupAgent).
 */

import { type HostPort, parseIp } from "../../kit/address.ts";
import { isLinkLocal, isWildcard } from "../../net/interfaces.ts";
import type { AddressChoice } from "../../serf/member/address_watch.ts";
import { ConfigError } from "../../net/start_error.ts";

/**
 * @param addresses those of the interface, in the system's order
 * @throws {ConfigError} if none of them can be used
 */
export function addressOnInterface(
  name: string,
  addresses: readonly string[],
  bind: HostPort,
): HostPort {
  if (addresses.length === 0) {
    throw interfaceError(`Interface '${name}' has no addresses`);
  }
  if (!isWildcard(bind.host)) {
    if (addresses.includes(bind.host)) return bind;
    throw interfaceError(`Interface '${name}' has no '${bind.host}' address`);
  }
  const [best] = interfaceChoices(name, addresses, bind.host);
  if (best !== undefined) return { host: best.address, port: bind.port };
  throw interfaceError(`Failed to find usable address for interface '${name}'`);
}

/**
 * The addresses of an interface that are not link-local, the best one first.
 *
 * @param wildcard its family comes first
 */
export function interfaceChoices(
  name: string,
  addresses: readonly string[],
  wildcard: string,
): AddressChoice[] {
  return addresses
    .filter((address) =>
      parseIp(address) !== undefined && !isLinkLocal(address)
    )
    .map((address) => {
      const isPreferred = address.includes(":") === (wildcard === "::");
      return { name, address, rank: isPreferred ? 0 : 1, isForOthers: true };
    })
    .sort((a, b) => a.rank - b.rank);
}

function interfaceError(message: string): ConfigError {
  const remedy = "needs an address for others, that of -bind if there is one";
  return new ConfigError(message, { setting: "interfaceName", remedy });
}
