/** The `where` option of the library, which selects members as `-where` does. */

import {
  checkConditions,
  checkResultFilters,
  explainEmptySelection,
  type ListMembers,
  resolveTargets,
  selectWhere,
} from "../rpc/where.ts";
import { conditionsFrom } from "../selection/conditions.ts";
import type { QueryTargets } from "../selection/query_filters.ts";
import type { Condition, Selectable } from "../selection/selection.ts";
import { warnOnce } from "./misspelled_options.ts";
import {
  type QueryOptions,
  type TextMap,
  textMap,
  withFilters,
} from "./requests.ts";

export function conditionsIn(where: TextMap | undefined): Condition[] {
  return conditionsFrom(textMap(where));
}

/** @param wantsResults whether an empty list of `nodes` means no members rather than all */
export function targetsIn(
  { where, tags, nodes }: Pick<QueryOptions, "where" | "tags" | "nodes">,
  wantsResults: boolean,
): QueryTargets {
  return {
    where: conditionsIn(where),
    tags: [...textMap(tags)],
    nodes: wantsResults || nodes?.length ? nodes : undefined,
  };
}

/**
 * Filters a member list by the `where` conditions.
 *
 * @param all lists the whole cluster, by which an exclusion is judged
 */
export async function membersWhere<T extends Selectable>(
  members: readonly T[],
  where: TextMap,
  all: Parameters<typeof checkConditions>[1],
): Promise<T[]> {
  const conditions = conditionsIn(where);
  await checkConditions(conditions, all);
  return await selectWhere(members, conditions);
}

/** Converts `where` for a client, which lists the members only if the conditions need that. */
export async function resolveWhere<Options extends QueryOptions>(
  options: Options,
  wantsResults: boolean,
  listMembers: ListMembers,
): Promise<Options> {
  if (wantsResults) await checkResultFilters(textMap(options.tags));
  const targets = targetsIn(options, wantsResults);
  const filters = await resolveTargets(targets, listMembers, warnOnce);
  return withFilters(options, filters);
}

/** Reports each reason why the conditions select no member as a warning, once. */
export async function warnOfEmptySelection(
  where: TextMap,
  listMembers: ListMembers,
): Promise<void> {
  const reasons = await explainEmptySelection(conditionsIn(where), listMembers);
  for (const text of reasons) warnOnce(text);
}
