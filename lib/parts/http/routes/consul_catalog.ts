/**
 * The members as Consul's catalog, for programs that follow Consul.
 *
 *     member            node
 *     tag `role`        service; members without one are nodes only
 *     tags              `key=value` tags of the service, and its metadata
 *     tag `check`       checks of the service that are warning or critical
 *     alive, failed     the node's check `serfHealth` is passing, critical
 *     unreachable       the same as failed
 *     leaving, draining in maintenance: critical, but not failed
 *     left              not in the catalog
 *
 * Consul's clients know neither backups nor a floor, and most ignore weights. They send requests
 * to each instance whose checks pass. So the decision of `lib/views/traffic.ts` becomes
 * health: a live member that gets no traffic has a critical check, and the last servers of a
 * service pass all checks in the lists of that service. The lists of nodes show them as they are.
 *
 * Each service has an index of its own, so a blocking query returns only when the service has
 * changed that it asks for. The index of the list of services changes with each registration,
 * but not with the health of a member. Indexes begin at the wall clock in milliseconds, so they
 * do not repeat after a restart.
 *
 * Source: Consul's HTTP API, "Catalog", "Health" and "Blocking Queries".
 */

import {
  asWorking,
  isCheckTag,
  ROLE_TAG,
  roleOfMember,
  type ViewMember,
} from "../../../views/member.ts";
import {
  isKeptByFloor,
  type Traffic,
  trafficByRole,
} from "../../../views/traffic.ts";

export interface CatalogMember extends ViewMember {
  /** Why it gets no traffic, if neither its status nor its checks say so. */
  readonly unused?: string;
}

/** A part of the catalog, and when it has changed last. */
export interface Indexed {
  readonly index: number;
  readonly members: readonly CatalogMember[];
}

interface Entry {
  /** The same value as long as nothing changes that answers show. */
  readonly member: CatalogMember;
  /** Its first form with the present registration, which is all but its health. */
  readonly registered: ViewMember;
  /** The index of this change. */
  readonly index: number;
}

export class ConsulCatalog {
  /** The first index, which no earlier run of the agent has used. */
  readonly startIndex: number;
  /** The last list of the view. */
  #published: readonly ViewMember[] = [];
  /** The index of the last change. */
  #index: number;
  /** The members as nodes and as instances of their services, by name. */
  #entries: ReadonlyMap<string, Entry> = new Map();
  #instances: ReadonlyMap<string, Entry> = new Map();
  /** All nodes, sorted by name. */
  nodes: Indexed;
  #services: ReadonlyMap<string, Indexed> = new Map();
  /** The members of services, as they are registered. */
  #registered: Indexed;
  /** When a service has lost its last member. */
  #removalIndex: number;

  /** @param startMs wall clock */
  constructor(startMs: number) {
    this.startIndex = this.#index = this.#removalIndex = startMs;
    this.nodes = this.#registered = { index: startMs, members: [] };
  }

