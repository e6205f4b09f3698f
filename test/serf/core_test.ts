import assert from "node:assert/strict";
import { Parts } from "../tools/serf/parts.ts";

Deno.test("SerfCore ends each request once, and those that are left with a shutdown", () => {
  const { core } = new Parts();
  const [first, second] = [core.begin({ contacted: 0 }), core.begin()];
  core.finish(second, { error: "no" });
  core.finish(second);
  core.abandon("over");
  core.abandon("over");
  assert.deepEqual(core.drain(), [
    { kind: "done", operation: second, error: "no" },
    { kind: "done", operation: first, contacted: 0, error: "over" },
  ]);
});

Deno.test("SerfCore forgets a query that was refused", () => {
  const parts = new Parts();
  assert.throws(() => parts.queries.ask({ name: "q", relayFactor: 256 }));
  parts.core.abandon("over");
  assert.deepEqual(parts.takeReplies(), []);
});
