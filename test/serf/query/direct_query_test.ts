/** The originator's work for a query to thousands of names. `recipients_test.ts` has whole clusters. */

import assert from "node:assert/strict";
import { decodeSerfMessage } from "../../../lib/wire/serf_messages.ts";
import { nodeOf, Parts, SELF } from "../../tools/serf/parts.ts";
import { reply } from "./queries.ts";

const NAMES = Array.from({ length: 4_000 }, (_, i) => `n${i + 1}`);

function asking(filterNodes: readonly string[]): Parts {
  const parts = new Parts();
  for (const [i, name] of [SELF, ...NAMES].entries()) {
    parts.memberTable.joined(nodeOf(name, i));
  }
  parts.queries.ask({ name: "load", filterNodes, timeoutMs: 16_000 });
  return parts;
}

/** Runs the timers that are due until then. */
function runUntil(parts: Parts, endMs: number): void {
  const { deadlines } = parts.core;
  for (let atMs; (atMs = deadlines.nextMs() ?? Infinity) <= endMs;) {
    parts.nowMs = atMs;
    deadlines.takeDue(atMs)?.(atMs);
  }
}

Deno.test("the first copies leave within a second, and repeats leave time to read replies", () => {
  const parts = asking(NAMES);
  runUntil(parts, 700);
  assert.equal(parts.answersSent.splice(0).length, NAMES.length);
  runUntil(parts, 1_700);
  const { length } = parts.answersSent;
  assert.ok(length > 0 && length <= 1_600, `${length} repeats`);
});

Deno.test("members that reply during a round do not delay the repeats to the others", () => {
  const parts = asking(NAMES);
  runUntil(parts, 700);
  const copies = parts.answersSent.splice(0);
  const copy = decodeSerfMessage(copies[0]?.body as Uint8Array);
  assert.ok(copy.kind === "query");
  for (const name of NAMES.slice(0, -10)) {
    parts.queries.handleResponse(reply(copy, name, "0.31"));
  }
  runUntil(parts, 1_000);
  assert.equal(parts.answersSent.length, 10);
});

Deno.test("a reply does not make the originator go through all names", () => {
  let reads = 0;
  const parts = asking(
    new Proxy(NAMES, {
      get(names, key) {
        reads++;
        return Reflect.get(names, key);
      },
    }),
  );
  const copy = decodeSerfMessage(parts.answersSent[0]?.body as Uint8Array);
  assert.ok(copy.kind === "query");
  reads = 0;
  for (const name of NAMES) {
    assert.deepEqual(parts.take("done"), []);
    parts.queries.handleResponse(reply(copy, name, "0.31"));
    parts.take("queryReply");
    parts.takeEvents();
  }
  assert.equal(parts.take("done").length, 1);
  assert.ok(reads < 10 * NAMES.length, `${reads} reads`);
});
