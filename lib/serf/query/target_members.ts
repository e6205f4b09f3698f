/**
 * Decides which members are targets of a cluster-wide operation even though it cannot reach them.
 * Queries for results, rollouts, pushes and key rotations all use these rules.
 *
 * | A member that                                              | Is                      |
 * | ---------------------------------------------------------- | ----------------------- |
 * | has failed                                                 | a target                |
 * | has left within the last hour, as for a reboot             | only reported as absent |
 * | has left earlier, or was forced to leave                   | not a target            |
 *
 * A restarted node lists the members of its snapshot once it has tried to rejoin
 * (`member/snapshot_members.ts`). Until then they are *unmet*, and any tag filter is assumed to match them.
 */

import type { CompileExpression } from "../../kit/expression.ts";
import { filterMembers, needsCompiler } from "../../kit/selection.ts";
import { type SerfCore, StateError } from "../core.ts";
import { RECENTLY_LEFT_MS } from "../limits.ts";
import type { MemberTable } from "../member/member_table.ts";
import type { QueryParams } from "./running_query.ts";

/** A member table, or an engine. */
interface Members extends Pick<MemberTable, "member"> {
  awaySince(status: "left"): Iterable<[string, number]>;
}

/** The members that are expected back, although they are not listed as failed. */
export function recentlyLeft(members: Members, nowMs: number): string[] {
  return [...members.awaySince("left")]
    .filter(([, leftMs]) => leftMs >= nowMs - RECENTLY_LEFT_MS)
    .map(([name]) => name);
}

/** The members in `recentlyLeft` that are known only from the snapshot and not listed yet. */
export function unmetMembers(members: Members, nowMs: number): string[] {
  return recentlyLeft(members, nowMs)
    .filter((name) => members.member(name) === undefined);
}

/** The target members of a query for results. */
export interface TargetMembers {
  /** The members that each get a result. A node filter may name members that do not exist. */
  readonly asked: readonly string[];
  /** See `unmetMembers`. */
  readonly unmet: ReadonlySet<string>;
  /** The members that would be targets if they had not just left. */
  readonly left: readonly string[];
}

/** Whether the user has named the members that a query is for. */
export function namesMembers(params: QueryParams): boolean {
  return (params.filterNodes ?? []).length > 0 && !params.areNodesMatched;
}

/**
 * Applies the filters of a query. A member that a filter names is a target even if it has left.
 *
 * @throws {SyntaxError} if an expression is malformed or too large
 * @throws {StateError} if an expression needs the compiler, and there is none
 */
export function targetMembers(
  { config, nowMs, memberTable }: SerfCore,
  params: QueryParams,
  compile: CompileExpression | undefined,
): TargetMembers {
  const { filterNodes = [], filterTags: tags = new Map() } = params;
  if (compile === undefined && needsCompiler({ tags })) {
    throw new StateError("Cannot match tags before there is a compiler");
  }
  const named = new Set(filterNodes);
  const isListed = (name: string) => named.size === 0 || named.has(name);
  const isNamed = namesMembers(params);
  const absent = new Set(recentlyLeft(memberTable, nowMs));
  const unmet = new Set(unmetMembers(memberTable, nowMs));
  const candidates = memberTable.members().filter(({ name, status }) =>
    isListed(name) && (isNamed || status !== "left" || absent.has(name))
  );
  const matching = filterMembers(candidates, { tags }, compile, {
    isWhole: false,
  }).map(({ name }) => name);
  if (isNamed) {
    const unknown = [...named].filter((name) => !memberTable.member(name));
    return { asked: [...matching, ...unknown], unmet, left: [] };
  }
  const hasLeft = (name: string) =>
    unmet.has(name)
      ? config.snapshot?.restored.left?.has(name) === true
      : memberTable.member(name)?.status === "left";
  const targets = [...matching, ...[...unmet].filter(isListed)];
  const asked = targets.filter((name) => !hasLeft(name));
  return { asked, unmet, left: targets.filter(hasLeft) };
}
