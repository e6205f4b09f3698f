/** Describes who can reach the ports of an agent, and what clients may do there. */

import { type HostPort, parseIp } from "../kit/address.ts";
import { resolveEndpoint } from "../net/listener.ts";
import { areUsersRecognized } from "./other_users.ts";

export interface OpenPort {
  readonly name: string;
  /** The port's display name. */
  readonly title: string;
  readonly address: string;
  readonly reach: Reach;
  /** Who may do what at this port, as a clause for the end of a line. */
  readonly users: string;
  /** The warning for the case that other machines can connect; absent if that is safe. */
  readonly danger?: string;
}

/** The gossip port. Other member-to-member ports share its address and its keys. */
export interface GossipPort {
  /** The address as it is configured, or the one that the agent takes from its interface. */
  readonly bind: string;
  /** `undefined` if `bind` cannot be resolved. */
  readonly at: HostPort | undefined;
  readonly reach: Reach;
  readonly hasKey: boolean;
}

/** The `users` of a port for members in an encrypted cluster. */
export const KEY_HOLDERS = "members with a key";

const REACH_TEXTS = {
  /** A socket in the file system. */
  "owner": "only for its owner",
  "this machine": "only for this machine",
  "one address": "reachable from outside",
  "all addresses": "reachable at all addresses of this machine",
  "unknown": "not resolved",
};

/** Who can reach an address. */
export type Reach = keyof typeof REACH_TEXTS;

/** Describes an RPC port. `tokens` describes its tokens, and is empty if it has none. */
export async function describeRpcPort(
  name: string,
  title: string,
  address: string,
  tokens: string,
): Promise<OpenPort> {
  const reach = await reachOf(address);
  return {
    name,
    title,
    address,
    reach,
    users: tokens || `no token: ${trustedUsersText(reach)}`,
    ...(tokens === "" && {
      danger: `Anyone who can reach ${address} can control this agent: it ` +
        `listens ${whereText(reach)} and 'rpc_auth' is not set`,
    }),
  };
}

/** Says who may do everything at a port of an agent without tokens. */
export function trustedUsersText(reach: Reach): string {
  if (reach === "owner" || !areUsersRecognized()) {
    return "anyone may do everything";
  }
  return `only ${
    isExposed(reach) ? "other machines, " : ""
  }root and the agent's user may do everything`;
}

/** A table with the title and the description of each port. */
export function portRows(
  ports: readonly OpenPort[],
  advertise: string,
): [string, string][] {
  return ports.map(({ name, title, address, reach, users }) => {
    const announced = name === "gossip" && advertise !== ""
      ? `, announced as ${advertise}`
      : "";
    return [title, `${address}, ${REACH_TEXTS[reach]}${announced}; ${users}`];
  });
}

/** Whether other machines can connect. */
export function isExposed(reach: Reach): boolean {
  return reach === "one address" || reach === "all addresses";
}

/** Says where an exposed port listens, to follow the word "listens". */
export function whereText(reach: Reach): string {
  return reach === "all addresses"
    ? "on all addresses of this machine"
    : "beyond this machine";
}

/** Who can reach a listening address. */
export async function reachOf(address: string): Promise<Reach> {
  try {
    const at = await resolveEndpoint(address);
    return "path" in at ? "owner" : reachOfHost(at.host);
  } catch {
    // The setting's validator reports the error.
    return "unknown";
  }
}

/** Who can reach a port that listens on this IP address. */
export function reachOfHost(host: string): Reach {
  const ip = parseIp(host);
  if (ip === undefined) return "unknown";
  if (ip.every((byte) => byte === 0)) return "all addresses";
  const isLoopback = ip.length === 4 ? ip[0] === 127 : host === "::1";
  return isLoopback ? "this machine" : "one address";
}
