import assert from "node:assert/strict";
import type { TrialResult } from "../../../lib/swim/output.ts";
import { Arena, type Node } from "../arena.ts";

/** Starts a connectivity test. The returned value gets the result when the test has ended. */
function tryB(node: Node, arena: Arena): { result?: TrialResult | undefined } {
  const b = node.engine.member("b");
  assert(b);
  const connectivityTest: { result?: TrialResult | undefined } = {};
  node.engine.startConnectivityTest(
    b.node,
    (result) => connectivityTest.result = result,
  );
  arena.perform(node);
  return connectivityTest;
}

Deno.test("a connectivity test finds all paths open although this process stood still meanwhile", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node, Node];
  const connectivityTest = tryB(a, arena);
  // The timers are late, and come before the answers that have arrived by now.
  arena.nowMs += 5_000;
  a.engine.handleTimeout();
  arena.perform(a);
  arena.runUntil(() => connectivityTest.result !== undefined, 5_000);
  const { shortMs, longMs, stream } = connectivityTest.result ?? {};
  assert.ok(shortMs !== undefined && longMs !== undefined);
  assert.equal(stream, "answered");
});

Deno.test("a connectivity test says which paths are blocked", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node, Node];
  const connectivityTest = (): TrialResult => {
    const connectivityTest = tryB(a, arena);
    arena.runUntil(() => connectivityTest.result !== undefined, 5_000);
    return connectivityTest.result as TrialResult;
  };
  arena.block = ({ kind }) => kind === "stream";
  const { shortMs, stream } = connectivityTest();
  assert.deepEqual([shortMs !== undefined, stream], [true, "failed"]);
  arena.block = () => false;
  arena.refuse = () => true;
  assert.equal(connectivityTest().stream, "refused");
});

Deno.test("a connectivity test counts how many pings are lost", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node, Node];
  const pings = () => {
    const connectivityTest = tryB(a, arena);
    arena.runUntil(() => connectivityTest.result !== undefined, 5_000);
    return connectivityTest.result?.pings ?? { sent: 0, answered: 0, lost: 0 };
  };
  assert.deepEqual(pings(), { sent: 20, answered: 20, lost: 0 });
  let packets = 0;
  arena.block = ({ kind }) => kind !== "stream" && ++packets % 7 === 0;
  const { answered, lost } = pings();
  assert.ok(answered > 10 && lost >= 3, `${answered} answered, ${lost} lost`);
  // A member that stops answering may only stand still.
  packets = 0;
  arena.block = ({ kind }) => kind !== "stream" && ++packets > 12;
  assert.equal(pings().lost, 0);
});
