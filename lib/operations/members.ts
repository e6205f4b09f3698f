/** Lists an agent's members over RPC, in the form that `lib/views/traffic.ts` takes. */

import type { RpcClient } from "../api/rpc_client.ts";
import { selectWhere } from "../rpc/where.ts";
import { conditionOf, writtenKey } from "../selection/conditions.ts";
import {
  type Condition,
  groupedExpression,
  selectionOf,
  TAG_PREFIX,
} from "../selection/selection.ts";
import type { Member } from "../serf/member/member.ts";
import {
  ALONE_SECTION,
  FORGOTTEN_SECTION,
  UNKNOWN_TAGS_SECTION,
} from "../parts/absent_members.ts";
import { type ViewMember, viewMember } from "../views/member.ts";

/** The prefix of rollout plan keys that are not tags. `-where` cannot name such tags. */
const SPECIAL = "=";
const NAME_KEY = `${SPECIAL}name`;
const STATUS_KEY = `${SPECIAL}status`;

/**
 * Converts conditions for the plan of a rollout, which has one expression for each key. A negated
 * or a second condition is written out in a key, such as `=tag.role!=web`. Its value is `yes`,
 * so that a reader who takes the key for a tag selects nobody.
 */
export function planConditions(
  conditions: readonly Condition[],
): Record<string, string> {
  const { name, status, tags = new Map(), more = [] } = selectionOf(
    conditions.map((each) => (
      { ...each, expression: groupedExpression(each.expression) }
    )),
  );
  return {
    ...Object.fromEntries(tags),
    ...(name !== undefined && { [NAME_KEY]: name }),
    ...(status !== undefined && { [STATUS_KEY]: status }),
    ...Object.fromEntries(
      more.map((
        { key, isNegated, expression },
      ) => [`${SPECIAL}${key}${isNegated ? "!" : ""}=${expression}`, "yes"]),
    ),
  };
}

/** The inverse of `planConditions`. */
export function conditionsOfPlan(
  where: Readonly<Record<string, string>>,
): Condition[] {
  return Object.entries(where).map(([key, value]) => {
    const [, special, expression = value] = /^=([^=]*)(?:=(.*))?$/s.exec(key) ??
      [];
    return special === undefined
      ? { key: TAG_PREFIX + key, expression, isNegated: false }
      : conditionOf(special, expression);
  });
}

/** Returns the conditions of a plan with the keys that a user would write after `-where`. */
export function conditionTexts(
  where: Readonly<Record<string, string>>,
): (readonly [key: string, expression: string])[] {
  return conditionsOfPlan(where)
    .map((condition) => [writtenKey(condition), condition.expression]);
}

/**
 * Lists the members in any status. Their addresses and times are left empty.
 *
 * @param where the conditions of a plan; all members by default
 */
export async function listMembers(
  client: Pick<RpcClient, "members">,
  where: Readonly<Record<string, string>> = {},
): Promise<readonly ViewMember[]> {
  const all = await client.members();
  return (await selectWhere(all, conditionsOfPlan(where))).map((member) =>
    viewMember({
      ...member,
      ip: "",
      tags: member.tags ?? new Map(),
      status: member.status as Member["status"],
    }, 0)
  );
}

/**
 * Refuses a cluster-wide operation on an agent that has not joined its cluster.
 *
 * @throws {Error} if the agent has seeds or `-discover`, but has not yet seen another member
 */
export async function requireCluster(
  client: Pick<RpcClient, "stats">,
): Promise<void> {
  const reason = (await client.stats()).get(ALONE_SECTION)?.get("reason");
  if (reason === undefined) return;
  throw new Error(`${reason}. Nothing was changed`);
}

/** Returns the restored members that any tag filter may match; see `target_members.ts`. */
export async function membersWithUnknownTags(
  client: Pick<RpcClient, "stats">,
): Promise<readonly string[]> {
  return [...(await client.stats()).get(UNKNOWN_TAGS_SECTION)?.keys() ?? []];
}

/** Returns the members that the agent's snapshot or views know, although it may not list them. */
export async function unlistedMembers(
  client: Pick<RpcClient, "stats">,
): Promise<readonly string[]> {
  const stats = await client.stats();
  return [UNKNOWN_TAGS_SECTION, FORGOTTEN_SECTION].flatMap((
    section,
  ) => [...stats.get(section)?.keys() ?? []]);
}
