/** The replies to a query, one by one or all together. */

import type { QueryReply } from "../serf/output.ts";
import { type ReceivedReply, ReceivedResponse } from "./received.ts";
import { Subscription } from "./subscription.ts";

/** All replies to a query. */
export interface QueryResult {
  /** Names of the members that acked, in order of arrival. */
  readonly acks: readonly string[];
  /** Answers in order of arrival, at most one from each member. */
  readonly responses: readonly ReceivedResponse[];
}

/**
 * The acks and answers to one query, as an async iterable.
 *
 * The query is already under way, whether or not anyone reads the replies. The
 * iteration ends when every target member has responded, or when the query
 * times out. Leaving the loop early abandons the query. No reply is dropped: there
 * is at most one ack and one answer from each member.
 *
 * ```ts
 * import { SerfNode } from "@serf/serf";
 * import assert from "node:assert/strict";
 *
 * await using node = await SerfNode.start({ name: "a", bind: "127.0.0.1:0" });
 * node.respondTo("load", () => "0.31");
 * const loads = new Map<string, string>();
 * for await (const reply of node.query("load")) {
 *   if (reply.kind === "response") loads.set(reply.from, reply.text);
 * }
 * assert.equal(loads.get("a"), "0.31");
 * ```
 */
export class QueryReplies extends Subscription<ReceivedReply> {
  /** @param onEnd called once, when the query has ended or is abandoned */
  constructor(signal: AbortSignal | undefined, onEnd: () => void) {
    super({
      bufferMax: Infinity,
      lostNotice: () => {
        throw new RangeError("No reply is ever dropped");
      },
      signal,
      onEnd,
    });
  }

  /** Adds a reply. Only the node or client that sent the query calls this. */
  add(reply: QueryReply): void {
    this.push(reply.kind === "ack" ? reply : new ReceivedResponse(reply));
  }

  /** Waits for the end of the query and returns the replies not yet read. */
  async collect(): Promise<QueryResult> {
    const acks: string[] = [];
    const responses: ReceivedResponse[] = [];
    for await (const reply of this) {
      if (reply.kind === "ack") acks.push(reply.from);
      else responses.push(reply);
    }
    return { acks, responses };
  }
}

/** An empty, finished reply stream, for a query that had no target members and was not sent. */
export function noReplies(): QueryReplies {
  const replies = new QueryReplies(undefined, () => {});
  replies.end();
  return replies;
}
