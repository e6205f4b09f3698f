/**
 * Finds the members that a rollout cannot reach, and that are expected back: those that have
 * failed, and those that have left lately, since a service that restarts leaves first.
 */

import type { ViewMember } from "../views/member.ts";
import type { RolloutCluster } from "./rollout_cluster.ts";
import type { Rollout } from "./rollout_state.ts";
import type { Census } from "./rollout_waves.ts";

/** The members that are alive or expected back, and which of them match some tags. */
export async function takeCensus(
  cluster: RolloutCluster,
  where: Readonly<Record<string, string>>,
): Promise<Census> {
  const all = await cluster.members();
  const left = all.filter(({ status }) => status === "left")
    .map(({ name }) => name);
  const expected = new Set(await cluster.leftLately(left));
  const members = all.filter(({ name, status }) =>
    status !== "left" || expected.has(name)
  );
  const names = new Set(members.map(({ name }) => name));
  const matching = (await cluster.members(where)).map(({ name }) => name)
    .filter((name) => names.has(name));
  return { members, matching: new Set(matching) };
}

/**
 * Members that the tags of a rollout match, and that are not in it: they are away, or have
 * come since it began.
 *
 * @returns their statuses by name, sorted
 */
export function missedMembers(
  { members, matching }: Census,
  reached: Rollout["members"],
): ReadonlyMap<string, string> {
  return statusesOf(
    members.filter(({ name }) => matching.has(name) && !reached.has(name)),
  );
}

/**
 * Members outside of a rollout that are away. Only a live agent can say whether it has
 * plug-ins, so each of them may have a load balancer that goes on without hearing of drains.
 *
 * @returns their statuses by name, sorted
 */
export function awayOthers(
  { members, matching }: Census,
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
