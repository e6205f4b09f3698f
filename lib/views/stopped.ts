/**
 * Decides when an agent gives up a member that has stopped working. No list
 * keeps such a member until it has worked again.
 *
 *     works ──▶ stopped ──`views.hold`──▶ overdue ──lost, and no list keeps it──▶ given up
 *                  │                                                                 ▲
 *                  └── forced out, released, or a live member has its address ───────┘
 */

import type { Census } from "./census.ts";
import { isLeaving, isLost, roleOfMember, type ViewMember } from "./member.ts";
import { isKept, trafficByRole } from "./traffic.ts";

/** When the next member becomes overdue; `Infinity` if none will. */
export function nextOverdueMs({ stopped, rules }: Census): number {
  return stopped.reduce(
    (ms, { stop }) =>
      stop.isOverdue ? ms : Math.min(ms, stop.atMs + rules.viewHoldMs),
    Infinity,
  );
}

export function markOverdue(census: Census, nowMs: number): void {
  for (const { name, stop } of census.stopped) {
    if (stop.isOverdue || nowMs < stop.atMs + census.rules.viewHoldMs) continue;
    census.setStop(name, { ...stop, isOverdue: true });
  }
}

/** Gives up the lost and overdue members that neither their role nor a view keeps. */
export function giveUpOverdue(
  census: Census,
  isKeptByView: (name: string) => boolean,
): void {
  const overdue = census.stopped.filter((each) =>
    each.stop.isOverdue && isLost(each) && !isKeptByView(each.name)
  );
  if (overdue.length === 0) return;
  const roles = new Set(overdue.map(roleOfMember));
  roles.delete("");
  const members = census.all().filter((each) => roles.has(roleOfMember(each)));
  const kept = new Set(
    trafficByRole(members).filter(isKept).map(({ member }) => member),
  );
  giveUp(census, overdue.filter((each) => !kept.has(each)));
}

/** The live members by their gossip addresses, for `addressOwnerOf`. */
export function addressOwners(
  { entries }: Census,
): ReadonlyMap<string, string> {
  const live = entries.values().map(({ view }) => view).filter((each) =>
    !isLost(each)
  );
  return new Map(live.map((each) => [addressOf(each), each.name]));
}

/** The name of the live member that has the address of a lost one, if there is one. */
export function addressOwnerOf(
  member: ViewMember,
  owners: ReadonlyMap<string, string>,
): string | undefined {
  return isLost(member) ? owners.get(addressOf(member)) : undefined;
}

function addressOf({ ip, port }: ViewMember): string {
  return `${ip} ${port}`;
}

/** Gives up the lost members whose address a live member has. */
export function giveUpDisplaced(census: Census): void {
  const lost = census.stopped.filter(isLost);
  if (lost.length === 0) return;
  const owners = addressOwners(census);
  giveUp(
    census,
    lost.filter((each) => addressOwnerOf(each, owners) !== undefined),
  );
}

/** Gives up these members, and the members that they have outlived. */
export function giveUp(census: Census, members: readonly ViewMember[]): void {
  giveUpOutlived(
    census,
    members.flatMap((each) =>
      each.stop ? [[each, each.stop.atMs] as const] : []
    ),
  );
  for (const { name } of members) census.setStop(name, undefined);
}

/**
 * Call this when members no longer count for their roles. Members that stopped
 * long before them would otherwise become the last servers, so they are given up.
 *
 * @param gone each member with the time until which it worked
 */
export function giveUpOutlived(
  census: Census,
  gone: readonly (readonly [ViewMember, untilMs: number])[],
): void {
  if (gone.length === 0) return;
  const lastMs = new Map<string, number>();
  for (const [member, untilMs] of gone) {
    const role = roleOfMember(member);
    lastMs.set(role, Math.max(lastMs.get(role) ?? -Infinity, untilMs));
  }
  for (const member of census.stopped) {
    const { name, stop } = member;
    const fromMs = (lastMs.get(roleOfMember(member)) ?? -Infinity) -
      census.rules.viewShrinkWindowMs;
    const mayHaveGrade = !isLost(member) ||
      !isLeaving(member) && stop.port === "answers";
    if (!mayHaveGrade && stop.atMs < fromMs) census.setStop(name, undefined);
  }
}
