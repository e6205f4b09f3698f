/**
 * Decides when an agent evicts an unhealthy member. Server lists can retain such a member as a
 * fallback only while it has an outage record. Eviction deletes that record, so no list retains the
 * member until it has been healthy again. There is one exception: a list whose priority tiers are
 * all empty falls back to live members whose port responds (`docs/reference/traffic.md`), unless an
 * operator has ended their retention with `serf plugin release`.
 *
 *     healthy ──▶ outage ──`views.hold`──▶ expired ──agent down, not retained──▶ evicted
 *                   │                                                               ▲
 *                   └── forced out, released, or a live member has its address ─────┘
 */

import type { MemberStates } from "./member_states.ts";
import {
  isAgentDown,
  isLeaving,
  isResponsive,
  roleOfMember,
  type ViewMember,
} from "./member.ts";
import { isRetained, trafficByRole } from "./traffic.ts";

export function markExpired(memberStates: MemberStates, nowMs: number): void {
  if (nowMs < memberStates.nextExpiryMs) return;
  for (const { name, outage } of memberStates.inOutage) {
    if (
      outage.isExpired || nowMs < outage.atMs + memberStates.rules.viewHoldMs
    ) continue;
    memberStates.setOutage(name, { ...outage, isExpired: true });
  }
}

/**
 * Evicts members whose agent is down and whose outage has expired, unless the traffic policy
 * retains them as fallback servers, for their role or in the server list of a view.
 */
export function evictExpired(
  memberStates: MemberStates,
  isRetainedByView: (name: string) => boolean,
): void {
  if (!memberStates.isAnyExpired) return;
  const expired = memberStates.inOutage.filter((each) =>
    each.outage.isExpired && isAgentDown(each) && !isRetainedByView(each.name)
  );
  if (expired.length === 0) return;
  const roles = new Set(expired.map(roleOfMember));
  roles.delete("");
  const members = memberStates.all().filter((each) =>
    roles.has(roleOfMember(each))
  );
  const retained = new Set(
    trafficByRole(members).filter(isRetained).map(({ member }) => member),
  );
  evict(memberStates, expired.filter((each) => !retained.has(each)));
}

/**
 * Maps each given member whose agent is down to the live member that now has its gossip address.
 */
export function addressOwnersOf(
  members: readonly ViewMember[],
  { entries }: MemberStates,
): ReadonlyMap<ViewMember, string> {
  const downByIp = Map.groupBy(members.filter(isAgentDown), ({ ip }) => ip);
  const owners = new Map<ViewMember, string>();
  if (downByIp.size === 0) return owners;
  for (const { view: member } of entries.values()) {
    if (isAgentDown(member)) continue;
    for (const down of downByIp.get(member.ip) ?? []) {
      if (down.port === member.port) owners.set(down, member.name);
    }
  }
  return owners;
}

/** Evicts the members whose agent is down and whose address a live member has taken over. */
export function evictDisplaced(memberStates: MemberStates): void {
  evict(memberStates, [
    ...addressOwnersOf(memberStates.inOutage, memberStates).keys(),
  ]);
}

/**
 * Evicts these members, and members of their roles with much older outages (`evictOlderOutages`).
 */
export function evict(
  memberStates: MemberStates,
  members: readonly ViewMember[],
): void {
  evictOlderOutages(
    memberStates,
    members.flatMap((each) =>
      // Skip members that this agent has not seen healthy: the start of their outage is unknown.
      each.outage && !each.outage.isUnseen
        ? [[each, each.outage.atMs] as const]
        : []
    ),
  );
  for (const { name } of members) memberStates.setOutage(name, undefined);
}

/**
 * Call this when members are evicted, or a tag change removes them from the servers of their role.
 * Members whose outage began more than `views.shrink_window` earlier would otherwise become the
 * last-known-good servers, so they are evicted, unless they may still get traffic because their
 * agent is up or their service port responds.
 *
 * @param gone each member with the time until which it was healthy
 */
export function evictOlderOutages(
  memberStates: MemberStates,
  gone: readonly (readonly [ViewMember, untilMs: number])[],
): void {
  if (gone.length === 0) return;
  const lastMs = new Map<string, number>();
  for (const [member, untilMs] of gone) {
    const role = roleOfMember(member);
    lastMs.set(role, Math.max(lastMs.get(role) ?? -Infinity, untilMs));
  }
  for (const member of memberStates.inOutage) {
    const { name, outage } = member;
    const fromMs = (lastMs.get(roleOfMember(member)) ?? -Infinity) -
      memberStates.rules.viewShrinkWindowMs;
    const mayHaveTier = !isAgentDown(member) ||
      !isLeaving(member) && isResponsive(member);
    if (!mayHaveTier && outage.atMs < fromMs) {
      memberStates.setOutage(name, undefined);
    }
  }
}
