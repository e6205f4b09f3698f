/**
 * Decides whether a member is the last server, so that rollouts and `serf drain` can spare it. A
 * server is a member that is healthy and gets traffic, by the policy of `lib/views/traffic.ts`.
 */

import type { ServerList } from "../plugins/agent_plugins.ts";
import { roleOfMember, type ViewMember } from "../../views/member.ts";
import { servicePortAt, trafficOf } from "../../views/traffic.ts";
import type { Candidates } from "./questions.ts";

const NO_MEMBERS: ReadonlySet<string> = new Set();

/** A member that is the last server in the list of a plug-in. */
export interface NeededServer {
  readonly node: string;
  readonly plugin: string;
}

/** What an agent knew of a member when it agreed to its drain; see `agreed_drains.ts`. */
export interface Agreement {
  /** The plug-ins in whose lists the member was a working server. */
  readonly plugins: readonly string[];
  /** Whether the member failed the health checks of any list. */
  readonly wasDown: boolean;
}

/** What an agent knows about the servers of its plug-ins. */
export interface Servers {
  readonly lists: readonly ServerList[];
  /** The members that fail the checks of any list. */
  readonly down: readonly string[];
  readonly agreements: ReadonlyMap<string, Agreement>;
  /** The members that other commands are about to drain. */
  readonly reserved: ReadonlySet<string>;
}

/**
 * Finds the member that must stay, because a list cannot spare it. The first row that applies decides.
 *
 * | The command      | A list needs one of the members, if it has a second member, and          |
 * | ---------------- | ------------------------------------------------------------------------ |
 * | reserves them    | has a server only with them, once the reserved members are drained       |
 * | has not reserved | has a server only with them                                              |
 * | has reserved     | has a server only with those of them that were not down before           |
 * | has reserved     | has no server now, and that member was one                               |
 * | has drained them | has no checks, and a server only with them, whatever other checks say    |
 *
 * The command asks every agent with lists. It judges the member's role itself, with `isLastOfRole`. A
 * role does not need a member that has no port and is in no list, because nothing sends it requests.
 */
export function lastServerOf(
  { lists, down, agreements, reserved }: Servers,
  { nodes, isDraining, reserves, hasReserved }: Candidates,
): NeededServer | undefined {
  const names = new Set(nodes);
  if (reserves) {
    const others = reserved.difference(names);
    const rest = lists
      .map((list) => ({ ...list, members: assuming(list.members, others) }));
    return neededInLists(rest, down, names, isDraining);
  }
  if (!hasReserved) return neededInLists(lists, down, names, isDraining);
  const wereDown = nodes.filter((node) => agreements.get(node)?.wasDown);
  const unchecked = lists.filter((list) => isDraining && list.borrowsChecks);
  return neededInLists(lists, [...down, ...wereDown], names, isDraining) ??
    lostServer(lists, names, agreements) ??
    neededInLists(unchecked, [], names, true);
}

/**
 * Whether a member, counted as not drained, is the last server of its role.
 *
 * @param down the members that a load balancer has marked down
 */
export function isLastOfRole(
  member: ViewMember,
  members: readonly ViewMember[],
  down: ReadonlySet<string>,
): boolean {
  const role = roleOfMember(member);
  if (role === "") return false;
  const own = new Set([member.name]);
  const peers = assuming(
    members.filter((each) => roleOfMember(each) === role),
    NO_MEMBERS,
    own,
  );
  const isOnly = (names: readonly string[]) =>
    names.length === 1 && own.has(names[0] ?? "");
  // While no server is healthy, the live servers with critical checks get the traffic.
  const live = peers.filter(({ status, service }) =>
    status === "alive" && !service.isDraining && service.weight !== 0
  );
  const usable = usableIn(peers, down);
  return isOnly(live.map(({ name }) => name)) ||
    isOnly(serversOf(usable)) && serversOf(usable, own).length === 0;
}

export function hasPort({ service }: ViewMember): boolean {
  return service.port !== undefined || service.ports.size > 0;
}

/** Selects the members that are in none of these lists. */
export function unlistedIn(
  lists: readonly ServerList[],
  names: ReadonlySet<string>,
): string[] {
  const listed = lists.flatMap(membersOf).map(({ name }) => name);
  return [...names.difference(new Set(listed))];
}

/** Omits the members that are down. A load balancer that has a whole role down may be cut off, so it is ignored. */
export function usableIn(
  peers: readonly ViewMember[],
  down: ReadonlySet<string> = NO_MEMBERS,
): readonly ViewMember[] {
  const up = peers.filter(({ name }) => !down.has(name));
  return serversOf(up).length > 0 ? up : peers;
}

/**
 * Returns the names of the members that are healthy and get traffic. A member does not count if it
 * gets traffic only because too few members are healthy.
 *
 * @param drained members to count as drained
 * @param undrained members to count as not drained
 * @param port the `port` option of the list
 */
