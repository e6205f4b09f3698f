import assert from "node:assert/strict";
import { riseOf } from "./soak.ts";

Deno.test("riseOf() returns the rise of a straight line", () => {
  for (const flat of [[], [5], [3, 3, 3]]) assert.equal(riseOf(flat), 0);
  assert.equal(riseOf([1, 2, 3, 4]), 3);
  assert.ok(riseOf([9, 1, 9, 1, 9, 1]) < 0);
  const noisy = Array.from({ length: 60 }, (_, i) => 80 + i / 6 + i * 7 % 5);
  assert.ok(Math.abs(riseOf(noisy) - 9.8) < 1);
});
