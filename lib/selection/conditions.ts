/**
 * Parses and validates the member selection conditions that users write.
 *
 * | After `-where`  | In an object          | Selects members whose `role` tag |
 * | --------------- | --------------------- | -------------------------------- |
 * | `role=web`      | `{"role": "web"}`     | is `web`                         |
 * | `role!=web`     | `{"role!": "web"}`    | is not `web`, or is missing      |
 * | `tag.role=web`  | `{"tag.role": "web"}` | is `web`; also for a `name` tag  |
 *
 * A missing tag counts as empty, so an expression that matches the empty string selects every
 * member without the tag. With `^$`, that is intended. Otherwise the cause is usually an unset
 * variable, and the condition must not run handlers; see `emptyMatchOf`.
 */

import { defined } from "../kit/assert.ts";
import {
  type CompileExpression,
  EXPRESSION_SIZE_MAX,
  expressionSize,
  isPlainExpression,
} from "./expression.ts";
import {
  type Condition,
  isLongList,
  STATUSES,
  TAG_PREFIX,
  tagOf,
  wholeExpression,
} from "./selection.ts";
import { quoteForShell } from "../kit/shell_words.ts";
import { oneLine } from "../kit/visible.ts";

/** Builds a condition from the strings before and after its `=`. */
export function conditionOf(written: string, expression: string): Condition {
  const isNegated = written.endsWith("!");
  const key = isNegated ? written.slice(0, -1) : written;
  const isComplete = key === "name" || key === "status" ||
    tagOf(key) !== undefined;
  return { key: isComplete ? key : TAG_PREFIX + key, expression, isNegated };
}

/** Builds conditions from the entries of an object or a map. */
export function conditionsFrom(
  pairs: Iterable<readonly [key: string, expression: string]>,
): Condition[] {
  return [...pairs].map(([key, expression]) => conditionOf(key, expression));
}

/** The shortest text before the `=` of a condition, such as `role!` or `tag.name`. */
export function writtenKey({ key, isNegated }: Condition): string {
  const short = tagOf(key) ?? key;
  const isClear = conditionOf(short, "").key === key;
  return (isClear ? short : key) + (isNegated ? "!" : "");
}

/** A condition as a user writes it, for messages. */
export function conditionText(condition: Condition): string {
  return oneLine(`${writtenKey(condition)}=${condition.expression}`);
}

/** A suggested condition, which can be pasted after `-where`. */
export function quotedCondition(condition: Condition): string {
  return quoteForShell(conditionText(condition));
}

/**
 * Tells whether an expression matches the empty string, and why. The RE2 engine decides that, so no
 * spelling of an empty alternative gets through.
 *
 * | Result       | Examples                                              |
 * | ------------ | ----------------------------------------------------- |
 * | `none`       | `web`, `.+`, `web-(eu\|)`                             |
 * | `explicit`   | `^$`, `web\|^$`                                       |
 * | `repetition` | `.*`, `[0-9]*`                                        |
 * | `accidental` | the empty string, `web\|`, `(web\|)`, `(web)?`, `*`   |
 *
 * @param compile may be `undefined` for a plain expression
 * @throws {SyntaxError} if the expression is malformed
 */
export function emptyMatchOf(
  expression: string,
  compile: CompileExpression | undefined,
): "none" | "explicit" | "repetition" | "accidental" {
  if (isPlainExpression(expression)) {
    return expression === "" ? "accidental" : "none";
  }
  const matchesEmpty = (text: string) =>
    defined(compile, "compiler of expressions")(`^${text}$`)("");
  if (!matchesEmpty(expression)) return "none";
  // Each step takes away one deliberate way to match the empty string.
  const withoutAnchors = expression.replace(/(\^|\\A)(?=\$|\\z)/g, "$1x");
  if (!matchesEmpty(withoutAnchors)) return "explicit";
  const withoutStars = withoutAnchors.replace(/\*|\{0,\}/g, "+");
  return matchesEmpty(withoutStars) ? "accidental" : "repetition";
}

/** A condition that is almost certainly unintended, and how to correct it. */
export interface ConditionProblem {
  readonly problem: string;
  /** One sentence; empty if there is nothing to suggest. */
  readonly remedy: string;
}

/**
 * Finds an empty value, an empty alternative, or a lone `*` for a tag.
 *
 * @throws {SyntaxError} if the expression is malformed
 */
export function emptyValueProblem(
  condition: Condition,
  compile: CompileExpression | undefined,
): ConditionProblem | undefined {
  const { key, expression } = condition;
  if (isLongList(condition)) return undefined;
  const isTag = tagOf(key) !== undefined;
  // Every member has a name and a status, so a wildcard for them works as intended.
  const checked = isTag ? expression : expression.replace(/^\*/, ".*");
  if (emptyMatchOf(checked, compile) !== "accidental") return undefined;
  const what = expression === ""
    ? "has no value"
    : expression === "*"
    ? "also matches a missing tag"
    : "has an empty alternative";
  const form = (text: string) =>
    quotedCondition({ key, expression: text, isNegated: false });
  return {
    problem: `${conditionText(condition)} ${what}`,
    remedy: isTag
      ? `Write ${form(".+")} for members with this tag, and ` +
        `${form("^$")} for members without it.`
      : "",
  };
}

/** Finds a malformed expression, or an unknown status. */
export function syntaxProblem(
  condition: Condition,
  compile: CompileExpression | undefined,
): ConditionProblem | undefined {
  const { key, expression } = condition;
  const wrong = key === "status" && !expression.includes("(")
    ? expression.split("|").find((word) =>
      word !== "" && isPlainExpression(word) && !STATUSES.includes(word)
    )
    : undefined;
  if (wrong !== undefined) {
    return {
      problem: `There is no status '${wrong}'`,
      remedy: `Write one of ${STATUSES.join(", ")}, or several with | ` +
        "between them.",
    };
  }
  if (isPlainExpression(expression) || isLongList(condition)) return undefined;
  // The form without a group is compiled too, because `a)|(b` would break out of the group.
  for (const text of [`^${expression}$`, wholeExpression(expression)]) {
    try {
      defined(compile, "compiler of expressions")(text);
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      const reason = error.message.replace(text, () => expression);
      return {
        problem: oneLine(`Invalid expression '${expression}': ${reason}`),
        remedy:
          "The syntax is that of RE2; escape a special character with a backslash.",
      };
    }
  }
  return undefined;
}

/**
 * Checks conditions that decide where handlers run.
 *
 * @throws {SyntaxError} if an expression is malformed, or all of them are too large together
 * @throws {RangeError} for an empty value or alternative, with the corrected condition
 */
export function validateConditions(
  conditions: readonly Condition[],
  compile: CompileExpression | undefined,
): void {
  let sizeLeft = EXPRESSION_SIZE_MAX;
  for (const condition of conditions) {
    const { expression } = condition;
    const isCompiled = !isPlainExpression(expression) && !isLongList(condition);
    sizeLeft -= isCompiled ? expressionSize(expression) : 1;
    if (sizeLeft < 0) throw new SyntaxError("The conditions are too large");
    const malformed = syntaxProblem(condition, compile);
    if (malformed) throw new SyntaxError(conditionProblemText(malformed));
    const empty = emptyValueProblem(condition, compile);
    if (empty) throw new RangeError(conditionProblemText(empty));
  }
}

/**
 * Formats an error and its suggested fix as one message, for callers without a separate line of
 * advice.
 */
export function conditionProblemText(
  { problem, remedy }: ConditionProblem,
): string {
  return remedy === "" ? problem : `${problem}. ${remedy.replace(/\.$/, "")}`;
}
