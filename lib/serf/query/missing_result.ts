/** What the originator can say about a member that has reported no outcome. */

import { hasRingForwarding } from "../../wire/serf_tags.ts";
import { bareResult, type WholeResult } from "../../wire/query_results.ts";
import { decodeFilter, type QueryMessage } from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import { type Copy, isVerbatimFilter } from "./file_query.ts";

const SILENT = "it has not confirmed the query";
export const SILENT_RESULT = bareResult("no-answer", SILENT);
const SILENT_ON_VERBATIM = bareResult(
  "no-answer",
  `${SILENT}; HashiCorp's agents need a file that ends with a newline`,
);

/** The result of a member that has sent nothing. */
export function silentResult(
  core: SerfCore,
  query: QueryMessage,
  name: string,
  copy: Copy | undefined,
): WholeResult {
  if (copy?.why !== undefined) {
    return bareResult("no-answer", `cannot send it the file: ${copy.why}`);
  }
  if (copy?.state === "pending") {
    return bareResult("no-answer", "the file has not reached it in time");
  }
  return query.filters.some(isVerbatimFilter) && !hasMark(core, name)
    ? SILENT_ON_VERBATIM
    : SILENT_RESULT;
}

/**
 * Whether a member that gets no lease cannot run a query. HashiCorp's agents run queries without
 * leases, even while we list them as failed.
 */
export function needsLease(
  core: SerfCore,
  query: QueryMessage,
  name: string,
): boolean {
  return name !== core.name &&
    (hasMark(core, name) || query.filters.some(isVerbatimFilter));
}

function hasMark({ memberTable }: SerfCore, name: string): boolean {
  const meta = memberTable.entry(name)?.node.meta;
  return meta !== undefined && hasRingForwarding(meta);
}

/** Whether the node filter of a query leaves out a member. */
export function excluder(query: QueryMessage): (name: string) => boolean {
  const filter = query.filters[0] && decodeFilter(query.filters[0]);
  const names = filter?.kind === "node" ? new Set(filter.nodes) : undefined;
  return (name) => names?.has(name) === false;
}
