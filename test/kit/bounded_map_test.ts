import assert from "node:assert/strict";
import { putNewest } from "../../lib/kit/bounded_map.ts";

Deno.test("putNewest() forgets the entries that were put in longest ago", () => {
  const map = new Map([["x", 0], ["y", 0], ["z", 0]]);
  putNewest(map, "x", 1, 3);
  assert.deepEqual([...map], [["y", 0], ["z", 0], ["x", 1]]);
  putNewest(map, "w", 2, 2);
  assert.deepEqual([...map], [["x", 1], ["w", 2]]);
});
