/**
 * Decides how long an agent remembers members that have stopped working. The
 * floor (`traffic.ts`) needs them as the last servers of a list.
 *
 *     works ──▶ stopped ──reaped, or the agent restarts──▶ forgotten ──no list needs it──▶ dropped
 *                  │                                           │
 *                  └───────────────▶ given up ◀────────────────┘
 *
 * No timer drops a member that a list needs. A member is given up if an
 * operator forces it out or releases its view, or if a member of another role
 * has taken its address.
 */

import type { Census, CensusChange } from "./census.ts";
import { roleOfMember, type ViewMember } from "./member.ts";
import { isKeptByFloor, LAST_WAVE_MS, trafficByRole } from "./traffic.ts";

/**
 * The names of the members that the floor keeps, in the roles that have
 * forgotten members.
 */
export function neededByRoles(census: Census): string[] {
  const roles = new Set(census.forgotten.map(roleOfMember));
  roles.delete("");
  const members = allOf(census).filter((each) => roles.has(roleOfMember(each)));
  return trafficByRole(members).filter(isKeptByFloor)
    .map(({ member }) => member.name);
}

/**
 * The names of the stopped members whose gossip address now belongs to a newly
 * arrived member of another role.
 */
export function displacedBy(
  census: Census,
  arrivals: readonly ViewMember[],
): string[] {
  if (arrivals.length === 0) return [];
  const addressOf = ({ ip, port }: ViewMember) => `${ip} ${port}`;
  const owners = new Map(arrivals.map((each) => [addressOf(each), each]));
  return allOf(census).filter((member) => {
    if (member.status === "alive" || member.stoppedMs === undefined) {
      return false;
    }
    const owner = owners.get(addressOf(member));
    return owner !== undefined && roleOfMember(owner) !== roleOfMember(member);
  }).map(({ name }) => name);
}

/**
 * Excludes members from every floor until they have worked again. Members of
 * the same role that stopped long before them are excluded too, because they
 * would otherwise become the last servers.
 *
 * @returns the changes of the census
 */
export function giveUp(
  census: Census,
  names: readonly string[],
): CensusChange[] {
  if (names.length === 0) return [];
  const named = new Set(names);
  const stopped = allOf(census).filter((each) => each.stoppedMs !== undefined);
  const lastMs = new Map<string, number>();
  for (const member of stopped.filter(({ name }) => named.has(name))) {
    const role = roleOfMember(member);
    lastMs.set(
      role,
      Math.max(lastMs.get(role) ?? -Infinity, member.stoppedMs ?? 0),
    );
  }
  const isGivenUp = (member: ViewMember) =>
    named.has(member.name) || (member.stoppedMs ?? 0) <
      (lastMs.get(roleOfMember(member)) ?? -Infinity) - LAST_WAVE_MS;
  census.keepForgotten((member) => !isGivenUp(member));
  return stopped.filter(isGivenUp).flatMap(({ name }): CensusChange[] => {
    const known = census.entries.get(name);
    if (known === undefined) return [];
    const entry = { ...known, view: { ...known.view, stoppedMs: undefined } };
    census.setEntry(name, entry);
    return [[name, entry, false]];
  });
}

/** The members that the node knows, followed by the forgotten members. */
export function allOf({ entries, forgotten }: Census): ViewMember[] {
  return [...entries.values()].map(({ view }) => view).concat(forgotten);
}
