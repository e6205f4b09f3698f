/** The mutations still apply to the code, and one is detected. `deno task mutations` tries all. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { lacks, lacksAbility } from "../../test/tools/programs.ts";
import { ROOT, runTask } from "../../test/tools/run.ts";
import { applyMutation, LAYERS } from "./layers.ts";

for (const [layer, mutations] of Object.entries(LAYERS)) {
  Deno.test(`the mutations of ${layer} apply to the code`, () => {
    assert.ok(mutations.length >= 5);
    for (const mutation of mutations) {
      const text = Deno.readTextFileSync(join(ROOT, mutation.file));
      assert.notEqual(applyMutation(text, mutation), text);
      for (const path of mutation.tests) Deno.statSync(join(ROOT, path));
    }
  });
}

Deno.test("the mutations task mutates a copy, and a test detects it", {
  ignore: lacks("git") ||
    lacksAbility("a checkout of Git", existsSync(join(ROOT, ".git"))),
}, async () => {
  const effect = "a metric whose name has a colon is lost in statsd";
  const { code, stdout, stderr } = await runTask("mutations", [
    "agent",
    `-only=${effect}`,
  ]);
  assert.deepEqual([code, stdout], [0, `found   agent: ${effect}\n`], stderr);
});
