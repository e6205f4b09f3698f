/** Lets code inside an agent send the requests of a drain, as the command does over RPC. */

import { internalOf } from "../../kit/internal_options.ts";
import type { RequestContext } from "../../rpc/port/rpc_handlers.ts";
import type { Request } from "../../rpc/request.ts";
import * as requests from "../../rpc/requests.ts";
import type { Member } from "../../serf/member/member.ts";
import type { QueryReply } from "../../serf/output.ts";
import type { QuerySendOptions } from "../query_members.ts";
import type { DrainClient } from "./client/drain_request.ts";

/** Calls the agent's handler of a request. */
export interface Requester {
  ask<Args, Answer>(
    request: Request<Args, Answer>,
    args: Args,
    more?: Partial<RequestContext>,
  ): Promise<Answer>;
}

export function localClient(
  agent: { members(): readonly Member[] },
  call: Requester,
): DrainClient {
  return {
    stats: () => call.ask(requests.stats, undefined),
    members: () => Promise.resolve(agent.members()),
    changeTags: (changes) => call.ask(requests.tags, changes),
    query: (name, options) => Promise.resolve(repliesTo(call, name, options)),
  };
}

/** Sends a query, and yields its replies. Leaving the loop cancels the query. */
async function* repliesTo(
  call: Requester,
  name: string,
  options: QuerySendOptions,
): AsyncGenerator<QueryReply> {
  const waiting: (QueryReply | "done")[] = [];
  let wake = () => {};
  let giveUp = () => {};
  const add = (reply: QueryReply | "done") => {
    waiting.push(reply);
    wake();
  };
  await call.ask(requests.query, {
    name,
    payload: options.payload,
    timeoutMs: options.timeoutMs,
    filterNodes: options.nodes ?? [],
    filterTags: new Map(Object.entries(options.tags ?? {})),
    requestAck: options.acks ?? false,
    relayFactor: options.relayFactor ?? 0,
    ...(internalOf(options).isReliable && { isReliable: true }),
  }, {
    openQuery(start) {
      giveUp = start({ onReply: add, onDone: () => add("done") });
    },
  });
  try {
    while (true) {
      const reply = waiting.shift();
      if (reply === "done") return;
      if (reply !== undefined) yield reply;
      else await new Promise<void>((resolve) => wake = resolve);
    }
  } finally {
    giveUp();
  }
}
