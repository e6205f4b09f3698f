import assert from "node:assert/strict";
import { initialLevels } from "../../../lib/parts/checks/initial_levels.ts";
import { specOf } from "./timeline.ts";

Deno.test("checks begin as unknown, except after a planned restart", () => {
  const specs = ["old", "unrun", "new"].map((name) => specOf({ name }));
  const levels = (notes: Parameters<typeof initialLevels>[1]) =>
    [...initialLevels(specs, notes).values()].join();
  assert.equal(levels(undefined), "unknown,unknown,unknown");
  const checks = { old: "warning", unrun: "unknown" };
  assert.equal(levels({ checks }), "warning,unknown,passing");
});
