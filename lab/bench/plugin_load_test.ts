import assert from "node:assert/strict";
import { measure } from "./plugin_load.ts";

Deno.test({
  name: "a plug-in renders at most once for each published list",
  // CPU time is read from /proc.
  ignore: Deno.build.os !== "linux",
  async fn() {
    const folder = await Deno.makeTempDir();
    const load = { members: 50, changesPerSecond: 500, seconds: 0.5 };
    for (const unrest of ["tags", "leaves"] as const) {
      const entry = { use: "servers-file", file: `${folder}/servers` };
      const cost = await measure({ ...load, unrest }, entry);
      assert.equal(cost.changes, 250);
      assert.ok(cost.renders <= cost.lists + 1, JSON.stringify(cost));
    }
    await Deno.remove(folder, { recursive: true });
  },
});
