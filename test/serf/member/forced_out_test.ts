/** A member that left by itself is expected back, in whatever order its messages arrive. */

import assert from "node:assert/strict";
import { encodeMessage } from "../../../lib/wire/messages.ts";
import { encodeSerfMessage } from "../../../lib/wire/serf_messages.ts";
import { joined, type Node } from "../../tools/serf/cluster.ts";

type Step = "leave" | "crash" | "intent" | "departure" | "wait";

/** Whether a expects b back. An intent is a new one, and each departure is the same. */
function isExpectedAfter(steps: readonly Step[]): boolean {
  const { cluster, nodes } = joined(["a", "b", "c"]);
  const [a, b] = nodes as [Node, Node];
  const receive = (bytes: Uint8Array) =>
    cluster.call(
      a,
      (engine, nowMs) => engine.handlePacket("10.0.0.3:7946", bytes, nowMs),
    );
  for (const [i, step] of steps.entries()) {
    if (step === "leave") {
      cluster.finish(
        b,
        cluster.call(b, (engine, nowMs) => engine.leave(nowMs)),
      );
    }
    if (i === 0) cluster.crash(b);
    if (step === "intent") {
      const ltime = BigInt(100 + i);
      const body = encodeSerfMessage({
        kind: "leave",
        ltime,
        node: "b",
        prune: false,
      });
      receive(encodeMessage({ kind: "user", body }));
    } else if (step === "departure") {
      receive(
        encodeMessage({ kind: "dead", incarnation: 9, node: "b", from: "b" }),
      );
    } else cluster.run(30_000);
  }
  assert.ok(a.statuses().includes("b: left"));
  return [...a.engine.awaySince("left")].some(([name]) => name === "b");
}

const CASES: readonly (readonly [boolean, ...Step[]])[] = [
  [true, "leave", "intent", "departure"],
  [true, "leave", "departure", "intent"],
  [true, "crash", "intent", "departure"],
  [true, "crash", "departure", "intent"],
  [true, "departure", "intent"],
  [false, "leave", "intent"],
  [false, "crash", "intent"],
  [false, "departure", "wait", "intent"],
  [false, "departure", "intent", "intent"],
  [false, "leave", "intent", "departure", "intent", "departure"],
];

for (const [isExpected, ...steps] of CASES) {
  Deno.test(`${steps.join(", ")} is ${isExpected ? "an own" : "a forced"} leave`, () => {
    assert.equal(isExpectedAfter(steps), isExpected);
  });
}
