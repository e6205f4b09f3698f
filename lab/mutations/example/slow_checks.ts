/**
 * A test that catches what `checks.ts` misses. The name of this file keeps it out of the suite.
 *
 * @slow only so that `--quick` leaves it out
 */

import assert from "node:assert/strict";
import { fee } from "./fees.ts";

Deno.test("people of 18 pay as adults", () => {
  assert.equal(fee(18), 10);
});
