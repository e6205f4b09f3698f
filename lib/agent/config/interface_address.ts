/**
 * Chooses the bind address when a network interface is configured. With a
 * wildcard address, the agent binds to the interface's first address that is
 * not link-local. Any other address must belong to the interface.
 *
 * Source: serf `command.go` (setupAgent).
 */

import { type HostPort, parseIp } from "../../kit/address.ts";
import {
  isLinkLocal,
  isWildcard,
  lastResortsOf,
} from "../../net/interfaces.ts";
import type { AddressChoice } from "../../serf/member/address_watch.ts";
import { ConfigError } from "../../system/start_error.ts";

/**
 * Returns the address to bind to on the interface `name`.
 *
 * @param addresses the addresses of the interface, in the system's order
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
 * Returns the addresses of an interface that are not link-local, best first.
 *
 * @param wildcard `0.0.0.0` or `::`; addresses of the same family are preferred
 */
export function interfaceChoices(
  name: string,
  addresses: readonly string[],
  wildcard: string,
): AddressChoice[] {
  const labelled = lastResortsOf(name);
  return addresses
    .filter((address) =>
      parseIp(address) !== undefined && !isLinkLocal(address)
    )
    .map((address) => {
      const isPreferred = address.includes(":") === (wildcard === "::");
      // Under its label, a floating address does not pass for a new lease of the interface.
      const label = labelled.find((each) => each.address === address)?.name;
      return {
        name: label ?? name,
        address,
        rank: isPreferred ? 0 : 1,
        isExternallyReachable: label === undefined,
      };
    })
    .sort((a, b) => a.rank - b.rank);
}

function interfaceError(message: string): ConfigError {
  const remedy =
    "needs an address that other members can reach, and must have the -bind address if one is set";
  return new ConfigError(message, { setting: "interfaceName", remedy });
}
