/**
 * The names and addresses that members get in DNS and in hosts files.
 *
 * With the domain `example.com`, the members `web1` and `web1.example.com` are both
 * `web1` in it. Without a domain, members have names without dots: one that is called
 * `mirror.example.org` would otherwise take over the address of somebody else's server.
 */

import { formatIp, parseIp } from "../../kit/address.ts";
import type { ViewMember } from "../../views/member.ts";
import { trafficOf } from "../../views/traffic.ts";
import { type OptionsOf, textOption } from "../../kit/options.ts";
import { safeNames } from "./servers.ts";

export interface NamedHost {
  /** Without the domain. It may have dots if there is a domain. */
  readonly name: string;
  /** An IP address: that of the service, or else the one for gossip. */
  readonly address: string;
  /** Whether its address belongs to the name that all members share. */
  readonly getsTraffic: boolean;
  readonly member: ViewMember;
}

/**
 * Names with a meaning for the system or for browsers: `wpad` would configure the proxy
 * of all browsers in the network.
 */
const RESERVED = [
  "localhost",
  "ip6-localhost",
  "ip6-loopback",
  "ip6-localnet",
  "ip6-allnodes",
  "ip6-allrouters",
  "ip6-mcastprefix",
  "broadcasthost",
  "wpad",
  "isatap",
];

const LABEL = /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/i;
/** Longest name in DNS, in characters. Source: RFC 1035, section 2.3.4. */
const NAME_MAX = 253;

function isHostName(text: string): boolean {
  return text.length <= NAME_MAX &&
    text.split(".").every((label) => LABEL.test(label));
}

/**
 * Reads an option, which may have a dot at the end.
 *
 * @throws {SyntaxError} if it is no name of a host
 */
export function readHostName(key: string, value: string): string {
  const name = value.replace(/\.$/, "");
  if (isHostName(name)) return name;
  throw new SyntaxError(`"${key}" has "${value}", which is no name of a host`);
}

/**
 * The alive members that have an IP address, also if they drain: their names are still needed.
 * Members that are gone count if they still get traffic.
 *
 * @param domain without a dot at the end; "" if there is none
 * @param taken names that no member may have, in small letters
 */
export function hostsOf(
  members: readonly ViewMember[],
  domain: string,
  taken: readonly string[],
): NamedHost[] {
  const suffix = `.${domain.toLowerCase()}`;
  const states = new Map(
    trafficOf(members).map(({ member, state }) => [member, state]),
  );
  const isNamed = (member: ViewMember) =>
    member.status === "alive" || states.get(member) !== "out";
  const names = safeNames(
    members.filter((member) => isNamed(member) && ipOf(member)),
    {
      nameOf: ({ name }) =>
        domain !== "" && name.toLowerCase().endsWith(suffix)
          ? name.slice(0, -suffix.length)
          : name,
      fits: (name) =>
        domain === ""
          ? LABEL.test(name)
          : isHostName(name) && name.length + suffix.length <= NAME_MAX,
      taken: new Set([...RESERVED, ...taken]),
    },
  );
  return [...names].map(([member, name]) => {
    const getsTraffic = states.get(member) === "active";
    return { name, address: ipOf(member) as string, getsTraffic, member };
  });
}

function ipOf({ ip, service }: ViewMember): string | undefined {
  const bytes = parseIp(service.address) ?? parseIp(ip);
  return bytes === undefined ? undefined : formatIp(bytes);
}

// --- Lines of a hosts file, for the C library and for dnsmasq ------------------

export const NAME_OPTIONS = {
  domain: textOption("Adds names in this domain, such as web1.example.com", ""),
  shared_name: textOption(
    "A name with the addresses of all members that take work",
    "",
  ),
};

export type NameOptions = OptionsOf<typeof NAME_OPTIONS>;

/** @returns them without dots at the end @throws {SyntaxError} if one is no name of a host */
export function readNameOptions(options: NameOptions): NameOptions {
  const read = (key: keyof NameOptions) => {
    const value = options[key];
    // The root of all names, too, stands for none.
    return /^\.?$/.test(value) ? "" : readHostName(key, value);
  };
  return { domain: read("domain"), shared_name: read("shared_name") };
}

/**
 * The members as lines:
 *
 *     10.0.0.1 web1.example.com web1 www.example.com www
 *
 * @param foreign names, in small letters, that other lines of the file give to others.
 * They are left out
 */
export function hostsLines(
  members: readonly ViewMember[],
  { domain, shared_name: sharedName }: NameOptions,
  foreign: ReadonlySet<string> = new Set(),
): string[] {
  const namesOf = (name: string) =>
    domain === ""
      ? [name]
      : [`${name}.${domain}`, ...(name.includes(".") ? [] : [name])];
  const shared = sharedName === "" ? [] : namesOf(sharedName);
  const hosts = hostsOf(members, domain, [sharedName.toLowerCase()]);
  return hosts.flatMap(({ name, address, getsTraffic }) => {
    const names = [
      ...namesOf(name),
      ...(getsTraffic ? shared : []),
    ].filter((each) => !foreign.has(each.toLowerCase()));
    return names.length === 0 ? [] : [[address, ...names].join(" ")];
  });
}
