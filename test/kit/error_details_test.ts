import assert from "node:assert/strict";
import { errorDetails } from "../../lib/kit/error_details.ts";

Deno.test("errorDetails() has a stack only for a bug", async () => {
  const refusal = await Deno.open("/no/such/file").catch((error) => error);
  const inner = new Error("Cannot read", { cause: refusal });
  assert.equal(
    errorDetails(new Error("Cannot start", { cause: inner })),
    "Cannot start",
  );
  const bug = new TypeError("a bug");
  bug.cause = bug;
  assert.match(errorDetails(bug), /^TypeError: a bug\n +at /);
  assert.equal(errorDetails("text"), "text");
});
