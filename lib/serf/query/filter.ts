/**
 * The filters of a query, and whether all of them match us. A node filter lists names. A tag filter
 * has an unanchored regular expression; a missing tag counts as an empty string. A filter that
 * cannot be read does not match.
 *
 * Filters come from peers, so there are at most `TAG_FILTERS_MAX` with an expression, whose total
 * size is at most `EXPRESSION_SIZE_MAX`. A query with more does not match, nor does a query whose
 * source has recently caused too much work; see `expressions.ts`.
 *
 * Source: serf `query.go` (shouldProcessQuery).
 */

import { decodeFilter, type Filter } from "../../wire/serf_messages.ts";
import { WireError } from "../../wire/wire_error.ts";
import type { TestExpression, TestOutcome } from "./expressions.ts";
import { isVerbatimFilter } from "./file_query.ts";

const TAG_FILTERS_MAX = 64;

export interface FilterSubject {
  readonly name: string;
  readonly tags: ReadonlyMap<string, string>;
}

export interface FilterResult {
  readonly kind: Exclude<TestOutcome, "tooLarge">;
  /** What is wrong with the filters, if anything; then they do not match. */
  readonly complaint?: string;
}

const TOO_MANY: FilterResult = {
  kind: "noMatch",
  complaint: "query has too many filters",
};

/**
 * Whether all filters of a query match this node. Invalid filters never throw; they do not match.
 *
 * @param test matches expressions; each query needs its own
 */
export function evaluateFilters(
  encoded: readonly Uint8Array[],
  subject: FilterSubject,
  test: TestExpression,
): FilterResult {
  let tagFilters = 0;
  for (const bytes of encoded) {
    if (isVerbatimFilter(bytes)) continue;
    let filter: Filter;
    try {
      filter = decodeFilter(bytes);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      return { kind: "noMatch", complaint: error.detail };
    }
    if (filter.kind === "node") {
      if (!filter.nodes.includes(subject.name)) return { kind: "noMatch" };
      continue;
    }
    tagFilters++;
    if (tagFilters > TAG_FILTERS_MAX) return TOO_MANY;
    const decision = evaluateTag(filter, subject, test);
    if (decision.kind !== "match") return decision;
  }
  return { kind: "match" };
}

function evaluateTag(
  { tag, expr }: Extract<Filter, { kind: "tag" }>,
  subject: FilterSubject,
  test: TestExpression,
): FilterResult {
  try {
    const kind = test(expr, subject.tags.get(tag) ?? "");
    return kind === "tooLarge" ? TOO_MANY : { kind };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return {
      kind: "noMatch",
      complaint: `failed to compile filter regex (${expr}): ${error.message}`,
    };
  }
}
