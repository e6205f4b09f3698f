import assert from "node:assert/strict";
import { compileExpression } from "../../../lib/selection/re2.ts";
import {
  decodeSerfMessage,
  encodeFilter,
  QueryFlag,
} from "../../../lib/wire/serf_messages.ts";
import { Parts } from "../../tools/serf/parts.ts";
import { joinedNode } from "../scripted_node.ts";
import { ORIGINATOR, query } from "./queries.ts";

const byRole = (expr: string) => [
  encodeFilter({ kind: "tag", tag: "role", expr }),
];

Deno.test("ArrivedQueries does not pass on a query that forbids it", () => {
  const { queries, core } = new Parts();
  assert.equal(queries.handleQuery(query(5n, 1, { flags: 2 }), ""), false);
  assert.equal(queries.handleQuery(query(5n, 2, { flags: 1 }), ""), true);
  assert.equal(queries.handleQuery(query(5n, 3, { flags: 3 }), ""), false);
  assert.equal(core.metrics.queries.total.value, 3);
});

Deno.test("ArrivedQueries acks a query for us before delivering it", () => {
  const parts = new Parts();
  parts.queries.handleQuery(query(5n, 7, { flags: 1 }), "");
  const [sent, ...others] = parts.answersSent;
  assert.deepEqual(others, []);
  assert.equal(sent?.to, ORIGINATOR);
  const ack = decodeSerfMessage(sent?.body as Uint8Array);
  assert.deepEqual(
    ack,
    {
      kind: "queryResponse",
      ltime: 5n,
      id: 7,
      from: "self",
      flags: 1,
      payload: new Uint8Array(0),
    },
  );
  assert.equal(parts.takeEvents().length, 1);
});

Deno.test("ArrivedQueries silently passes on queries for others", () => {
  const parts = new Parts();
  parts.core.tags = new Map([["role", "db"]]);
  const other = query(5n, 7, { flags: 1, filters: byRole("web") });
  assert.equal(parts.queries.handleQuery(other, ""), true);
  assert.deepEqual(parts.answersSent, []);
  assert.deepEqual(parts.takeEvents(), []);
  assert.deepEqual(parts.takeLog(), []);
});

Deno.test("ArrivedQueries holds queries that need a compiler until there is one", () => {
  const parts = new Parts();
  parts.core.tags = new Map([["role", "web"]]);
  for (let id = 0; id < 70; id++) {
    const filters = byRole(id % 2 === 0 ? "w.b" : "d.b");
    parts.nowMs = 1_000;
    parts.queries.handleQuery(query(5n, id, { filters, flags: 1 }), "");
  }
  parts.queries.handleQuery(query(6n, 0, { filters: byRole("we") }), "");
  assert.deepEqual(parts.takeEvents(), ["query: load@6="]);
  assert.equal(parts.take("compilerWanted").length, 1, "is asked for once");
  assert.equal(parts.takeLog().length, 6, "64 wait, the others do not match");
  parts.nowMs = 1_500;
  parts.queries.provideCompiler(compileExpression);
  const events = parts.take("event").flatMap(({ event }) =>
    event.type === "query" ? [event.deadlineMs] : []
  );
  assert.deepEqual(events, new Array(32).fill(2_000), "the wait counts");
  assert.equal(parts.answersSent.length, 32);
  parts.nowMs = 2_000;
  parts.queries.handleQuery(query(7n, 0, { filters: byRole("w.b") }), "");
  assert.equal(parts.takeEvents().length, 1);
  assert.deepEqual(parts.take("compilerWanted"), []);
});

Deno.test("ArrivedQueries accepts any duration of a query", () => {
  const parts = new Parts();
  const timeouts = [-1n, -(2n ** 63n), 2n ** 63n - 1n, 0n];
  for (const [id, timeoutNs] of timeouts.entries()) {
    parts.nowMs = 1_000;
    parts.queries.handleQuery(query(5n, id, { timeoutNs, flags: 1 }), "");
  }
  const events = parts.take("event").flatMap(({ event }) =>
    event.type === "query" ? [event] : []
  );
  const outcomes = events.map((event) => {
    try {
      parts.nowMs = 1_000;
      parts.queries.respond(event, new Uint8Array(0));
      return "answered";
    } catch (error) {
      return (error as Error).message;
    }
  });
  const late = "failed to respond to key query: response is past the deadline";
  assert.deepEqual(outcomes, [late, late, "answered", "answered"]);
});

Deno.test("a query that waits for the compiler keeps its filter when its packet is overwritten", () => {
  const node = joinedNode({ tags: new Map([["role", "web"]]) });
  // Unlike a short message, a long one is decoded in place.
  const payload = new Uint8Array(700);
  for (const [id, expr] of ["w.b", "d.b"].entries()) {
    node.receive(query(5n, id, { filters: byRole(expr), payload }));
  }
  node.call((engine, nowMs) =>
    engine.provideCompiler(compileExpression, nowMs)
  );
  const ids = node.takeEvents()
    .map((event) => event.type === "query" && event.id);
  assert.deepEqual(ids, [0]);
});

Deno.test("the limit of 64 expressions starts again with each packet", () => {
  const node = joinedNode({ tags: new Map([["role", "web"]]) });
  node.call((engine, nowMs) =>
    engine.provideCompiler(compileExpression, nowMs)
  );
  for (let id = 0; id < 70; id++) {
    node.receive(query(5n, id, { filters: byRole("w.b") }));
  }
  assert.equal(node.takeDelivered().length, 70);
});

Deno.test("our own query for results selects its members with the provided compiler", () => {
  const node = joinedNode({ tags: new Map([["role", "web"]]) });
  node.call((engine, nowMs) => {
    engine.provideCompiler(compileExpression, nowMs);
    const filterTags = new Map([["role", "w.b"]]);
    engine.query({ name: "load", filterTags, wantsResults: true }, nowMs);
  });
  assert.deepEqual(node.takeDelivered(), ["query: load@1="]);
});

Deno.test("in a large cluster, the ack of a plain query waits, but not that of a query for results", () => {
  const node = joinedNode();
  for (let i = 0; i < 200; i++) node.meet(`m${i}`);
  node.receive(
    query(5n, 1, { flags: QueryFlag.ack }),
    query(5n, 2, { flags: QueryFlag.ack | QueryFlag.results }),
  );
  assert.deepEqual(node.takeSent("queryResponse").map(({ id }) => id), [2]);
  node.run(1_000);
  assert.deepEqual(node.takeSent("queryResponse").map(({ id }) => id), [1]);
});
