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
 * Any tag filter may match a restored member whose tags are unknown, so for an hour it counts for
 * all of them. This also covers the members of a snapshot that are not listed yet
 * (`member/restored_members.ts`).
 */

import type { CompileExpression } from "../../selection/expression.ts";
import { filterMembers, needsCompiler } from "../../selection/selection.ts";
import { type SerfCore, StateError } from "../core.ts";
import { RECENTLY_LEFT_MS } from "../limits.ts";
import type { MemberTable } from "../member/member_table.ts";
import { UNKNOWN_TAGS } from "../member/member.ts";
import type { QueryParams } from "./running_query.ts";

/** A member table, or an engine. */
interface Members extends Pick<MemberTable, "member"> {
  awaySince(status: "failed" | "left"): Iterable<[string, number]>;
}

function recentlyAbsent(
  members: Members,
  status: "failed" | "left",
  nowMs: number,
): string[] {
  return [...members.awaySince(status)]
    .filter(([, goneMs]) => goneMs >= nowMs - RECENTLY_LEFT_MS)
    .map(([name]) => name);
}

/** The members that are expected back, although they are not listed as failed. */
export function recentlyLeft(members: Members, nowMs: number): string[] {
  return recentlyAbsent(members, "left", nowMs);
}

/** The restored members that count for every tag filter. */
export function membersWithUnknownTags(
  members: Members,
  nowMs: number,
): string[] {
  return (["left", "failed"] as const)
    .flatMap((status) => recentlyAbsent(members, status, nowMs))
    .filter((name) =>
      (members.member(name)?.tags ?? UNKNOWN_TAGS) === UNKNOWN_TAGS
    );
}

/** The target members of a query for results. */
export interface TargetMembers {
  /** The members that each get a result. A node filter may name members that do not exist. */
  readonly asked: readonly string[];
  /** See `membersWithUnknownTags`. */
  readonly withUnknownTags: ReadonlySet<string>;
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
  { config, nowMs, memberTable }: Pick<SerfCore, "config" | "nowMs"> & {
    readonly memberTable: Members & Pick<MemberTable, "members">;
  },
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
  const withUnknownTags = new Set(membersWithUnknownTags(memberTable, nowMs));
  const candidates = memberTable.members().filter(({ name, status }) =>
    isListed(name) && !withUnknownTags.has(name) &&
    (isNamed || status !== "left" || absent.has(name))
  );
  const matching = filterMembers(candidates, { tags }, compile, {
    isWhole: false,
  });
  if (isNamed) {
    const others = [...named].filter((name) =>
      withUnknownTags.has(name) || !memberTable.member(name)
    );
    return {
      asked: [...matching.map(({ name }) => name), ...others],
      withUnknownTags,
      left: [],
    };
  }
  const hasLeft = (name: string) => {
    const member = memberTable.member(name);
    return member === undefined
      ? config.snapshot?.restored.left?.has(name) === true
      : member.status === "left";
  };
  const asked: string[] = [];
  const left: string[] = [];
  for (const { name, status } of matching) {
    (status === "left" ? left : asked).push(name);
  }
  for (const name of withUnknownTags) {
    if (isListed(name)) (hasLeft(name) ? left : asked).push(name);
  }
  return { asked, withUnknownTags, left };
}
