/** What the member table forgets, and when. */

import assert from "node:assert/strict";
import { LAST_LTIME } from "../../../lib/serf/lamport.ts";
import type { SerfOptions } from "../../tools/serf/parts.ts";
import { readText } from "../../tools/serf/snapshots.ts";
import {
  joinedNode,
  leaveIntent,
  PEER,
  ScriptedNode,
} from "../scripted_node.ts";

function withPruned(options: SerfOptions = {}): ScriptedNode {
  const node = joinedNode(options, { alive: [PEER, "b"] });
  node.lose("b");
  node.receive(leaveIntent("b", 10n, true));
  return node;
}

Deno.test("a member that has been leaving for a minute is alive again", () => {
  const node = joinedNode({}, { alive: [PEER, "stuck", "late", "failed"] });
  node.lose("failed");
  node.receive(leaveIntent("stuck", 5n));
  node.run(30_000);
  node.receive(leaveIntent("late", 6n));
  node.run(45_000);
  assert.deepEqual(
    ["stuck", "late", "failed"].map((name) => node.engine.member(name)?.status),
    ["alive", "leaving", "failed"],
  );
});

Deno.test("an intent about an unknown member is kept for five minutes", () => {
  const node = joinedNode();
  node.receive(leaveIntent("b", 5n), leaveIntent("c", 6n));
  node.run(300_000);
  node.meet("b");
  node.run(15_000);
  node.meet("c");
  assert.deepEqual(
    ["b", "c"].map((name) => node.engine.member(name)?.status),
    ["leaving", "alive"],
  );
});

Deno.test("a member counts as pruned until `tombstone_timeout`, or until it returns", () => {
  const node = withPruned({ tombstoneTimeoutMs: 60_000 });
  node.run(60_000);
  assert.equal(node.engine.isPruned("b"), true);
  node.run(15_000);
  assert.equal(node.engine.isPruned("b"), false);

  const other = withPruned();
  other.meet("b", 2);
  assert.equal(other.engine.member("b")?.status, "alive");
  assert.equal(other.engine.isPruned("b"), false);
});

const WRAPS: Record<string, (node: ScriptedNode) => void> = {
  "a join intent": (node) =>
    node.receive({ kind: "join", node: "x", ltime: LAST_LTIME }),
  "a leave intent": (node) => node.receive(leaveIntent("x", LAST_LTIME)),
  "a state": (node) =>
    node.accept({
      leftMembers: ["x"],
      statusLTimes: new Map([["x", LAST_LTIME - 1n]]),
    }),
};

for (const [what, wrap] of Object.entries(WRAPS)) {
  Deno.test(`after ${what} has wrapped the clock, earlier times hide no intent`, () => {
    const node = withPruned();
    node.join({ ltime: LAST_LTIME - 1n });
    node.receive(
      { kind: "join", node: PEER, ltime: 20n },
      { kind: "join", node: "unknown", ltime: 20n },
    );
    wrap(node);
    assert.equal(node.engine.isPruned("b"), false);
    node.receive(leaveIntent(PEER, 1n), leaveIntent("unknown", 2n));
    assert.equal(node.engine.member(PEER)?.status, "leaving");
    assert.equal(node.engine.departureOf("unknown"), "left");
  });
}

const STEPS = {
  failure: (node: ScriptedNode) => node.lose("b"),
  departure: (node: ScriptedNode) => node.lose("b", "b"),
  intent: (node: ScriptedNode) => node.receive(leaveIntent("b", 10n)),
  "newer intent": (node: ScriptedNode) => node.receive(leaveIntent("b", 11n)),
};

/** Whether b is expected back after these steps. */
const LEAVES: [boolean, ...(keyof typeof STEPS)[]][] = [
  [true, "intent", "departure"],
  [true, "intent", "departure", "intent"],
  [true, "departure", "intent"],
  [true, "failure", "intent", "departure"],
  [false, "intent", "departure", "newer intent"],
  [false, "failure", "intent"],
];

for (const [isExpected, ...steps] of LEAVES) {
  Deno.test(`after ${steps.join(", ")}, a member is ${isExpected ? "" : "not "}expected back, also by our next process`, () => {
    const snapshot = { restored: readText("") };
    const node = joinedNode({ snapshot }, { alive: [PEER, "b"] });
    for (const step of steps) STEPS[step](node);
    node.call((engine, nowMs) => engine.shutdown(nowMs));
    const next = joinedNode({ snapshot: { restored: readText(node.disk) } });
    for (const { engine } of [node, next]) {
      assert.equal(new Map(engine.awaySince("left")).has("b"), isExpected);
    }
  });
}

Deno.test("a late departure counts as the time of a leave, but its copies do not", () => {
  const node = joinedNode({}, { alive: [PEER, "b"] });
  const goneForMs = (): number | undefined =>
    node.engine.goneForMs("b", node.nowMs);
  assert.equal(goneForMs(), undefined);
  STEPS.failure(node);
  STEPS.intent(node);
  node.run(1_000);
  assert.equal(goneForMs(), 1_000);
  STEPS.departure(node);
  node.run(500);
  STEPS.departure(node);
  assert.equal(goneForMs(), 500);
});

Deno.test("a forced leave is forgotten when the member returns", () => {
  const node = joinedNode({}, { alive: [PEER, "b"] });
  STEPS.failure(node);
  STEPS.intent(node);
  node.meet("b", 2);
  assert.equal(node.engine.stats().get("left"), "0");
  node.lose("b", PEER, 2);
  assert.deepEqual([...node.engine.awaySince("failed")], [["b", node.nowMs]]);
});
