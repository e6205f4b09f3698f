/**
 * Decides when an agent evicts a member that is in an outage, by deleting its outage record. No
 * server list retains an evicted member until it has been healthy again. The exception is point 3
 * of the traffic policy, if the member is alive and was not released by an operator.
 *
 *     healthy ──▶ outage ──`views.hold`──▶ expired ──agent down, not retained──▶ evicted
 *                   │                                                               ▲
 *                   └── forced out, released, or a live member has its address ─────┘
 */

import type { Census } from "./census.ts";
import {
  countsAsAnswering,
  isLeaving,
  isLost,
  portStateOf,
  roleOfMember,
  type ViewMember,
} from "./member.ts";
import { isKept, trafficByRole } from "./traffic.ts";

export function markOverdue(census: Census, nowMs: number): void {
  if (nowMs < census.nextOverdueMs) return;
  for (const { name, stop } of census.stopped) {
    if (stop.isOverdue || nowMs < stop.atMs + census.rules.viewHoldMs) continue;
    census.setStop(name, { ...stop, isOverdue: true });
  }
}

/**
 * Evicts members whose agent is down and whose outage has expired, unless their role or a view
 * retains them.
 */
export function giveUpOverdue(
  census: Census,
  isKeptByView: (name: string) => boolean,
): void {
  if (!census.isAnyOverdue) return;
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

/**
 * Maps each given member whose agent is down to the live member that now has its gossip address.
 */
export function addressOwnersOf(
  members: readonly ViewMember[],
  { entries }: Census,
): ReadonlyMap<ViewMember, string> {
  const lostByIp = Map.groupBy(members.filter(isLost), ({ ip }) => ip);
  const owners = new Map<ViewMember, string>();
  if (lostByIp.size === 0) return owners;
  for (const { view } of entries.values()) {
    if (isLost(view)) continue;
    for (const lost of lostByIp.get(view.ip) ?? []) {
      if (lost.port === view.port) owners.set(lost, view.name);
    }
  }
  return owners;
}

/** Evicts the members whose agent is down and whose address a live member has taken over. */
export function giveUpDisplaced(census: Census): void {
  giveUp(census, [...addressOwnersOf(census.stopped, census).keys()]);
}

/**
 * Evicts these members, and members of their roles with much older outages (`evictOlderOutages`).
 */
export function giveUp(census: Census, members: readonly ViewMember[]): void {
  giveUpOutlived(
    census,
    members.flatMap((each) =>
      each.stop && !each.stop.isUnseen ? [[each, each.stop.atMs] as const] : []
    ),
  );
  for (const { name } of members) census.setStop(name, undefined);
}

/**
 * Call this when members no longer count for their roles. Members whose outage began more than
 * `views.shrink_window` earlier would otherwise become the last-known-good servers, so they are
 * evicted, unless they may still have a priority tier.
 *
 * @param gone each member with the time until which it was healthy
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
      !isLeaving(member) && countsAsAnswering(portStateOf(member));
    if (!mayHaveGrade && stop.atMs < fromMs) census.setStop(name, undefined);
  }
}
