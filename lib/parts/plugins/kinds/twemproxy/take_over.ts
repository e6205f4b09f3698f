/**
 * Explains how to hand a pool with hand-written servers to the plug-in without moving its keys.
 *
 * twemproxy places a server by its name and its weight. A server without a name is called
 * `HOST:PORT`, or `HOST` on port 11211. So each member needs that name as its `slot` tag.
 *
 * Source: twemproxy's nc_conf.c, `conf_add_server`.
 */

import { formatIp, parseIp } from "../../../../kit/address.ts";
import { lookupHost } from "../../../../net/resolve.ts";
import type { Server } from "../../lists/servers.ts";

/** The names that need no quotes in YAML, and that include those which twemproxy makes up. */
export const SERVER_NAME = /^[\w.:-]{0,127}[\w.-]$/;
/** More steps appear when these have been taken. */
const STEPS_MAX = 20;
/** The largest value of a `weight` tag. */
const WEIGHT_MAX = 65_535;

export interface ListedServer {
  /** An IP address, a host name, or the path of a socket. */
  readonly host: string;
  /** Absent for a socket. */
  readonly port: string | undefined;
  readonly weight: number;
  readonly name: string;
}

/**
 * Reads the hand-written servers of a pool.
 *
 * @param section the lines of the pool, without our block
 * @returns `undefined` if it has no list of servers
 */
export function listedServers(section: string): ListedServer[] | undefined {
  const list = /^\s+servers:([^]*?)(?=^\s+\w+:\s|$(?![^]))/m
    .exec(section.replace(/(^|\s)#.*/g, "$1"))?.[1];
  return list?.split(/^\s*- |[[\],]/m).flatMap((item) => {
    const [, host, port, weight, name] =
      /^(\/\S*|\S+?)(?::(\d+))?:(\d+)(?: +(\S+))?$/
        .exec(item.replace(/["']/g, "").trim()) ?? [];
    if (host === undefined) return [];
    const byDefault = port === "11211" ? host : `${host}:${port}`;
    return { host, port, weight: Number(weight), name: name ?? byDefault };
  });
}

/** The addresses of host names. */
export type Resolved = ReadonlyMap<string, readonly string[]>;

export async function resolveHosts(
  listed: readonly ListedServer[],
): Promise<Resolved> {
  const names = listed.filter(({ host, port }) => port && !parseIp(host));
  return new Map(
    await Promise.all(
      names.map(async ({ host }) =>
        [host, await lookupHost(host).catch(() => [])] as const
      ),
    ),
  );
}

/**
 * @param servers those that the plug-in would write instead
 * @param deletion how to advise the deletion of the list, if it is due
 */
export function takeOverText(
  listed: readonly ListedServer[],
  servers: readonly Server[],
  resolved: Resolved = new Map(),
  deletion = "Delete that list",
): string {
  const intro = 'The pool has "servers" already.';
  const isPossible = listed.every(({ name, port, weight }) =>
    port !== undefined && SERVER_NAME.test(name) && weight <= WEIGHT_MAX
  );
  if (!isPossible) {
    return `${intro} Deleting that list may move keys, because members cannot have these addresses, names or weights`;
  }
  const missing = listed.filter((each) => {
    const there = serversAt(each.host, servers, resolved);
    return !there.some((server) => isSame(each, server));
  });
  if (missing.length > 0) {
    const steps = missing.slice(0, STEPS_MAX).map((each) =>
      stepFor(each, servers)
    );
    return `${intro} Deleting that list now moves keys. A member has the same tags in all its pools, ` +
      "so changing them moves keys in any other pool. To keep this pool's keys, first put these tags into the " +
      `settings of the members, and run 'serf reload' there: ${
        steps.join("; ")
      }${missing.length > STEPS_MAX ? "; and more" : ""}`;
  }
  const added = servers.filter((server) =>
    !listed.some(({ name }) => name === server.name)
  );
  return added.length === 0
    ? `${intro} The members have the same names and weights, so no key moves. ${deletion}`
    : `${intro} ${deletion}. Some keys then move to new servers, such as ${
      added[0]?.name
    }`;
}

/**
 * Returns the servers that a host may stand for. A name that leads to none of them may be another
 * address of any, so the user's tag decides.
 */
function serversAt(
  host: string,
  servers: readonly Server[],
  resolved: Resolved,
): readonly Server[] {
  const ip = parseIp(host);
  const ips = ip === undefined ? resolved.get(host) ?? [] : [formatIp(ip)];
  const found = servers.filter(({ address }) => ips.includes(address));
  return ip === undefined && found.length === 0 ? servers : found;
}

function isSame({ port, weight, name }: ListedServer, server: Server): boolean {
  return server.name === name && server.port === Number(port) &&
    weightOf(server) === weight;
}

function stepFor(
  { host, port, weight, name }: ListedServer,
  servers: readonly Server[],
): string {
  const present = servers.find((each) => each.name === name);
  const needsWeight =
    weight !== (present === undefined ? 1 : weightOf(present));
  return `at ${host}:${port}, slot=${name}${
    needsWeight ? ` and weight=${weight}` : ""
  }`;
}

/** twemproxy refuses the weight 0. */
export function weightOf({ member }: Server): number {
  return Math.max(1, member.service.weight);
}