export function serversOf(
  list: readonly ViewMember[],
  drained: ReadonlySet<string> = NO_MEMBERS,
  undrained: ReadonlySet<string> = NO_MEMBERS,
  port = "",
): string[] {
  return trafficOf(assuming(list, drained, undrained), servicePortAt(port))
    .filter((each) => each.state === "active" && each.obstacle === undefined)
    .map(({ member }) => member.name);
}

function assuming(
  list: readonly ViewMember[],
  drained: ReadonlySet<string>,
  undrained: ReadonlySet<string> = NO_MEMBERS,
): ViewMember[] {
  return list.map((member) => {
    const isDraining = drained.has(member.name);
    return isDraining || undrained.has(member.name)
      ? { ...member, service: { ...member.service, isDraining } }
      : member;
  });
}

/**
 * Returns a server that must stay, if draining some members would leave a list without any.
 *
 * @param areDrained whether a rollout has already drained these members, and could undo that
 * @returns `undefined` if the list keeps a server anyway, or has none to lose
 */
export function neededServer(
  list: readonly ViewMember[],
  drained: ReadonlySet<string>,
  areDrained = false,
  port = "",
): string | undefined {
  if (serversOf(list, drained, NO_MEMBERS, port).length > 0) return undefined;
  const undrained = areDrained ? drained : NO_MEMBERS;
  return serversOf(list, NO_MEMBERS, undrained, port).sort().at(-1);
}

/**
 * Finds a list that has a working server with the `drained` members, and none without them. A list
 * with a single member is skipped, or that member could never be drained. Members that have left do
 * not count as a second member, because they may have been replaced.
 *
 * A list's own checks can miss a fault, or fail on a server that still serves. So each list is also
 * judged by the checks of all lists together, and without its named port. Only that judgement
 * protects drained members, because a drain can change the result of a check in either direction.
 *
 * @param down the members that fail the checks of any list, or failed them before their drains
 * @param areDrained see `neededServer`
 */
function neededInLists(
  lists: readonly ServerList[],
  down: readonly string[],
  drained: ReadonlySet<string>,
  areDrained: boolean,
): NeededServer | undefined {
  const failing = new Set(down);
  const isWorking = ({ name }: ViewMember): boolean => !failing.has(name);
  const together = lists.map((list) => ({ ...list, port: "", isWorking }));
  for (const list of [...lists, ...together]) {
    const present = presentIn(list);
    if (present.length < 2) continue;
    const working = present.filter(list.isWorking);
    const mayUndo = areDrained && together.includes(list);
    const node = neededServer(working, drained, mayUndo, list.port);
    if (node !== undefined) return { node, plugin: list.plugin };
  }
  return undefined;
}

/** For each of these members, the plug-ins in whose lists it is a working server. */
export function listsServedBy(
  lists: readonly ServerList[],
  names: ReadonlySet<string>,
): Map<string, string[]> {
  const plugins = new Map([...names].map((name) => [name, [] as string[]]));
  for (const list of lists) {
    const working = presentIn(list).filter(list.isWorking);
    for (const name of serversOf(working, NO_MEMBERS, NO_MEMBERS, list.port)) {
      plugins.get(name)?.push(list.plugin);
    }
  }
  return plugins;
}

/** Finds a list that has a second member, but no server now, and in which a drained member was one. */
function lostServer(
  lists: readonly ServerList[],
  drained: ReadonlySet<string>,
  agreements: Servers["agreements"],
): NeededServer | undefined {
  for (const list of lists) {
    const { plugin, port } = list;
    const present = presentIn(list);
    const servers = serversOf(
      present.filter(list.isWorking),
      drained,
      NO_MEMBERS,
      port,
    );
    if (present.length < 2 || servers.length > 0) continue;
    const node = drained.values()
      .find((each) => agreements.get(each)?.plugins.includes(plugin));
    if (node !== undefined) return { node, plugin };
  }
  return undefined;
}

/**
 * Warns if a drain has taken the last server of a list while another of its members may be
 * rebooting. `lastServerOf` allows that drain. The text follows the drained member's name.
 *
 * @param away the members that have recently left
 */
export function emptiedListWarning(
  lists: readonly ServerList[],
  drained: ReadonlySet<string>,
  away: ReadonlySet<string>,
): string | undefined {
  const emptied = lists.find((list) => {
    const members = membersOf(list);
    if (!members.some(({ name }) => away.has(name))) return false;
    const working = members.filter(list.isWorking);
    return neededServer(working, drained, true, list.port) !== undefined;
  });
  return emptied && `was the last server of plug-in ${emptied.plugin}`;
}

function presentIn(list: ServerList): ViewMember[] {
  return membersOf(list).filter(({ status }) => status !== "left");
}

/** The members of a list, except those that lack its named port. */
function membersOf(list: ServerList): ViewMember[] {
  const servicePortOf = servicePortAt(list.port);
  return list.members.filter((member) => {
    const { service, port } = servicePortOf(member);
    return service === "" || port !== undefined;
  });
}
