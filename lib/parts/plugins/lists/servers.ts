/**
 * Turns the members of a view into servers of another program, each with an address, a port, a
 * state and a safe name.
 *
 * Most kinds have the `port` option and pass it here, so it means the same everywhere. Who gets
 * traffic is decided in `lib/views/traffic.ts`.
 *
 * Members may choose any name. A name that the format does not allow is replaced by its letters and
 * digits and a checksum, which is the same on each machine and after each restart:
 *
 *     web1              web1
 *     web_1             web-1-43765c
 *     web"; reboot      web-reboot-e56a96
 *
 * No two members get the same name, whatever they call themselves. Names are compared without
 * regard to case, as in DNS.
 */

import {
  formatEndpoint,
  formatIp,
  parseIp,
  splitHostPort,
} from "../../../kit/address.ts";
import { healthOf, type ViewMember } from "../../../views/member.ts";
import {
  isRetained,
  servicePortAt,
  type TrafficDecision,
  trafficOf,
} from "../../../views/traffic.ts";
import { type OptionSpec, portOption } from "../../../kit/options.ts";

export const PORT: OptionSpec<string> = portOption(
  'Port of the servers: a number, or NAME for the tag "port.NAME"; the tag "port" unless given',
  "",
);

/**
 * A `draining` server gets no new traffic, but may finish its requests. A server is `down` if its
 * member has failed or left, or has a critical check.
 */
export type ServerState = "ready" | "draining" | "down";

export interface Server {
  /** The member's own name from `serversOf`; a sanitized name from `proxyServers`. */
  readonly name: string;
  /** An IP address or a host name. It contains only characters that need no escaping. */
  readonly address: string;
  readonly port: number;
  readonly state: ServerState;
  /** Whether it is a backup that is ready, but not needed now. */
  readonly isStandby: boolean;
  readonly member: ViewMember;
}

/**
 * Returns the members that offer the port, whatever their status, in the given order. The names are
 * not sanitized, so the caller must escape them.
 *
 * @param port the value of the `PORT` option
 */
export function serversOf(
  members: readonly ViewMember[],
  port: string,
): Server[] {
  return trafficOf(members, servicePortAt(port)).flatMap((traffic) => {
    const { member } = traffic;
    return traffic.port === undefined ? [] : [{
      name: member.name,
      address: member.service.address,
      port: traffic.port,
      state: stateOf(traffic, port),
      isStandby: traffic.state === "standby",
      member,
    }];
  });
}

function stateOf(
  { member, state }: TrafficDecision,
  port: string,
): ServerState {
  if (state !== "out") return "ready";
  const isThere = member.status === "alive" || member.status === "leaving";
  const health = healthOf(member, servicePortAt(port)(member).service);
  return isThere && health.state !== "critical" ? "draining" : "down";
}

/**
 * Returns the members that a proxy should list, even as disabled: all that have not left, and
 * departed members that still get traffic.
 *
 * @param port the value of the `PORT` option
 */
function listedMembers(
  members: readonly ViewMember[],
  port: string,
): ViewMember[] {
  return trafficOf(members, servicePortAt(port))
    .filter((each) => each.member.status !== "left" || isRetained(each))
    .map(({ member }) => member);
}

// --- The servers of a proxy ---------------------------------------------------

export interface ProxyServersOptions extends Pick<NameRules, "nameOf"> {
  /** The value of `PORT`. */
  readonly port: string;
  /** The members to list. The default is `listedMembers`. */
  readonly listed?: readonly ViewMember[];
  /** Whether a server that we do not manage has this name. A member then gets another name. */
  isTaken?(name: string): boolean;
  /** The names that the proxy allows. The default is `PROXY_NAME`. */
  readonly allowed?: RegExp;
}

export const PROXY_NAME = /^[\w.-]{1,128}$/;

/**
 * Returns the servers of `listedMembers`, with names of letters, digits, ".", "_" and "-". The
 * remarks are comment lines that say which members are left out, and why.
 *
 * Only IP addresses are accepted. Proxies resolve host names at their start and refuse to start if
 * one is unknown, so a member with a bad host name could break the proxy.
 */
