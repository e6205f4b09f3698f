/** `/v1/queries`: sends queries to the members, and lets programs answer queries. */

import * as requests from "../../../control/requests.ts";
import { monotonicMs } from "../../../net/clock.ts";
import { filterMembers, needsCompiler } from "../../../kit/selection.ts";
import type { RpcQuery } from "../../../control/protocol.ts";
import {
  haveAllSucceeded,
  listJson,
  ResultList,
} from "../../../control/member_results.ts";
import { RESULT_STATES } from "../../../wire/query_results.ts";
import { json } from "../message.ts";
import { type App, perform } from "../app.ts";
import { readEvents } from "../journal_reader.ts";
import { PAYLOAD, payloadOf } from "../payload.ts";
import { Problem } from "../problem.ts";
import { queryRecords } from "../query_replies.ts";
import {
  flag,
  integer,
  list,
  nullable,
  object,
  oneOf,
  optional,
  record,
  text,
  type ValueOf,
} from "../../../kit/schema.ts";
import { RESUMABLE, STREAM_TYPES, streamOf } from "../streams.ts";
import type { HttpTarget } from "../endpoint.ts";
import { readDuration } from "../wait.ts";

const QUERY = object({
  name: text("Name of the query", { minLength: 1 }),
  ...PAYLOAD,
  nodes: optional(
    list(
      text("A name"),
      "Only these members answer. An empty list means all, but nobody for /v1/queries/results",
    ),
  ),
  tags: optional(
    record(
      text("Expression (RE2)"),
      "An expression for each tag name; it must match somewhere in the member's value of that tag",
    ),
  ),
  relay: optional(
    integer("How many members relay a copy of each answer", {
      minimum: 0,
      maximum: 255,
    }),
  ),
  timeout: optional(
    text(
      "How long to wait, such as 5s; the default depends on the cluster size, and is 1m for /v1/queries/results",
    ),
  ),
});

const RESULTS = object({
  ok: flag("Whether at least one member was asked, and all have succeeded"),
  sent: flag("Whether the query was sent. If not, no handler has run"),
  away: list(
    object({ name: text("The member"), status: text("Always left") }),
    "Members that were not asked, because they have just left",
  ),
  results: list(
    object({
      node: text("The member"),
      state: oneOf(RESULT_STATES, "The outcome at this member"),
      exit_code: nullable(
        integer("The exit code, if its handler exited and was not killed"),
      ),
      output: text("Standard output of its handlers, or its answer"),
      output_base64: optional(text("The output in base64, if it is not text")),
      stderr: text("Standard error of its handlers"),
      stderr_base64: optional(text("The same in base64, if it is not text")),
      truncated: flag("Whether some or all of its output is missing"),
      error: text("Why it is not ok; empty if it is"),
      ms: nullable(
        integer(
          "How long its handlers ran, ms; for a plain Serf response, the time until it arrived",
        ),
      ),
      failed_since: optional(text("When the member was marked as failed")),
    }),
    "One for each member that was asked, sorted by name",
  ),
});

export function addQueries(app: App): void {
  app.add("POST", "/v1/queries", {
    about: "Send a query, and stream its acks and responses",
    forwards: requests.query,
    sendsQuery: true,
    needs: "query:NAME",
    body: QUERY,
    types: STREAM_TYPES,
    args: ({ body }) => queryOf(body),
  }, async (call, ask) => {
    const replies = queryRecords(
      await expectedResponders(queryOf(call.body), app.agent),
    );
    let giveUp = () => {};
    // The stream comes first, so that a query is not sent and then refused for lack of a slot.
    const answer = streamOf(call, replies, () => giveUp());
    try {
      await ask({ openQuery: (start) => void (giveUp = start(replies)) });
    } catch (error) {
      answer.body.close();
      throw error;
    }
    return answer;
  });

  app.add("POST", "/v1/queries/results", {
    about: "Send a query, and get one result for each member",
    forwards: requests.queryResults,
    sendsQuery: true,
    needs: "query:NAME",
    body: QUERY,
    answer: RESULTS,
    args: ({ body }) => ({ ...queryOf(body), wantsAway: true }),
  }, async ({ body, reserveStream, request }, ask) => {
    const list = new ResultList();
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const release = reserveStream(() => end());
    request.onGone(end);
    let giveUp = () => {};
    try {
      await ask({
        openQuery(start) {
          // The rights are checked and audited, although nobody is asked.
          if (body.nodes?.length === 0) return end();
          giveUp = start({ onReply: (reply) => list.add(reply), onDone: end });
        },
      });
      await ended;
    } finally {
      giveUp();
      release();
    }
    return json({ ok: haveAllSucceeded(list.sorted()), ...listJson(list) });
  });

  app.add("GET", "/v1/queries", {
    about: "Stream the queries of members, to answer them",
    scope: "stream",
    query: { name: optional(text("Only queries of this name")) },
    ...RESUMABLE,
  }, (call) => {
    const { name = "" } = call.query;
    const reader = readEvents(app.agent, {
      filters: [{ type: "query", name }],
      mayAnswer: call.caller.rights.allows("respond"),
      lastId: call.request.headers.get("last-event-id"),
      isCurrent: (event) =>
        "deadlineMs" in event && event.deadlineMs > monotonicMs(),
    });
    return streamOf(call, reader);
  });

  app.add("POST", "/v1/queries/{id}/response", {
    about: "Answer a query, once, by the id in its record",
    scope: "respond",
    body: object(PAYLOAD),
  }, async ({ ask, path: { id }, body }) => {
    const event = app.agent.journal.eventOf(id);
    if (event === undefined || !("deadlineMs" in event)) {
      throw new Problem(404, `There is no query ${id}, or it was long ago`);
    }
    if (monotonicMs() > event.deadlineMs) {
      throw new Problem(410, `The time for answers to the query ${id} is over`);
    }
    await ask(requests.respond, { id: 0n, payload: payloadOf(body) }, {
      pendingQuery: () => event,
    });
  });
}

function queryOf(body: ValueOf<typeof QUERY>): RpcQuery {
  const { name, nodes = [], tags = {}, relay = 0, timeout } = body;
  return {
    name,
    payload: payloadOf(body),
    filterNodes: nodes,
    filterTags: new Map(Object.entries(tags)),
    requestAck: true,
    relayFactor: relay,
    timeoutMs: timeout === undefined ? 0 : readDuration(timeout, "timeout"),
  };
}

/**
 * Returns the names of the members that a query selects, as far as this agent knows them.
 *
 * @throws {Problem} 400 if an expression is malformed or too large
 */
async function expectedResponders(
  { filterNodes, filterTags }: RpcQuery,
  target: HttpTarget,
): Promise<readonly string[]> {
  // Without a tag filter, named members are expected to answer even if this agent does not know
  // them. With one, only members that it knows to be alive can match.
  if (filterTags.size === 0 && filterNodes.length > 0) return filterNodes;
  const selection = { status: "alive", tags: filterTags };
  const compile = needsCompiler(selection)
    ? (await import("../../../kit/re2.ts")).compileExpression
    : undefined;
  const matching = await perform(() =>
    filterMembers(target.members(), selection, compile, { isWhole: false })
  );
  const names = matching.map(({ name }) => name);
  return filterNodes.length === 0
    ? names
    : names.filter((name) => filterNodes.includes(name));
}
