/**
 * Finds the last server of a list of members, so that rollouts and `serf drain` can protect it. A
 * server is a member that is healthy and gets traffic.
 *
 * `lib/views/traffic.ts` decides which members get traffic. This file only applies that traffic
 * policy to a list in which some members are assumed to be drained, or not drained.
 */

import type { ViewMember } from "../../views/member.ts";
import { servicePortAt, trafficOf } from "../../views/traffic.ts";

const NO_MEMBERS: ReadonlySet<string> = new Set();

/**
 * Returns the names of the members that are healthy and get traffic. A member does not count if it
 * gets traffic only because too few members are healthy.
 *
 * @param drained members to count as drained
 * @param undrained members to count as not drained
 */
export function serversOf(
  list: readonly ViewMember[],
  drained: ReadonlySet<string> = NO_MEMBERS,
  undrained: ReadonlySet<string> = NO_MEMBERS,
): string[] {
  const assumed = list.map((member) => {
    const isDraining = drained.has(member.name);
    return isDraining || undrained.has(member.name)
      ? { ...member, service: { ...member.service, isDraining } }
      : member;
  });
  return trafficOf(assumed, servicePortAt(""))
    .filter((each) => each.state === "active" && each.tier === "A")
    .map(({ member }) => member.name);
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
): string | undefined {
  if (serversOf(list, drained).length > 0) return undefined;
  return serversOf(list, NO_MEMBERS, areDrained ? drained : NO_MEMBERS).sort()
    .at(-1);
}
