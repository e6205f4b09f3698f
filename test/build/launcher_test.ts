import assert from "node:assert/strict";
import { HIDDEN_VARIABLES } from "../../lib/platform/launcher.ts";

Deno.test("the internals describe each variable that a launcher hides", () => {
  const page = Deno.readTextFileSync(
    new URL("../../docs/internals/packaging.md", import.meta.url),
  );
  const missing = HIDDEN_VARIABLES.filter((name) =>
    !page.includes(`\`${name}\``)
  );
  assert.deepEqual(missing, []);
});
