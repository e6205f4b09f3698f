import assert from "node:assert/strict";
import { Parts } from "../../tools/serf/parts.ts";
import { query } from "./queries.ts";

Deno.test("internal queries never reach the application, but are acked", () => {
  const parts = new Parts();
  for (const [id, name] of ["_serf_ping", "_serf_nope", "_serf_"].entries()) {
    assert.ok(
      parts.queries.handleQuery(query(5n, id, { name, flags: 1 }), ""),
    );
  }
  assert.deepEqual(parts.takeEvents(), []);
  assert.equal(parts.answersSent.length, 3);
  assert.deepEqual(parts.takeLog(), [
    "[WARN] serf: Unhandled internal query 'nope'",
    "[WARN] serf: Unhandled internal query ''",
  ]);
});