  /** Takes over the members of a view. */
  update(published: readonly ViewMember[]): void {
    if (published === this.#published) return;
    this.#published = published;
    const index = this.#index + 1;
    const traffic = trafficByRole(published);
    const entries = traffic.map(asNode).filter(isInCatalog)
      .map((each) => entryOf(each, this.#entries.get(each.name), index));
    const instances = traffic.filter(({ member }) =>
      roleOfMember(member) !== ""
    )
      .map((each) =>
        each.state === "active" && isKeptByFloor(each)
          ? asWorking(each.member)
          : asNode(each)
      ).filter(isInCatalog)
      .map((each) => entryOf(each, this.#instances.get(each.name), index));
    const nodes = updated(this.nodes, entries.map(memberOf), index);
    const isSame = nodes === this.nodes &&
      instances.length === this.#instances.size &&
      instances.every((each) => each.index < index);
    if (isSame) return;
    this.#index = index;
    this.nodes = nodes;
    this.#entries = byNames(entries);
    this.#instances = byNames(instances);
    const byRole = Map.groupBy(instances, ({ member }) => roleOfMember(member));
    const roles = [...byRole].sort(([a], [b]) => a < b ? -1 : 1);
    if ([...this.#services.keys()].some((name) => !byRole.has(name))) {
      this.#removalIndex = index;
    }
    this.#services = new Map(roles.map(([name, entries]) => {
      const known = this.#services.get(name);
      return [name, updated(known, entries.map(memberOf), index)];
    }));
    const registered = roles.flatMap(([, entries]) =>
      entries.map(({ registered }) => registered)
    );
    this.#registered = updated(this.#registered, registered, index);
  }

  /** A node alone; none if it is unknown. */
  node(name: string): Indexed {
    const { index } = this.nodes;
    const entry = this.#entries.get(name);
    return { index, members: entry ? [entry.member] : [] };
  }

  /** When a member has changed last. */
  indexOf({ name }: ViewMember): number {
    const entry = this.#instances.get(name) ?? this.#entries.get(name);
    return entry?.index ?? this.#index;
  }

  /** When a member of a service has come, gone or changed last, apart from its health. */
  get servicesIndex(): number {
    return this.#registered.index;
  }

  /** The names of services, with the tags of those members that count. */
  tagsByService(
    isWanted: (member: ViewMember) => boolean = () => true,
  ): Record<string, string[]> {
    return Object.fromEntries(
      [...this.#services].flatMap(([name, service]) => {
        const members = service.members.filter(isWanted);
        const tags = new Set(members.flatMap(consulTags));
        return members.length === 0 ? [] : [[name, [...tags].sort()]];
      }),
    );
  }

  /** The members of a service; none if it is unknown. */
  service(name: string): Indexed {
    return this.#services.get(name) ??
      { index: this.#removalIndex, members: [] };
  }
}

function asNode({ member, state, obstacle }: Traffic): CatalogMember {
  const unused = roleOfMember(member) === ""
    ? undefined
    : obstacle === "port"
    ? "The member has no tag port"
    : obstacle === "weight"
    ? "The member has the weight 0"
    : obstacle === "gone" && member.isHeld
    ? "The member has failed, and a backup gets the traffic"
    : state === "standby"
    ? "The member is a backup, and others get the traffic"
    : undefined;
  return unused === undefined ? member : { ...member, unused };
}

function isInCatalog({ status }: ViewMember): boolean {
  return status !== "left" && status !== "none";
}

function byNames(entries: readonly Entry[]): ReadonlyMap<string, Entry> {
  return new Map(entries.map((each) => [each.member.name, each]));
}

function memberOf({ member }: Entry): ViewMember {
  return member;
}

/** The same value if it has the same members already. */
function updated(
  known: Indexed | undefined,
  members: readonly ViewMember[],
  index: number,
): Indexed {
  const isSame = known?.members.length === members.length &&
    members.every((each, i) => each === known.members[i]);
  return isSame ? known : { index, members };
}

function entryOf(
  member: CatalogMember,
  known: Entry | undefined,
  index: number,
): Entry {
  if (known?.member === member) return known;
  const isRegistered = known !== undefined &&
    registrationOf(known.registered) === registrationOf(member);
  if (!isRegistered) return { member, registered: member, index };
  return healthKeyOf(known.member) === healthKeyOf(member)
    ? known
    : { member, registered: known.registered, index };
}

/** What the answers of the catalog depend on, besides the health of the member. */
function registrationOf(member: ViewMember): string {
  const { name, ip, port, service } = member;
  return JSON.stringify([name, ip, port, service.address, ...tagsOf(member)]);
}

function healthKeyOf(
  { status, service, isUnreachable, flapping, unused }: CatalogMember,
): string {
  return JSON.stringify([
    status,
    isUnreachable,
    flapping,
    unused,
    ...service.checks,
  ]);
}

/** The tags that belong to the registration. Those of checks do not. */
export function tagsOf({ tags }: ViewMember): [key: string, value: string][] {
  return [...tags].filter(([key]) => !isCheckTag(key));
}

/** The tags of a service as Consul has them, which are texts without a value. */
export function consulTags(member: ViewMember): string[] {
  return tagsOf(member).filter(([key]) => key !== ROLE_TAG)
    .map(([key, value]) => `${key}=${value}`);
}
