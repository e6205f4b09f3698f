import assert from "node:assert/strict";
import { SortedList } from "../../lib/kit/sorted_list.ts";
import { fc } from "../properties.ts";

const isBefore = (a: number, b: number) => a < b;

Deno.test("SortedList does what a sorted array does", async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(fc.integer({ min: 0, max: 5_000 }), {
        maxLength: 1_500,
        size: "max",
      }),
      fc.array(fc.integer({ min: -1, max: 5_001 }), {
        maxLength: 1_500,
        size: "max",
      }),
      (items, limits) => {
        const list = new SortedList(isBefore);
        for (const item of items) list.add(item);
        let model = [...items].sort((a, b) => a - b);
        for (const limit of limits) {
          const expected = model.findLast((item) => item <= limit);
          assert.equal(list.findLast((item) => item <= limit), expected);
          if (expected !== undefined) list.delete(expected);
          model = model.filter((item) => item !== expected);
          const [other] = model.splice(limit % 7, 1);
          if (other !== undefined) list.delete(other);
          assert.deepEqual([list.first, list.last], [model[0], model.at(-1)]);
        }
      },
    ),
    { numRuns: 20 },
  );
});
