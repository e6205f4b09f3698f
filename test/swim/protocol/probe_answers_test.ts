/**
 * How a node answers pings; see section 4.3 of `docs/internals/protocol/memberlist.md` and
 * `replies.ts`.
 */

import assert from "node:assert/strict";
import { addressOf, LoneEngine, pingFrom, suspect } from "./lone_engine.ts";

Deno.test("an ack carries the payload of the layer above, unless the ping states a false address", () => {
  const a = new LoneEngine("b");
  a.host.ackPayload = () => Uint8Array.of(42);
  a.receive(pingFrom("b"), addressOf("b"));
  a.receive(pingFrom("y"), addressOf("z"));
  assert.deepEqual(a.sent("ack").map(({ to, payload }) => [to, [...payload]]), [
    [addressOf("b"), [42]],
    [addressOf("z"), []],
  ]);
});

Deno.test("a ping for another name gets a warning instead of an ack", () => {
  const a = new LoneEngine("b");
  a.receive({ ...pingFrom("b"), node: "z" });
  assert.deepEqual(a.sent("ack"), []);
  assert.deepEqual(a.logs(/ping/), [
    "WARN Got ping for unexpected node 'z' from=10.0.0.2:7946",
  ]);
});

Deno.test("a member's ping ends its crash check only if it comes from the member's address", () => {
  const a = new LoneEngine("b", { hasExtensions: true, crashEvidence: true });
  a.receive(suspect("b", 1));
  a.receive(pingFrom("b"), addressOf("z"));
  assert.equal(a.engine.metrics.verificationsAnswered.value, 0);
  a.receive(pingFrom("b"), addressOf("b"));
  assert.equal(a.engine.metrics.verificationsAnswered.value, 1);
});

Deno.test("an unknown peer's ping starts a push/pull only if the ping is answered", () => {
  const rows = [
    [[pingFrom("z")], [addressOf("z")]],
    [[{ ...pingFrom("z"), node: "y" }], []],
    // Only one ping of a packet is answered.
    [[pingFrom("b"), pingFrom("z")], []],
  ] as const;
  for (const [pings, dialed] of rows) {
    const profile = { pushPullIntervalMs: 600_000 };
    const a = new LoneEngine("b", { hasExtensions: true, profile });
    a.receive([...pings], addressOf("z"));
    a.advance(10_000);
    assert.deepEqual(a.outputs("dial").map(({ to }) => to), dialed);
  }
});

Deno.test("without the eager push, an ack carries broadcasts that were never sent", () => {
  const a = new LoneEngine("b");
  a.receive([suspect("b", 1), pingFrom("b")]);
  assert.deepEqual(a.sent("suspect").map(({ to }) => to), [addressOf("b")]);
});