export function proxyServers(
  members: readonly ViewMember[],
  { port, nameOf, listed, isTaken = () => false, allowed = PROXY_NAME }:
    ProxyServersOptions,
): { readonly servers: Server[]; readonly remarks: string[] } {
  const byMember = new Map(
    serversOf(members, port).map((each) => [each.member, each]),
  );
  const names = safeNames(listed ?? listedMembers(members, port), {
    ...(nameOf && { nameOf }),
    fits: (name) => allowed.test(name) && !isTaken(name),
  });
  const servers: Server[] = [];
  const remarks: string[] = [];
  for (const [member, name] of names) {
    const server = byMember.get(member);
    const ip = parseIp(server?.address ?? "");
    if (server === undefined) {
      remarks.push(`# ${name} is left out: its tags have no port`);
    } else if (ip === undefined) {
      remarks.push(`# ${name} is left out: its tag addr is no IP address`);
    } else servers.push({ ...server, name, address: formatIp(ip) });
  }
  return { servers, remarks };
}

/** Normalizes a hand-written `IP:PORT` for comparison. Any other string is returned unchanged. */
export function normalEndpoint(text: string): string {
  try {
    const { host, port } = splitHostPort(text);
    const ip = parseIp(host);
    return ip === undefined ? text : formatEndpoint(formatIp(ip), port);
  } catch {
    return text;
  }
}

/**
 * Returns a function that gives each server's weight, scaled down so that none exceeds `weightMax`.
 * The ratios are kept, except that a positive weight never becomes 0.
 */
export function scaledWeights(
  weightMax: number,
  servers: readonly Server[],
): (server: Server) => number {
  const largest = servers.reduce(
    (most, { member }) => Math.max(most, member.service.weight),
    weightMax,
  );
  return ({ member: { service: { weight } } }) =>
    weight === 0 ? 0 : Math.max(1, Math.round(weight * weightMax / largest));
}

// --- Names --------------------------------------------------------------------

export interface NameRules {
  /** Whether the other program's format allows this name. */
  fits(name: string): boolean;
  /** The preferred name of a member. The default is the member's own name. */
  nameOf?(member: ViewMember): string;
  /** Names that no member may have, in lower case. */
  readonly taken?: ReadonlySet<string>;
}

/**
 * Chooses a name for each member.
 *
 * If several members want the same name, the member whose real name is exactly that, in lower case,
 * gets it. If there is no such member, all get a checksum, so that a newcomer cannot take over a
 * name.
 *
 * @returns the chosen name of each member, in the given order
 */
export function safeNames(
  members: readonly ViewMember[],
  { fits, nameOf = ({ name }) => name, taken = new Set() }: NameRules,
): ReadonlyMap<ViewMember, string> {
  const owners = new Map<string, ViewMember | undefined>();
  for (const member of members) {
    const wanted = nameOf(member);
    const key = wanted.toLowerCase();
    if (!fits(wanted) || taken.has(key)) continue;
    if (!owners.has(key) || member.name === key) owners.set(key, member);
    else if (owners.get(key)?.name !== key) owners.set(key, undefined);
  }
  const used = new Set([...taken, ...owners.keys()]);
  return new Map(members.map((member) => {
    const wanted = nameOf(member);
    const isOwner = owners.get(wanted.toLowerCase()) === member;
    return [member, isOwner ? wanted : replacementOf(member.name, used)];
  }));
}

/** Builds a safe, unused name with a checksum, and adds it to `used`. */
export function replacementOf(name: string, used = new Set<string>()): string {
  const letters = name.toLowerCase().replace(/[^a-z0-9]+/g, "-")
    .slice(0, 40).replace(/^-|-$/g, "");
  for (let sum = checksum(name);; sum = checksum(sum)) {
    const found = `${letters || "member"}-${sum.slice(0, 6)}`;
    if (used.has(found)) continue;
    used.add(found);
    return found;
  }
}

/**
 * Returns a checksum of eight hexadecimal digits. It is FNV-1a over UTF-16, mixed so that each
 * digit depends on all characters. It does not resist deliberate collisions.
 */
export function checksum(text: string): string {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = (hash ^ (hash >>> 13)) >>> 0;
  return hash.toString(16).padStart(8, "0");
}

/** Returns the tag that a value of the `PORT` option names; `undefined` if the value is a port. */
export function portTagOf(port: string): string | undefined {
  if (/^\d+$/.test(port)) return undefined;
  return port === "" ? "port" : `port.${port}`;
}
