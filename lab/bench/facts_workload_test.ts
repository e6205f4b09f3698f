import assert from "node:assert/strict";
import { storm } from "./facts_workload.ts";

Deno.test("facts change nothing that an engine does", () => {
  const [on, off] = [2_048, 0].map((factsMax) =>
    storm({ factsMax, seconds: 4 })
  );
  assert.equal(on?.hash, off?.hash);
  assert.equal(off?.facts, 0);
  assert.ok((on?.facts ?? 0) > 500);
});
