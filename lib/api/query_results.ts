/** Waits for the results of a query, for a node and for a client. */

import { type MemberResult, ResultList } from "../control/member_results.ts";
import type { QueryReplies } from "./query_replies.ts";
import type { QueryResultsOptions } from "./requests.ts";

/** Reads replies until the query ends or is aborted, and returns one result for each member. */
export async function collectResults(
  replies: QueryReplies,
  { onProgress }: QueryResultsOptions,
): Promise<MemberResult[]> {
  const list = new ResultList();
  for await (const reply of replies) {
    list.add(reply);
    onProgress?.(list.waiting);
  }
  return list.sorted();
}
