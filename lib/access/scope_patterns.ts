/**
 * Validates and matches the scopes of a token, as people write them:
 *
 *     read                  a scope without a name
 *     event:deploy          events named deploy
 *     tags:port.*           tags that begin with `port.`; `*` is any text
 *     rollout               short for `rollout:*`
 *     admin                 everything
 */

import { DRAIN_REASON_TAG } from "../kit/drain_tags.ts";
import { nearest } from "../kit/nearest.ts";
import { PLAIN_SCOPES, type Scope } from "./permissions.ts";

/** The kinds of scopes that take a name after a colon. */
const NAMED_KINDS = ["event", "query", "tags", "rollout"];

const KIND = new RegExp(`^(${NAMED_KINDS.join("|")}):.`);

/** The longest pattern. Names of events and tags are shorter. */
const LENGTH_MAX = 512;

/**
 * Validates a pattern for a new token, more strictly than `checkScopePattern`.
 * Existing tokens may have accidental spaces, which must not keep an agent from
 * starting.
 *
 * @throws {SyntaxError} with a message for the person who wrote the pattern
 */
export function checkNewScope(pattern: string): void {
  const plain: readonly string[] = PLAIN_SCOPES;
  const tight = pattern.trim().replace(/\s*:\s*/, ":");
  if (tight !== pattern) {
    throw new SyntaxError(
      `the scope '${pattern}' has a space that would become part of the scope; write '${tight}'`,
    );
  }
  const [first, ...others] = pattern.split(/\s*[,\s]\s*/);
  if (others.some((word) => plain.includes(word) || KIND.test(word))) {
    throw new SyntaxError(
      `'${pattern}' is more than one scope; give each on its own: ` +
        [first, ...others].map((word) => `'${word}'`).join(", "),
    );
  }
  checkScopePattern(pattern);
}

/**
 * Validates a pattern.
 *
 * @throws {SyntaxError} with a message for the person who wrote the pattern
 */
export function checkScopePattern(pattern: string): void {
  if (pattern.length > LENGTH_MAX) {
    throw new SyntaxError(
      `a scope has at most ${LENGTH_MAX} characters, not ${pattern.length}`,
    );
  }
  const plain: readonly string[] = PLAIN_SCOPES;
  if (plain.includes(pattern)) return;
  const colon = pattern.indexOf(":");
  const kind = colon < 0 ? pattern : pattern.slice(0, colon);
  if (NAMED_KINDS.includes(kind)) {
    if (colon >= 0 && colon < pattern.length - 1) return;
    throw new SyntaxError(
      `the scope '${kind}' needs a name: '${kind}:NAME', or '${kind}:*' for all`,
    );
  }
  if (plain.includes(kind)) {
    throw new SyntaxError(`the scope '${kind}' takes no name: '${pattern}'`);
  }
  const known = [...plain, ...NAMED_KINDS.map((each) => `${each}:*`)];
  const suggestion = nearest(pattern, known);
  throw new SyntaxError(
    `unknown scope '${pattern}'; ` +
      (suggestion === undefined
        ? `there are ${known.join(", ")}`
        : `did you mean '${suggestion}'?`),
  );
}

/** Whether one of the patterns covers the scope. */
export function coversScope(
  patterns: readonly string[],
  scope: Scope,
): boolean {
  if (scope === "files") return true;
  // A client that may drain a member may also give the reason.
  const isReason = scope === `tags:${DRAIN_REASON_TAG}`;
  if (isReason && coversScope(patterns, "tags:drain")) return true;
  return patterns.some((pattern) =>
    pattern === "admin" || matchesPattern(longForm(pattern), longForm(scope))
  );
}

function longForm(scope: string): string {
  return scope === "rollout" ? "rollout:*" : scope;
}

/**
 * Matches a pattern with `*`. It never backtracks, so no pattern takes long.
 */
function matchesPattern(pattern: string, text: string): boolean {
  const [first = "", ...others] = pattern.split("*");
  const last = others.pop();
  if (last === undefined) return pattern === text;
  if (!text.startsWith(first)) return false;
  let at = first.length;
  for (const part of others) {
    const found = text.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return text.length - last.length >= at && text.endsWith(last);
}
