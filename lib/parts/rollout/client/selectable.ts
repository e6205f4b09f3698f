/** Refuses a rollout whose conditions cannot see a member, because its tags have made room for a check. */

import { conditionsOfPlan } from "../../../operations/members.ts";
import { TAG_PREFIX } from "../../../selection/selection.ts";
import { pushedNameOf } from "../../pushed_files/file_reference.ts";
import type { RolloutAnswer, RolloutPlan } from "../messages.ts";
import type { RolloutCluster } from "./cluster.ts";
import { OperationError } from "../../../operations/error.ts";

/**
 * Such a member is broken, so a rollback must repair it before it restarts a working server.
 *
 * @param answers the answers to `begin`
 * @throws {OperationError} if a member omits a tag that the plan tests, and meets its other conditions
 */
export async function requireSelectable(
  cluster: RolloutCluster,
  { name, where }: RolloutPlan,
  answers: ReadonlyMap<string, RolloutAnswer>,
): Promise<void> {
  if (pushedNameOf(name) !== undefined) return;
  for (const [node, { omittedTags = [] }] of answers) {
    if (omittedTags.length === 0) continue;
    const omitted = new Set(omittedTags.map((tag) => TAG_PREFIX + tag));
    const others = Object.entries(where).filter(([key, value]) =>
      !conditionsOfPlan({ [key]: value }).some(({ key }) => omitted.has(key))
    );
    if (others.length === Object.keys(where).length) continue;
    const matching = await cluster.alive(Object.fromEntries(others));
    if (!matching.includes(node)) continue;
    throw new OperationError(
      `-where cannot test ${node}, which omits the tag ${
        omittedTags.join(", ")
      } to make room for a critical check`,
      `Nothing was deployed. Repair it first with only -where name=${node}, or leave it out with -where 'name!=${node}'`,
    );
  }
}
