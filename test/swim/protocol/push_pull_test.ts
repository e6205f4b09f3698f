/** Tests for push/pulls: what they repair, and when they are refused. */

import assert from "node:assert/strict";
import { EXTRA_PUSH_PULLS } from "../../../lib/swim/limits.ts";
import { Arena, feed, type Node } from "../arena.ts";

Deno.test("a push/pull with an incompatible member is refused as a whole", () => {
  const arena = new Arena();
  const a = arena.add("a", { delegateVersion: { min: 2, max: 5, current: 5 } });
  const b = arena.add("b", { delegateVersion: { min: 6, max: 7, current: 6 } });
  const join = arena.join(b, [a.address]);
  arena.advance(50);
  assert.equal(a.stateOf("b"), undefined);
  assert.match(
    join.outcome?.errors[0] ?? "",
    /delegate protocol version \(5\) is incompatible: \[6, 5\]/,
  );
});

Deno.test("a member that returns is believed by those who remember its departure", () => {
  const arena = new Arena();
  const [a, b, c] = arena.cluster(["a", "b", "c"]) as [Node, Node, Node];
  arena.crash(c);
  arena.runUntil(() => a.stateOf("c") === "dead", 60_000);
  const { incarnation = 0 } = a.engine.member("c") ?? {};
  arena.advance(40_000);
  assert.equal(a.stateOf("c"), undefined);
  const dead = { kind: "dead", incarnation, node: "c", from: "a" } as const;
  const back = arena.add("c");
  back.engine.join([{ address: a.address }]);
  arena.perform(back);
  arena.advance(100);
  feed(arena, b, dead);
  assert.equal(a.stateOf("c"), "alive");
  assert.equal(
    b.stateOf("c"),
    "alive",
    "the old claim does not count any more",
  );
});

Deno.test("a node asks a member that it does not know for its state", () => {
  const names = ["a", "b", "c", "d", "e", "f", "g"];
  // Others ping it, or remember its death, or have to look whether it is back.
  for (
    const [state, downMs] of [
      ["alive", 0],
      ["dead", 100],
      ["dead", 5_000],
    ] as const
  ) {
    const arena = new Arena();
    const [a, b] = arena.cluster(names) as [Node, Node];
    arena.advance(10_000);
    arena.crash(a);
    arena.runUntil(() => b.stateOf("a") === state, 60_000);
    arena.advance(downMs);
    // It knows nobody and asks nobody, as the first seed of a cluster.
    const again = arena.add("a", { ip: "10.0.0.1" });
    const startMs = arena.nowMs;
    arena.runUntil(() => again.engine.liveCount === names.length, 60_000);
    const tookMs = arena.nowMs - startMs;
    assert.ok(tookMs < 6_000, `${state}, ${downMs}: ${tookMs} ms`);
  }
});

Deno.test("unknown peers cannot make a node dial without limit", () => {
  const arena = new Arena();
  const a = arena.add("a");
  const ping = (number: number) =>
    feed(arena, a, {
      kind: "ping",
      seqNo: number,
      node: "a",
      sourceNode: `stranger${number}`,
      sourceAddr: Uint8Array.of(10, 1, 1, 1),
      sourcePort: 7946,
    });
  for (let number = 0; number < 1_000; number++) {
    ping(number);
    arena.advance(100);
  }
  const dials = arena.dials.length;
  const { burst, perSecond } = EXTRA_PUSH_PULLS;
  assert.ok(
    dials > 0 && dials <= burst + 100 * perSecond,
    `${dials} dials in 100 s`,
  );
  assert.ok(arena.dials.every(({ to }) => to === "10.9.9.9:7946"));
});
