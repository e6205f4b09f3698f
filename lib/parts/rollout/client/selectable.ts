/** Refuses a rollout whose conditions cannot see a member, or select one that cannot take part. */

import { conditionsOfPlan } from "../../../operations/members.ts";
import { TAG_PREFIX } from "../../../selection/selection.ts";
import { pushedNameOf } from "../../pushed_files/file_reference.ts";
import type { RolloutAnswer, RolloutPlan } from "../messages.ts";
import type { RolloutCluster } from "./cluster.ts";
import { OperationError } from "../../../operations/error.ts";

/**
 * A member whose tags have made room for a check is broken, so a rollback must repair it before it
 * restarts a working server.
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

/**
 * Checks that all selected members can take part.
 *
 * @throws {OperationError} with one line for each member that cannot
 */
export function requireDeployable(
  { drainMs, where }: RolloutPlan,
  selected: readonly string[],
  answers: ReadonlyMap<string, RolloutAnswer>,
): void {
  const problems = selected.flatMap((node) => {
    const inability = answers.get(node)?.inability;
    return inability === undefined ? [] : [`${node}: ${inability}`];
  });
  const hashicorp = selected.filter((node) => !answers.has(node));
  if (drainMs !== undefined) {
    problems.push(
      ...hashicorp.map((node) =>
        `${node}: it runs HashiCorp's agent, which a rollout cannot drain`
      ),
    );
  }
  if (problems.length > 0) {
    const selectsTooMany = Object.keys(where).length === 0 &&
      problems.length < selected.length;
    throw new OperationError(
      "Not all members can take part:",
      ...problems,
      ...selectsTooMany
        ? ["Correct that, or select only the others with -where"]
        : [],
    );
  }
}
