/** Weak tests of `fees.ts`. The name of this file keeps it out of the suite. */

import assert from "node:assert/strict";
import { fee } from "./fees.ts";

Deno.test("children pay nothing, and adults pay 10", () => {
  assert.deepEqual([fee(5), fee(40)], [0, 10]);
});

Deno.test("a test that always fails catches nothing", async (test) => {
  await test.step("step", () => assert.equal(fee(18), 11));
});
