/**
 * The flag `-where`, which selects members in the same way in `members`, `query`, `rollout` and
 * `plugin`.
 *
 * A condition is `KEY=EXPRESSION`. The key is `name`, `status`, `tag.NAME`, or just the name of a
 * tag. The expression must match the whole value, and all conditions must hold.
 *
 * Agents take one expression for each key, and RE2 has no "and". So several conditions on one key
 * become a list of the present values that match all of them.
 */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { hasEmptyChoice, isPlainExpression } from "../lib/kit/expression.ts";
import type { Selection } from "../lib/kit/selection.ts";
import { checkExpressions, wildcardAdvice } from "./expressions.ts";
import { FlagError, pairFlag, parsePairs } from "./flags.ts";
import type { Terminal } from "./terminal.ts";

export const STATUSES: readonly string[] = [
  "alive",
  "leaving",
  "left",
  "failed",
];
const TAG_PREFIX = "tag.";
/** Matches no text. */
const NOTHING = "a^";

/** The expressions for each key. A key is `name`, `status` or `tag.NAME`. */
export type Conditions = ReadonlyMap<string, readonly string[]>;

interface Selectable {
  readonly name: string;
  readonly status: string;
  readonly tags?: ReadonlyMap<string, string> | undefined;
}

export function whereFlag(): ReturnType<typeof pairFlag> {
  return pairFlag(`where <key>=<regexp>
    Only members whose name, status or tag <key> matches as
    a whole, such as -where role=web. May be given several
    times, and then all of them must match.`);
}

/**
 * Reads the values of the flag. An empty expression for a tag selects the members without that tag,
 * and gets a warning, because it is usually a variable that is not set.
 *
 * @param options.refusesEmpty makes that an error, as it always is for `name` and `status`
 * @throws {FlagError} for a malformed condition
 */
export async function readWhere(
  texts: readonly string[],
  terminal: Pick<Terminal, "err">,
  { refusesEmpty = false } = {},
): Promise<Conditions> {
  const conditions = new Map<string, string[]>();
  for (const text of texts) {
    const pairs = parsePairs([text], "-where takes KEY=VALUE, not");
    for (const [given, expression] of pairs) {
      const isTag = given !== "name" && given !== "status";
      if (hasEmptyChoice(expression)) {
        const what = expression === "" ? "no value" : "an empty alternative";
        const problem = `-where ${text} has ${what}`;
        const remedy = `For members without this tag: -where '${given}=^$'`;
        if (!isTag) throw new FlagError(problem, "Nothing was done.");
        if (refusesEmpty) throw new FlagError(problem, remedy);
        terminal.err(`Warning: ${problem}, and selects members without it.\n`);
      }
      if (given === "status") checkStatuses(expression);
      await checkExpressions({ name: expression }, { isWhole: true });
      for (const advice of wildcardAdvice({ name: expression })) {
        terminal.err(`${advice}\n`);
      }
      const key = isTag && !given.startsWith(TAG_PREFIX)
        ? tagKey(given)
        : given;
      // Between `^` and `$`, `web|db` would match `webhook`.
      const whole = expression.includes("|") ? `(${expression})` : expression;
      conditions.set(key, [...conditions.get(key) ?? [], whole]);
    }
  }
  return conditions;
}

/** @throws {FlagError} if an expression lists a word that is no status */
function checkStatuses(expression: string): void {
  const wrong = expression.split("|")
    .find((word) => isPlainExpression(word) && !STATUSES.includes(word));
  if (wrong === undefined || expression.includes("(")) return;
  throw new FlagError(
    `There is no status '${wrong}'`,
    `Write one of ${STATUSES.join(", ")}, or several with | between them.`,
  );
}

/**
 * The names in an expression that only lists names, such as `web1|web2.eu`. A dot counts as a part
 * of a name, unless it makes the expression match a member of another name.
 */
export async function namesIn(
  expression: string | undefined,
  client: Pick<RpcClient, "members">,
): Promise<string[] | undefined> {
  const choices = expression?.replace(/^\(+(.*?)\)+$/, "$1").split("|") ?? [""];
  const names = choices.map((choice) => choice.replaceAll("\\.", "."));
  const isName = (name: string) =>
    name !== "" && isPlainExpression(name.replaceAll(".", ""));
  if (expression === undefined || !names.every(isName)) return undefined;
  if (!/(?<!\\)\./.test(expression)) return names;
  const only = new Map([["name", [expression]]]);
  const matching = await selectWhere(await client.members(), only);
  return matching.every(({ name }) => names.includes(name)) ? names : undefined;
}

export function tagKey(name: string): string {
  return `${TAG_PREFIX}${name}`;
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

/** The members that fulfil all conditions, in their order. */
export async function selectWhere<T extends Selectable>(
  members: readonly T[],
  conditions: Conditions,
): Promise<T[]> {
  let selected = [...members];
  for (const [key, expressions] of conditions) {
    for (const expression of expressions) {
      const matches = await matcherOf(expression);
      selected = selected.filter((member) => matches(valueOf(member, key)));
    }
  }
  return selected;
}

/** Converts conditions for an agent. It asks for the members only if a key is repeated. */
export async function selectionOf(
  conditions: Conditions,
  client: Pick<RpcClient, "members">,
): Promise<Selection & { readonly tags: ReadonlyMap<string, string> }> {
  const selection: { name?: string; status?: string } = {};
  const tags = new Map<string, string>();
  for (const [key, expressions] of conditions) {
    let [expression = ""] = expressions;
    if (new Set(expressions).size > 1) {
      const only = new Map([[key, expressions]]);
      const members = await selectWhere(await client.members(), only);
      const values = new Set(members.map((member) => valueOf(member, key)));
      expression = values.size === 0
        ? NOTHING
        : `(${[...values].sort().map(literal).join("|")})`;
    }
    if (key === "name" || key === "status") selection[key] = expression;
    else tags.set(key.slice(TAG_PREFIX.length), expression);
  }
  return { ...selection, tags };
}

function valueOf(member: Selectable, key: string): string {
  if (key === "name" || key === "status") return member[key];
  return member.tags?.get(key.slice(TAG_PREFIX.length)) ?? "";
}

async function matcherOf(
  expression: string,
): Promise<(text: string) => boolean> {
  if (isPlainExpression(expression)) return (text) => text === expression;
  const { compileExpression } = await import("../lib/kit/re2.ts");
  return compileExpression(`^${expression}$`);
}

/** An expression that matches just this text. Source: Go's `regexp.QuoteMeta`. */
function literal(text: string): string {
  return text.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&");
}
