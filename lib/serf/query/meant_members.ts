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
 * (`member/earlier.ts`). Until then they are *unmet*, and any tag filter is assumed to match them.
 */

import type { CompileExpression } from "../../kit/expression.ts";
import { filterMembers, needsCompiler } from "../../kit/selection.ts";
import { type SerfCore, StateError } from "../core.ts";
import { LEFT_LATELY_MS } from "../limits.ts";
import type { Roster } from "../member/roster.ts";
import type { QueryParams } from "./running_query.ts";

/** A member table, or an engine. */
interface Members extends Pick<Roster, "member"> {
  awaySince(status: "left"): Iterable<[string, number]>;
}

/** The members that are expected back, although they are not listed as failed. */
export function leftLately(members: Members, nowMs: number): string[] {
  return [...members.awaySince("left")]
    .filter(([, leftMs]) => leftMs >= nowMs - LEFT_LATELY_MS)
    .map(([name]) => name);
}

/** The members in `recentlyLeft` that are known only from the snapshot and not listed yet. */
export function unmetMembers(members: Members, nowMs: number): string[] {
  return leftLately(members, nowMs)
    .filter((name) => members.member(name) === undefined);
}

/** The target members of a query for results. */
export interface MeantMembers {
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
export function meantMembers(
  { config, nowMs, roster }: SerfCore,
  params: QueryParams,
  compile: CompileExpression | undefined,
): MeantMembers {
  const { filterNodes = [], filterTags: tags = new Map() } = params;
  if (compile === undefined && needsCompiler({ tags })) {
    throw new StateError("Cannot match tags before there is a compiler");
  }
  const named = new Set(filterNodes);
  const isListed = (name: string) => named.size === 0 || named.has(name);
  const isNamed = namesMembers(params);
  const away = new Set(leftLately(roster, nowMs));
  const unmet = new Set(unmetMembers(roster, nowMs));
  const candidates = roster.members().filter(({ name, status }) =>
    isListed(name) && (isNamed || status !== "left" || away.has(name))
  );
  const matching = filterMembers(candidates, { tags }, compile, {
    isWhole: false,
  }).map(({ name }) => name);
  if (isNamed) {
    const unknown = [...named].filter((name) => !roster.member(name));
    return { asked: [...matching, ...unknown], unmet, left: [] };
  }
  const hasLeft = (name: string) =>
    unmet.has(name)
      ? config.snapshot?.restored.left?.has(name) === true
      : roster.member(name)?.status === "left";
  const meant = [...matching, ...[...unmet].filter(isListed)];
  const asked = meant.filter((name) => !hasLeft(name));
  return { asked, unmet, left: meant.filter(hasLeft) };
}
