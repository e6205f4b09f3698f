/**
 * An index from one kind of name, such as node names or tags, to the hosts that
 * have it.
 *
 * A zone with thousands of members is rebuilt after each change, and most
 * questions need only one kind of name. So each index is built when a question
 * first needs it.
 */

import {
  dnsNameOf,
  GOSSIP,
  type Host,
  KEY_CHARS_MAX,
  ROLE,
  serviceNameOf,
  suffixesOf,
} from "./names.ts";

/** Hosts in the order of the zone, without duplicates. */
export type Hosts = readonly Host[];
/** Names with their hosts. A name may occur several times. */
type Groups = Iterable<readonly [name: string, hosts: Hosts]>;

export class NameIndex {
  readonly #groups: () => Groups;
  #byName: ReadonlyMap<string, Hosts> | undefined;
  /** All proper suffixes of the names, such as `role` for `web.role`. */
  #above: ReadonlySet<string> | undefined;

  constructor(groups: () => Groups) {
    this.#groups = groups;
  }

  get(name: string): Hosts | undefined {
    return this.all.get(name);
  }

  /** Whether a longer name ends with this one. */
  hasBelow(name: string): boolean {
    this.#above ??= namesAbove(this.all.keys());
    return this.#above.has(name);
  }

  get all(): ReadonlyMap<string, Hosts> {
    return this.#byName ??= merge(this.#groups());
  }
}

/**
 * Groups hosts by `VALUE.TAG`. Names that look like those of nodes or services
 * are left out.
 */
export function* groupByTag(hosts: Hosts): Groups {
  const byTag = new Map<string, Map<string, Host[]>>();
  const groupFor = ([tag, value]: [string, string]) => {
    let byValue = byTag.get(tag);
    if (byValue === undefined) byTag.set(tag, byValue = new Map());
    return groupOf(byValue, value);
  };
  /**
   * Many members share one map of tags, so its groups are looked up only once.
   */
  const byTags = new Map<ReadonlyMap<string, string>, readonly Host[][]>();
  for (const host of hosts) {
    const { tags } = host.view;
    let groups = byTags.get(tags);
    if (groups === undefined) {
      groups = Array.from(tags, groupFor);
      byTags.set(tags, groups);
    }
    for (const group of groups) group.push(host);
  }
  for (const [tag, byValue] of byTag) {
    const tagName = dnsNameOf(tag, KEY_CHARS_MAX);
    for (const [value, hosts] of byValue) {
      const name = `${dnsNameOf(value)}.${tagName}`;
      const isOther = /^(_[^.]*\.)?_(tcp|udp)\.|\.(node|addr)$/.test(name);
      if (tag !== "" && value !== "" && !isOther) yield [name, hosts];
    }
  }
}

/** Groups hosts by the services that they offer. Every host offers gossip. */
export function* groupByService(hosts: Hosts): Groups {
  const byService = new Map<string, Host[]>();
  for (const host of hosts) {
    const { tags, service } = host.view;
    for (const name of service.ports.keys()) {
      groupOf(byService, name).push(host);
    }
    const role = tags.get(ROLE) ?? "";
    const isOffered = role !== "" && service.port !== undefined;
    if (isOffered && !service.ports.has(role)) {
      groupOf(byService, role).push(host);
    }
  }
  for (const [service, offering] of byService) {
    const name = serviceNameOf(service);
    if (name !== GOSSIP) yield [name, offering];
  }
  yield [GOSSIP, hosts];
}

export function groupBy(
  hosts: Hosts,
  namesOf: (host: Host) => readonly string[],
): Groups {
  const byName = new Map<string, Host[]>();
  for (const host of hosts) {
    for (const name of namesOf(host)) groupOf(byName, name).push(host);
  }
  return byName;
}

function groupOf(groups: Map<string, Host[]>, name: string): Host[] {
  let group = groups.get(name);
  if (group === undefined) groups.set(name, group = []);
  return group;
}

function merge(groups: Groups): ReadonlyMap<string, Hosts> {
  const byName = new Map<string, Hosts>();
  for (const [name, hosts] of groups) {
    const others = byName.get(name);
    byName.set(name, others === undefined ? hosts : union(others, hosts));
  }
  return byName;
}

export function union(a: Hosts, b: Hosts): Hosts {
  return a.length === 0 ? b : [...new Set([...a, ...b])];
}

export function common(a: Hosts, b: Hosts): Hosts {
  const [fewer, more] = a.length < b.length ? [a, b] : [b, a];
  const wanted = new Set(fewer);
  return more.filter((host) => wanted.has(host));
}

function namesAbove(names: Iterable<string>): ReadonlySet<string> {
  const above = new Set<string>();
  for (const name of names) {
    for (const suffix of suffixesOf(name)) {
      // The shorter suffixes were added together with this one.
      if (above.has(suffix)) break;
      above.add(suffix);
    }
  }
  return above;
}
