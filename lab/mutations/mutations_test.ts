/** The mutations still apply to the code, and one is detected. `deno task mutations` tries all. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { lacks, lacksAbility } from "../../test/tools/programs.ts";
import { ROOT, runTask } from "../../test/tools/run.ts";
import { applyMutation, LAYERS } from "./layers.ts";

for (const [room, mistakes] of Object.entries(LAYERS)) {
  Deno.test(`the mutations of ${room} apply to the code`, () => {
    assert.ok(mistakes.length >= 5);
    for (const mistake of mistakes) {
      const text = Deno.readTextFileSync(join(ROOT, mistake.file));
      assert.notEqual(applyMutation(text, mistake), text);
      for (const path of mistake.tests) Deno.statSync(join(ROOT, path));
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
