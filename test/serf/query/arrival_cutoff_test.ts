/** Which plain queries may be old, and so do not run without a lease. */

import assert from "node:assert/strict";
import { FAR_LTIME, LAST_LTIME } from "../../../lib/serf/lamport.ts";
import { QueryFlag } from "../../../lib/wire/serf_messages.ts";
import { SELF } from "../../tools/serf/parts.ts";
import { joinedNode, KNOWS_US, ScriptedNode } from "../scripted_node.ts";
import { ORIGINATOR, query } from "./queries.ts";

/** The times at which a query runs without a lease. */
function runsAt(node: ScriptedNode, times: readonly bigint[]): bigint[] {
  node.receive(...times.map((ltime) => query(ltime, 1)));
  return node.takeEvents()
    .flatMap((event) => event.type === "query" ? [event.ltime] : []);
}

const LATER_STATES: [string, (node: ScriptedNode) => void, bigint[]][] = [
  [
    "a join of another cluster raises",
    (node) => node.join({ queryLTime: 20n }),
    [20n],
  ],
  [
    "a join of a cluster whose clock is behind keeps",
    (node) => node.join({ queryLTime: 5n }),
    [10n, 19n, 20n],
  ],
  [
    "a join of our own cluster keeps",
    (node) => node.join({ ...KNOWS_US, queryLTime: 20n }),
    [10n, 19n, 20n],
  ],
  [
    "a node that joins us keeps",
    (node) => node.accept({ queryLTime: 20n }),
    [10n, 19n, 20n],
  ],
];

for (const [what, exchange, expected] of LATER_STATES) {
  Deno.test(`${what} the cut-off for queries`, () => {
    const node = joinedNode({}, { queryLTime: 10n });
    exchange(node);
    assert.deepEqual(runsAt(node, [9n, 10n, 19n, 20n]), expected);
  });
}

Deno.test("the first state sets the cut-off for queries, unless its clock is too far ahead", () => {
  for (const queryLTime of [10n, FAR_LTIME + 1n]) {
    const node = new ScriptedNode();
    node.accept({ queryLTime });
    const expected = queryLTime === 10n ? [10n] : [9n, 10n];
    assert.deepEqual(runsAt(node, [9n, 10n]), expected);
  }
});

Deno.test("a wrap of the query clock ends the cut-off, and the memory of queries", () => {
  const node = joinedNode();
  assert.deepEqual(runsAt(node, [1n]), [1n]);
  node.join({ queryLTime: LAST_LTIME });
  assert.deepEqual(runsAt(node, [LAST_LTIME, 1n, 1n]), [LAST_LTIME, 1n]);
});

Deno.test("without a peer's state, only our own queries and those that change nothing run", () => {
  const node = new ScriptedNode();
  node.join({ alive: [SELF] });
  assert.deepEqual(runsAt(node, [5n]), [], "it has only joined itself");
  node.receive(query(6n, 1, { name: "_serf_ping", flags: QueryFlag.ack }));
  assert.equal(node.takeSent("queryResponse").length, 1);
  node.call((engine, nowMs) => engine.query({ name: "own" }, nowMs));
  assert.deepEqual(node.takeDelivered(), ["query: own@7="]);
});

Deno.test("a node with seeds has met nobody until the first state", () => {
  const node = new ScriptedNode();
  node.call((engine, nowMs) =>
    engine.setSeeds([{ address: ORIGINATOR }], {
      ignoreOld: true,
      intervalMs: 30_000,
    }, nowMs)
  );
  assert.equal(node.engine.hasMetNobody, true);
  node.accept();
  assert.equal(node.engine.hasMetNobody, false);
});

Deno.test("our own query before the first state causes no push/pull", () => {
  const node = new ScriptedNode();
  node.meet("b");
  node.call((engine, nowMs) => engine.query({ name: "own" }, nowMs));
  node.run(2_000);
  assert.deepEqual(node.take("dial"), []);
});
