/**
 * The members of a view as servers of another program: where each one takes work, and what
 * it is called there.
 *
 * Most kinds have the option `port` and pass it here, so it means the same everywhere. Who gets
 * traffic is decided in `lib/views/traffic.ts`.
 *
 * Members choose their names, and may choose anything. A name that does not fit a format is
 * replaced by its letters and digits and a checksum, so it is the same on each machine and
 * after each restart:
 *
 *     web1              web1
 *     web_1             web-1-43765c
 *     web"; reboot      web-reboot-e56a96
 *
 * No two members get the same name, whatever they call themselves. Capitals count as small
 * letters, because they do in DNS.
 */

import {
  formatEndpoint,
  formatIp,
  parseIp,
  splitHostPort,
} from "../../kit/address.ts";
import { healthOf, type ViewMember } from "../../views/member.ts";
import {
  isKeptByFloor,
  offerAt,
  type Traffic,
  trafficOf,
} from "../../views/traffic.ts";
import { type OptionSpec, portOption } from "../../kit/options.ts";

export const PORT: OptionSpec<string> = portOption(
  'Port of the servers: a number, or NAME for the tag "port.NAME"; the tag "port" unless given',
  "",
);

/**
 * `draining`: it gets no new work, but may finish what it has. `down`: the member has failed or
 * left, or a check is critical.
 */
export type ServerState = "ready" | "draining" | "down";

export interface Server {
  /** As the other program may have it. */
  readonly name: string;
  /** An IP address or the name of a host, of harmless characters. */
  readonly address: string;
  readonly port: number;
  readonly state: ServerState;
  /** Whether it is a backup that is ready, but not needed now. */
  readonly isStandby: boolean;
  readonly member: ViewMember;
}

/**
 * @param port the value of `PORT`
 * @returns the members that have that port, in whatever status, in their order. They have
 * their own names, which strangers have written
 */
export function serversOf(
  members: readonly ViewMember[],
  port: string,
): Server[] {
  return trafficOf(members, offerAt(port)).flatMap((traffic) => {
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

function stateOf({ member, state }: Traffic, port: string): ServerState {
  if (state !== "out") return "ready";
  const isThere = member.status === "alive" || member.status === "leaving";
  const health = healthOf(member, offerAt(port)(member).service);
  return isThere && health.state !== "critical" ? "draining" : "down";
}

/**
 * The members that a proxy lists, in whatever state: those that have not left, and its last
 * servers.
 *
 * @param port the value of `PORT`
 */
export function listedMembers(
  members: readonly ViewMember[],
  port: string,
): ViewMember[] {
  return trafficOf(members, offerAt(port))
    .filter((each) => each.member.status !== "left" || isKeptByFloor(each))
    .map(({ member }) => member);
}

// --- The servers of a proxy ---------------------------------------------------

export interface ProxyServersOptions extends Pick<NameRules, "nameOf"> {
  /** The value of `PORT`. */
  readonly port: string;
  /** Names of servers that belong to others. Members get other ones. */
  isTaken?(name: string): boolean;
}

const PROXY_NAME = /^[\w.-]{1,128}$/;

/**
 * The servers of `listedMembers`, with names of letters, digits, ".",
 * "_" and "-", and comments that say which members are left out.
 *
 * Proxies look up the names of hosts when they start, and do not start if one is unknown.
 * So a member could break a proxy, and therefore only IP addresses count.
 */
export function proxyServers(
  members: readonly ViewMember[],
  { port, nameOf, isTaken = () => false }: ProxyServersOptions,
): { readonly servers: Server[]; readonly remarks: string[] } {
  const byMember = new Map(
    serversOf(members, port).map((each) => [each.member, each]),
  );
  const names = safeNames(listedMembers(members, port), {
    ...(nameOf && { nameOf }),
    fits: (name) => PROXY_NAME.test(name) && !isTaken(name),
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

/** An `IP:PORT` that people have written, as `formatEndpoint` writes it. */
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
 * The weights of servers for a program that takes no larger ones. A weight is a share, so
 * all become smaller together; a small one stays at least 1, and 0 stays 0.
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
  fits(name: string): boolean;
  /** The name that a member should get, if that fits; its own unless given. */
  nameOf?(member: ViewMember): string;
  /** Names that no member may have, in small letters. */
  readonly taken?: ReadonlySet<string>;
}

/**
 * Chooses a name for each member.
 *
 * If several want the same name, it goes to the one that is really called so. If none
 * is, all get a checksum, so that a newcomer cannot take over a name.
 *
 * @returns the chosen names by the members, in the given order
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

/** Adds the new name to `used`. */
function replacementOf(name: string, used: Set<string>): string {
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
 * Eight hexadecimal digits that tell texts apart, unless someone wants to deceive:
 * FNV-1a over UTF-16, mixed so that each digit depends on all characters.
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
