/**
 * Applies the rules of `lib/selection/selection.ts` for commands, clients and the HTTP port. It loads the
 * regular expression compiler, and lists the members, only when the conditions need them.
 */

import { emptyMatchOf, validateConditions } from "../selection/conditions.ts";
import {
  type CompileExpression,
  isPlainExpression,
} from "../selection/expression.ts";
import {
  listedNames,
  needForMembers,
  type QueryFilters,
  queryFilters,
  type QueryTargets,
} from "../selection/query_filters.ts";
import { quoteText } from "../kit/quote.ts";
import {
  type Condition,
  filterMembers,
  needsCompiler,
  type Selectable,
  selectMembers,
  STATUSES,
} from "../selection/selection.ts";
import {
  emptySelectionReason,
  mayTakeUntagged,
  requireExclusions,
  type SelectionContext,
  selectionWarnings,
} from "../selection/selection_advice.ts";
import { isTokenRefusal } from "./protocol.ts";

/** Lists all members that an agent knows. */
export type ListMembers = () => Promise<readonly Selectable[]>;

export async function compilerFor(
  conditions: readonly Condition[],
): Promise<CompileExpression | undefined> {
  return needsCompiler({ more: conditions }) ? await compiler() : undefined;
}

/** Prepares members for the functions of `lib/selection/selection_advice.ts`. */
export async function knownOf(
  members: readonly Selectable[],
): Promise<SelectionContext> {
  return { members, compile: await compiler() };
}

/**
 * Returns the members that fulfil all conditions, in their order.
 *
 * @throws {SyntaxError} if an expression is malformed or too large
 */
export async function selectWhere<T extends Selectable>(
  members: readonly T[],
  conditions: readonly Condition[],
): Promise<T[]> {
  return selectMembers(members, conditions, await compilerFor(conditions));
}

/**
 * Checks the conditions of a list for a program, which would not see a warning.
 *
 * @throws {SyntaxError} if an expression is malformed or too large
 * @throws {RangeError} for an empty value, or a mistyped exclusion
 */
export async function checkConditions(
  conditions: readonly Condition[],
  members: () => readonly Selectable[] | Promise<readonly Selectable[]>,
): Promise<void> {
  validateConditions(conditions, await compilerFor(conditions));
  if (!conditions.some(({ isNegated }) => isNegated)) return;
  requireExclusions(conditions, await knownOf(await members()));
}

/**
 * Validates a query's target selection, and converts it to query filters.
 *
 * @throws {SyntaxError} if an expression is malformed or too large
 * @throws {RangeError} if a condition would reach more members than intended
 */
export async function resolveTargets(
  targets: QueryTargets,
  listMembers: ListMembers,
  warn: (text: string) => void,
): Promise<QueryFilters> {
  const { where } = targets;
  const need = needForMembers(targets);
  const compile = need === "none" ? await compilerFor(where) : await compiler();
  validateConditions(where, compile);
  const hasDoubt = where.some((each) => mayTakeUntagged(each, compile));
  const members = need === "required"
    ? await listMembers()
    : need === "optional" || hasDoubt
    ? await unlessRefused(listMembers)
    : undefined;
  if (members) return checkedFilters(targets, await knownOf(members), warn);
  if (where.some(({ isNegated }) => isNegated)) {
    // Exclusions of tags need the members, so only names and statuses remain.
    const statuses = STATUSES.map((status) => ({ name: "", status }));
    const onStatus = where.filter(({ key }) => key === "status");
    requireExclusions(onStatus, await knownOf(statuses));
    requireNameExclusions(targets, await knownOf([]));
  }
  return queryFilters(targets, [], compile);
}

/** A `*` as in `db[0-9]*`, outside a list. Without all members, it looks like a shell's wildcard. */
const REPETITION = /^(?!.*(,(?!\d*\})|\s)).*([\])]|\\\w)\*/s;

/** Checks `name!=`. Named targets count, because they get the query even if unknown. */
function requireNameExclusions(
  { where, nodes = listedNames(where) }: QueryTargets,
  { members, compile }: SelectionContext,
): void {
  const named = nodes?.map((name) => ({ name, status: "" })) ?? [];
  const checked = where.filter(({ key, expression }) =>
    key === "name" && !REPETITION.test(expression)
  );
  requireExclusions(checked, { members: [...members, ...named], compile });
}

/** Works like `resolveTargets`, for a caller that has the members and the compiler at hand. */
export function checkedFilters(
  targets: QueryTargets,
  known: SelectionContext,
  warn: (text: string) => void,
): QueryFilters {
  validateConditions(targets.where, known.compile);
  requireExclusions(targets.where, known);
  requireNameExclusions(targets, known);
  for (const text of selectionWarnings(targets.where, known)) warn(text);
  return queryFilters(targets, known.members, known.compile);
}

/**
 * Refuses the `tags` of a query for results if they would select more than intended.
 *
 * @throws {SyntaxError} if an expression is malformed or too large
 * @throws {RangeError} if an expression is empty, for example from an unset variable
 */
export async function checkResultFilters(
  tags: ReadonlyMap<string, string> = new Map(),
): Promise<void> {
  const compile = needsCompiler({ tags }) ? await compiler() : undefined;
  // This limits the size of all expressions together, before each is compiled again.
  filterMembers([], { tags }, compile, { isWhole: false });
  for (const [tag, expression] of tags) {
    if (!await hasEmptyAlternative(expression)) continue;
    throw new RangeError(
      `The expression for the tag ${quoteText(tag)} is empty, or has an ` +
        "empty alternative, and would match members without this tag. " +
        "Write ^$ for those",
    );
  }
}

/** Whether a valid expression is empty, or has an empty alternative in any spelling. */
export async function hasEmptyAlternative(
  expression: string,
): Promise<boolean> {
  const compile = isPlainExpression(expression) ? undefined : await compiler();
  return emptyMatchOf(expression, compile) === "accidental";
}

/** Drops the names that a `name!=` condition excludes. */
export async function unexcludedNames(
  names: readonly string[],
  conditions: readonly Condition[],
): Promise<string[]> {
  const kept = await selectWhere(
    names.map((name) => ({ name, status: "" })),
    conditions.filter(({ key, isNegated }) => key === "name" && isNegated),
  );
  return kept.map(({ name }) => name);
}

/** Explains why the conditions select no members; empty if the client may not list members. */
export async function explainEmptySelection(
  conditions: readonly Condition[],
  listMembers: ListMembers,
): Promise<string[]> {
  if (conditions.length === 0) return [];
  const members = await unlessRefused(listMembers);
  return members
    ? emptySelectionReason(conditions, await knownOf(members))
    : [];
}

/** Returns `undefined` if the client's token lacks the `read` scope. */
export async function unlessRefused<T extends Selectable>(
  listMembers: () => Promise<readonly T[]>,
): Promise<readonly T[] | undefined> {
  try {
    return await listMembers();
  } catch (error) {
    if (isTokenRefusal((error as Error).message)) return undefined;
    throw error;
  }
}

async function compiler(): Promise<CompileExpression> {
  return (await import("../selection/re2.ts")).compileExpression;
}
