import assert from "node:assert/strict";
import type { TrialResult } from "../../../lib/swim/output.ts";
import { Arena, type Node } from "../arena.ts";

/** Starts a connectivity test. The returned value gets the result when the test has ended. */
function tryB(node: Node, arena: Arena): { result?: TrialResult | undefined } {
  const b = node.engine.member("b");
  assert(b);
  const trial: { result?: TrialResult | undefined } = {};
  node.engine.startConnectivityTest(b.node, (result) => trial.result = result);
  arena.perform(node);
  return trial;
}

Deno.test("a connectivity test finds all paths open although this process stood still meanwhile", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node, Node];
  const trial = tryB(a, arena);
  // The timers are late, and come before the answers that have arrived by now.
  arena.nowMs += 5_000;
  a.engine.handleTimeout();
  arena.perform(a);
  arena.runUntil(() => trial.result !== undefined, 5_000);
  const { shortMs, longMs, stream } = trial.result ?? {};
  assert.ok(shortMs !== undefined && longMs !== undefined);
  assert.equal(stream, "answered");
});

Deno.test("a connectivity test says which paths are blocked", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node, Node];
  const trial = (): TrialResult => {
    const trial = tryB(a, arena);
    arena.runUntil(() => trial.result !== undefined, 5_000);
    return trial.result as TrialResult;
  };
  arena.block = ({ kind }) => kind === "stream";
  const { shortMs, stream } = trial();
  assert.deepEqual([shortMs !== undefined, stream], [true, "failed"]);
  arena.block = () => false;
  arena.refuse = () => true;
  assert.equal(trial().stream, "refused");
});

Deno.test("a connectivity test counts how many pings are lost", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node, Node];
  const pings = () => {
    const trial = tryB(a, arena);
    arena.runUntil(() => trial.result !== undefined, 5_000);
    return trial.result?.pings ?? { sent: 0, answered: 0, lost: 0 };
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
