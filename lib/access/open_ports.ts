/** Who can reach the ports of an agent, and what these may do. */

import { parseIp } from "../kit/address.ts";
import { resolveEndpoint } from "../net/listener.ts";

export interface OpenPort {
  readonly name: string;
  /** Its name for people. */
  readonly title: string;
  readonly address: string;
  readonly reach: Reach;
  /** Who may do what there, as the end of a line. */
  readonly users: string;
  /** What is wrong if other machines can connect; absent if nothing is. */
  readonly danger?: string;
}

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

/** A port that takes all commands. */
export async function controlPort(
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
    users: tokens || "no token: anyone may do everything",
    ...(tokens === "" && {
      danger: `Anyone who can reach ${address} can control this agent: it ` +
        `listens ${whereText(reach)} and 'rpc_auth' is not set`,
    }),
  };
}

/** A line for each port, in two columns. */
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
export function isBeyond(reach: Reach): boolean {
  return reach === "one address" || reach === "all addresses";
}

/** Where a port listens that is too open, as the end of a clause. */
export function whereText(reach: Reach): string {
  return reach === "all addresses"
    ? "on all addresses of this machine"
    : "beyond this machine";
}

/** Who can reach an address to listen on. */
export async function reachOf(address: string): Promise<Reach> {
  try {
    const at = await resolveEndpoint(address);
    return "path" in at ? "owner" : reachOfHost(at.host);
  } catch {
    // The check of the setting reports what is wrong with it.
    return "unknown";
  }
}

/** The same for an IP address. */
export function reachOfHost(host: string): Reach {
  const ip = parseIp(host);
  if (ip === undefined) return "unknown";
  if (ip.every((byte) => byte === 0)) return "all addresses";
  const isLoopback = ip.length === 4 ? ip[0] === 127 : host === "::1";
  return isLoopback ? "this machine" : "one address";
}
