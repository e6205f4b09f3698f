/**
 * Selects members by expressions on their names, statuses and tags.
 *
 * | Place                                      | An expression must match                |
 * | ------------------------------------------ | --------------------------------------- |
 * | control port, views, `where` of a plug-in  | the whole text, between `^` and `$`     |
 * | tags in a query                            | any part of the text                    |
 *
 * An expression is put between `^` and `$` unchanged, without a group, so `n1|x3` means
 * "begins with n1, or ends with x3". The original does the same, and scripts may rely on
 * it. A missing tag counts as empty.
 *
 * Most selections have only plain words, which need no compiler. Callers check with
 * `needsCompiler`, and load the library for expressions only when necessary.
 *
 * Not for: queries that arrive from peers (`lib/serf/query/filter.ts`), whose work is
 * limited for each peer.
 *
 * Source: serf, `cmd/serf/command/agent/ipc.go`, `filterMembers`.
 */

import { defined } from "./assert.ts";
import {
  type CompileExpression,
  EXPRESSION_SIZE_MAX,
  expressionSize,
  isPlainExpression,
  type Matcher,
  matchWork,
} from "./expression.ts";

const TOO_LARGE = "error parsing regexp: expression too large";

/**
 * The largest total size of the expressions in a long-lived selection, in units of
 * `expressionSize`. It costs a few milliseconds per member at worst. A list of fifty names fits.
 */
const KEPT_SIZE_MAX = 512;

/**
 * Most work for filtering a list, in the same units: a few seconds at worst. Enough to match
 * `^web-[0-9]{1,3}-(a|b|c)[0-9]{1,20}$` against 65,536 names of 20 characters.
 */
const WORK_MAX = 524_288;

/** Conditions on members, all of which must hold. An absent or empty one accepts all. */
export interface Selection {
  readonly name?: string;
  readonly status?: string;
  readonly tags?: ReadonlyMap<string, string>;
}

interface Selectable {
  readonly name: string;
  readonly status: string;
  readonly tags?: ReadonlyMap<string, string> | undefined;
}

export interface Selector {
  hasNameAndTags(member: Omit<Selectable, "status">): boolean;
  hasStatus(status: string): boolean;
}

/** All statuses that a member can have. */
const STATUSES = ["none", "alive", "leaving", "left", "failed"];

/** The same text for equal selections, and only for those. */
export function selectionKey({ name, status, tags }: Selection): string {
  const sorted = [...tags ?? []].sort(([a], [b]) => a < b ? -1 : 1);
  return JSON.stringify([name ?? "", status ?? "", sorted]);
}

/** Whether the other functions will need a compiler for this selection. */
export function needsCompiler({ name, status, tags }: Selection): boolean {
  return ![name ?? "", status ?? "", ...(tags?.values() ?? [])]
    .every(isPlainExpression);
}

/**
 * Compiles a long-lived selection, which is applied again whenever a member changes.
 *
 * @param compile may be `undefined` unless `needsCompiler`
 * @throws {SyntaxError} for an invalid expression
 */
export function compileSelection(
  selection: Selection,
  compile: CompileExpression | undefined,
): Selector {
  const matcherOf = matcherMaker(compile, KEPT_SIZE_MAX, true);
  return selectorOf(selection, matcherOf);
}

/** Returns a warning if a selection asks for a status that no member can have. */
export function statusWarning(
  { status }: Selection,
  selector: Selector,
): string | undefined {
  return STATUSES.some(selector.hasStatus)
    ? undefined
    : `no member has the status "${status}", only alive, leaving, left or failed`;
}

/**
 * The members that a selection has, in their order.
 *
 * All are filtered in one go, and nothing else runs meanwhile, so the work is limited: each
 * distinct text is matched once, and an expression that is too large for so many texts is
 * refused.
 *
 * @param compile may be `undefined` unless `needsCompiler`
 * @param options.isWhole with false, an expression may match a part of a text
 * @throws {SyntaxError} when an expression is malformed, or costs too much work
 */
export function filterMembers<T extends Selectable>(
  members: readonly T[],
  selection: Selection,
  compile: CompileExpression | undefined,
  { isWhole = true } = {},
): T[] {
  let workLeft = WORK_MAX;
  const spend = (work: number) => {
    workLeft -= work;
    if (workLeft < 0) {
      throw new SyntaxError(`${TOO_LARGE} for so many members`);
    }
  };
  const limited = (matches: Matcher, size: number) => {
    spend(size);
    return memoized((text) => {
      spend(matchWork(size, text.length));
      return matches(text);
    });
  };
  const selector = selectorOf(
    selection,
    matcherMaker(compile, EXPRESSION_SIZE_MAX, isWhole, limited),
  );
  return members.filter((member) =>
    selector.hasNameAndTags(member) && selector.hasStatus(member.status)
  );
}

/**
 * Compiles the expressions of one selection. A request could hold thousands, and nothing
 * else runs while they are compiled, so their sizes are limited together.
 */
function matcherMaker(
  compile: CompileExpression | undefined,
  sizeMax: number,
  isWhole: boolean,
  limited = (matches: Matcher, _size: number): Matcher => matches,
): (expression: string) => Matcher {
  let sizeLeft = sizeMax;
  return (expression) => {
    if (isPlainExpression(expression)) {
      return isWhole
        ? (text) => text === expression
        : (text) => text.includes(expression);
    }
    const whole = isWhole ? `^${expression}$` : expression;
    const size = expressionSize(whole);
    sizeLeft -= size;
    if (sizeLeft < 0) throw new SyntaxError(TOO_LARGE);
    return limited(defined(compile, "compiler of expressions")(whole), size);
  };
}

function selectorOf(
  { name = "", status = "", tags = new Map() }: Selection,
  matcherOf: (expression: string) => Matcher,
): Selector {
  // Compiled even if unused, because the original always refuses a bad one.
  const hasTag = [...tags].map(([tag, expression]) =>
    [tag, matcherOf(expression)] as const
  );
  const hasStatus = memoized(matcherOf(status));
  const hasName = matcherOf(name);
  return {
    hasNameAndTags: (member) =>
      hasTag.every(([tag, matches]) => matches(member.tags?.get(tag) ?? "")) &&
      (name === "" || hasName(member.name)),
    hasStatus: (each) => status === "" || hasStatus(each),
  };
}

/** The same matcher, but each distinct text is matched only once. */
function memoized(matches: Matcher): Matcher {
  const known = new Map<string, boolean>();
  return (text) => {
    let isMatch = known.get(text);
    if (isMatch === undefined) {
      isMatch = matches(text);
      known.set(text, isMatch);
    }
    return isMatch;
  };
}
