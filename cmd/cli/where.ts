/**
 * The `-where` flag, which selects members in the same way in `members`, `query`, `rollout` and
 * `plugin`. `lib/selection/conditions.ts` has the syntax, and `lib/selection/selection.ts` the meaning.
 * The larger modules are loaded only if the flag is given, so that commands start quickly.
 */

import {
  type Condition,
  needsCompiler,
  type Selectable,
  selectMembers,
  tagOf,
} from "../../lib/selection/selection.ts";
import { wildcardAdvice } from "./expressions.ts";
import { FlagError, listFlag, pairFlag, parsePairs } from "./flags.ts";
import type { Terminal } from "./terminal.ts";

export function whereFlag(): ReturnType<typeof pairFlag> {
  return pairFlag(`where <key>=<regexp>
    Only members whose name, status or tag <key> matches as
    a whole, such as -where role=web; role!=web excludes
    them. May be given several times, and all must hold.`);
}

/** `name_lists.ts` reads the files. */
export function nodesFromFlag(): ReturnType<typeof listFlag> {
  return listFlag(`nodes-from=FILE
    Only the members in this file, one name or address on
    each line. '-' is standard input.`);
}

/**
 * Reads the values of the flag. An empty value or alternative for a tag selects the members without
 * that tag, and gets a warning, because it is usually a variable that is not set.
 *
 * @param options.runsHandlers makes that an error, as it always is for `name` and `status`
 * @throws {FlagError} for a malformed condition
 */
export async function readWhere(
  texts: readonly string[],
  terminal: Pick<Terminal, "err">,
  { runsHandlers = false } = {},
): Promise<Condition[]> {
  if (texts.length === 0) return [];
  const { compilerFor } = await import("../../lib/rpc/where.ts");
  const { conditionsFrom, emptyValueProblem, syntaxProblem } = await import(
    "../../lib/selection/conditions.ts"
  );
  const refusal = "-where takes KEY=VALUE, not";
  const conditions = conditionsFrom(
    [...new Set(texts)].flatMap((text) => [...parsePairs([text], refusal)]),
  );
  const compile = await compilerFor(conditions);
  for (const condition of conditions) {
    const malformed = syntaxProblem(condition, compile);
    if (malformed) throw new FlagError(malformed.problem, malformed.remedy);
    const empty = emptyValueProblem(condition, compile);
    if (empty !== undefined) {
      const problem = `-where ${empty.problem}`;
      if (runsHandlers || tagOf(condition.key) === undefined) {
        throw new FlagError(problem, empty.remedy || "Nothing was done.");
      }
      terminal.err(`Warning: ${problem}. ${empty.remedy}\n`);
    }
    for (const advice of wildcardAdvice({ name: condition.expression })) {
      terminal.err(`${advice}\n`);
    }
  }
  return conditions;
}

/** Says why the conditions select no member, or more members than expected. */
export async function adviseOnSelection(
  conditions: readonly Condition[],
  members: readonly Selectable[],
  terminal: Pick<Terminal, "err">,
  { onlyTypos = false } = {},
): Promise<void> {
  if (conditions.length === 0) return;
  // The usual case needs no advice, and so saves the time to load the compiler of expressions.
  const isPlain = !needsCompiler({ more: conditions }) &&
    !conditions.some(({ isNegated }) => isNegated);
  if (isPlain && selectMembers(members, conditions, undefined).length > 0) {
    return;
  }
  const { knownOf } = await import("../../lib/rpc/where.ts");
  const advice = await import("../../lib/selection/selection_advice.ts");
  const known = await knownOf(members);
  const checked = conditions.filter((each) =>
    !onlyTypos || each.isNegated && advice.correctionOf(each, known)
  );
  for (const text of advice.selectionWarnings(checked, known)) {
    terminal.err(`Warning: ${text}\n`);
  }
  if (onlyTypos) return;
  for (const text of advice.emptySelectionReason(conditions, known)) {
    terminal.err(`${text}\n`);
  }
}

/** Warns of a key that is given twice to `-tag`, where the last value wins, as in HashiCorp's Serf. */
export function warnOfRepeatedTags(
  texts: readonly string[],
  terminal: Pick<Terminal, "err">,
): void {
  if (parsePairs(texts).size === new Set(texts).size) return;
  terminal.err(
    "Warning: of several -tag with one key, only the last one counts. " +
      "With -where, all must match.\n",
  );
}
