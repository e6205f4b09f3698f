/**
 * Tells which members a list cannot do without, for rollouts and `serf drain`.
 *
 * Not for: who gets traffic (`lib/views/traffic.ts`). This file only asks that rule what
 * would be if some members were drained, or were not.
 */

import type { ViewMember } from "../../views/member.ts";
import { isKnownToWork, offerAt, trafficOf } from "../../views/traffic.ts";

const NOBODY: ReadonlySet<string> = new Set();

/**
 * The names of the members of a list that are healthy and get traffic. Members that get it only
 * because of a hold or the floor do not count.
 *
 * @param drained members to count as drained
 * @param undrained members to count as not drained
 */
export function serversOf(
  list: readonly ViewMember[],
  drained: ReadonlySet<string> = NOBODY,
  undrained: ReadonlySet<string> = NOBODY,
): string[] {
  const assumed = list.map((member) => {
    const isDraining = drained.has(member.name);
    return isDraining || undrained.has(member.name)
      ? { ...member, service: { ...member.service, isDraining } }
      : member;
  });
  return trafficOf(assumed, offerAt(""))
    .filter((each) => each.state === "active" && isKnownToWork(each))
    .map(({ member }) => member.name);
}

/**
 * A server that must stay if a list is to keep one while some members are drained.
 *
 * @param areDrained whether a rollout has drained them already, and could give that back
 * @returns `undefined` if the list keeps a server anyway, or has none to lose
 */
export function neededServer(
  list: readonly ViewMember[],
  drained: ReadonlySet<string>,
  areDrained = false,
): string | undefined {
  if (serversOf(list, drained).length > 0) return undefined;
  return serversOf(list, NOBODY, areDrained ? drained : NOBODY).sort().at(-1);
}
