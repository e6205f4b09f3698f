/**
 * Finds the temporarily absent members, which a rollout cannot reach but which are expected back.
 * These are failed members, and members that have left recently, because an agent leaves when it
 * restarts.
 */

import type { ViewMember } from "../../../views/member.ts";
import { expectedMembers } from "../../drains/client/cluster.ts";
import type { RolloutCluster } from "./cluster.ts";
import type { Rollout } from "./state.ts";
import type { MemberSnapshot } from "../roles.ts";

/** Lists the members that are alive or expected back, and which of them match `where`. */
export async function takeMemberSnapshot(
  cluster: RolloutCluster,
  where: Readonly<Record<string, string>>,
): Promise<MemberSnapshot> {
  const members = await expectedMembers(cluster);
  const names = new Set(members.map(({ name }) => name));
  const matching = (await cluster.members(where)).map(({ name }) => name)
    .filter((name) => names.has(name));
  return { members, matching: new Set(matching) };
}

/**
 * Finds the members that match the tags of a rollout, but are not in it. They are absent, or have
 * joined since it began.
 *
 * @returns their statuses, sorted by name
 */
export function missedMembers(
  { members, matching }: MemberSnapshot,
  reached: Rollout["members"],
): ReadonlyMap<string, string> {
  return statusesOf(
    members.filter(({ name }) => matching.has(name) && !reached.has(name)),
  );
}

/**
 * Finds the members outside a rollout that are absent. Each of them may run a load balancer that is
 * not notified of drains; see `Balancers.unconfirmed`.
 *
 * @returns their statuses, sorted by name
 */
export function absentNonTargets(
  { members, matching }: MemberSnapshot,
): ReadonlyMap<string, string> {
  return statusesOf(
    members.filter(({ name, status }) =>
      status !== "alive" && !matching.has(name)
    ),
  );
}

function statusesOf(members: readonly ViewMember[]): Map<string, string> {
  const sorted = members.toSorted((a, b) => a.name < b.name ? -1 : 1);
  return new Map(sorted.map(({ name, status }) => [name, status]));
}
