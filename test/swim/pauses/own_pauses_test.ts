import assert from "node:assert/strict";
import { OwnPauses } from "../../../lib/swim/pauses/own_pauses.ts";

Deno.test("a short pause does not hide the backlog of a long one just before it", () => {
  const pauses = new OwnPauses();
  pauses.detect(60_000, 50_000);
  assert.equal(pauses.waitedMs(60_000), 50_000);
  pauses.detect(60_500, 1_500);
  assert.equal(pauses.waitedMs(60_500), 50_000);
  assert.equal(pauses.waitedMs(70_000), 0, "the backlog has been read");
  pauses.detect(70_000, 1_500);
  assert.equal(pauses.waitedMs(70_000), 1_500);
});
