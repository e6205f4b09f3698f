/** When a member sends its replies. `lab/sim/scenarios/replies_test.ts` has whole clusters. */

import assert from "node:assert/strict";
import type { QueryEvent } from "../../../lib/serf/event.ts";
import {
  decodeSerfMessage,
  encodeFilter,
  encodeSerfMessage,
  QueryFlag,
  type QueryMessage,
  type QueryResponse,
  ResponseFlag,
} from "../../../lib/wire/serf_messages.ts";
import {
  bodyOf,
  nodeOf,
  Parts,
  SELF,
  takeOptions,
} from "../../tools/serf/parts.ts";
import { query } from "./queries.ts";

const SECOND_NS = 1_000_000_000n;
const QUERIES = 50;

/** A member of a cluster of that size. All have the tag `role=web`. */
function among(members: number): Parts {
  const tags = new Map([["role", "web"]]);
  const parts = new Parts({ tags });
  parts.memberTable.joined(nodeOf(SELF, 0, tags));
  for (let i = 1; i < members; i++) {
    parts.memberTable.joined(nodeOf(`n${i}`, i, tags));
  }
  parts.takeEvents();
  return parts;
}

/** Lets queries arrive that ask for acks and run for 10 s. Their ids count from 0. */
function arrive(
  parts: Parts,
  changes: Partial<QueryMessage> = {},
  count = QUERIES,
): QueryEvent[] {
  const fields = {
    flags: QueryFlag.ack,
    timeoutNs: 10n * SECOND_NS,
    ...changes,
  };
  for (let id = 0; id < count; id++) {
    parts.queries.handleQuery(query(BigInt(5 + (id >> 9)), id, fields), "");
  }
  return parts.take("event").map(({ event }) => event as QueryEvent);
}

/** Runs the timers, and returns when the last packet was sent, ms. */
function lastSentMs(parts: Parts): number {
  const { deadlines } = parts.core;
  let lastMs = parts.core.nowMs;
  for (let atMs; (atMs = deadlines.nextMs()) !== undefined;) {
    const before = parts.answersSent.length;
    parts.nowMs = atMs;
    deadlines.takeDue(atMs)?.(atMs);
    if (parts.answersSent.length > before) lastMs = atMs;
  }
  return lastMs;
}

/** The longest delay of the acks to some queries, ms. */
function longestDelayMs(
  members: number,
  changes?: Partial<QueryMessage>,
): number {
  const parts = among(members);
  arrive(parts, changes);
  const lastMs = lastSentMs(parts);
  assert.ok(parts.answersSent.length >= QUERIES);
  return lastMs;
}

/** The largest of `QUERIES` random delays is close to the end of their window. */
function assertWindow(longestMs: number, windowMs: number): void {
  const isClose = longestMs <= windowMs && longestMs >= 0.9 * windowMs;
  assert.ok(isClose, `${longestMs} ms, in a window of ${windowMs} ms`);
}

const WEB = [encodeFilter({ kind: "tag", tag: "role", expr: "web" })];

Deno.test("the delay of a reply grows with the packets that do not fit the buffer", () => {
  assert.equal(longestDelayMs(64), 0);
  assert.equal(longestDelayMs(128, { name: "_serf_ping" }), 0);
  assertWindow(longestDelayMs(564), 500);
  assertWindow(longestDelayMs(564, { name: "_serf_ping" }), 218);
  assertWindow(longestDelayMs(188, { relayFactor: 2 }), 505);
});

Deno.test("long responses fill the buffer sooner", () => {
  const sentAtOnce = (bytes: number) => {
    const parts = among(60);
    for (const event of arrive(parts, { flags: 0 })) {
      parts.queries.respond(event, new Uint8Array(bytes));
    }
    return parts.answersSent.length;
  };
  assert.deepEqual([sentAtOnce(100), sentAtOnce(900)], [QUERIES, 0]);
});

Deno.test("a node filter, or the originator, says how many members reply", () => {
  const filters = [encodeFilter({ kind: "node", nodes: [SELF, "n1", "n2"] })];
  assert.equal(longestDelayMs(564, { filters }), 0);
  assert.equal(longestDelayMs(564, { filters: WEB, repliers: 5 }), 0);
  // This is a copy of a query with many names.
  assertWindow(longestDelayMs(564, { filters, repliers: 564 }), 500);
  // HashiCorp's agent states no number.
  assertWindow(longestDelayMs(564, { filters: WEB }), 500);
  assert.equal(longestDelayMs(20, { repliers: 0xffff_ffff }), 0);
});

Deno.test("a reply waits for half of the time that is left at most, less a round trip", () => {
  assertWindow(longestDelayMs(2_000, { timeoutNs: SECOND_NS }), 250);
  assert.equal(longestDelayMs(2_000, { timeoutNs: SECOND_NS / 2n }), 0);
  for (const [readyMs, windowMs] of [[9_000, 250], [9_500, 0]] as const) {
    const parts = among(2_000);
    const events = arrive(parts, { flags: 0 });
    parts.nowMs = readyMs;
    for (const event of events) parts.queries.respond(event, Uint8Array.of(1));
    assertWindow(lastSentMs(parts) - readyMs, windowMs);
  }
});

Deno.test("a response does not overtake its ack", () => {
  const parts = among(1_000);
  for (const event of arrive(parts)) {
    parts.queries.respond(event, Uint8Array.of(1));
  }
  lastSentMs(parts);
  const replies = parts.answersSent
    .map(({ body }) => decodeSerfMessage(body) as QueryResponse);
  const byQuery = Map.groupBy(replies, ({ id }) => id);
  assert.equal(byQuery.size, QUERIES);
  for (const some of byQuery.values()) {
    assert.deepEqual(some.map(({ flags }) => flags), [ResponseFlag.ack, 0]);
  }
});

Deno.test("at most 1,024 packets wait, and none is lost", () => {
  const parts = among(1_000);
  arrive(parts, {}, 1_100);
  assert.equal(parts.answersSent.length, 1_100 - 1_024);
  parts.queries.flushReplies();
  assert.equal(parts.answersSent.length, 1_100);
  lastSentMs(parts);
  assert.equal(parts.answersSent.length, 1_100);
});

Deno.test("the number of repliers is stated only if it is needed, and never makes a query too long", () => {
  const filterTags = new Map([["role", "web"]]);
  const gossiped = (members: number, payloadBytes = 0) => {
    const parts = among(members);
    const payload = new Uint8Array(payloadBytes);
    parts.queries.ask({ name: "load", filterTags, payload });
    const [bytes] = parts.queues.take(takeOptions(1_400));
    return decodeSerfMessage(bodyOf(bytes as Uint8Array)) as QueryMessage;
  };
  assert.equal(gossiped(15).repliers, undefined);
  assert.equal(gossiped(300).repliers, 300);
  const room = 1_024 - encodeSerfMessage(gossiped(15, 300)).length + 300;
  assert.throws(() => gossiped(15, room + 1), /exceeds limit of 1024/);
  assert.equal(gossiped(300, room).repliers, 300);
});
