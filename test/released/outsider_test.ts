/**
 * A project that was set up as the manual of the last release says can use today's checkout.
 *
 * Method: an empty directory beside the checkout gets the `deno.json` of that manual
 * (`project.json`) and the programs of the release. So Deno has its default options, and knows
 * nothing of this repository's. It may download nothing.
 *
 * Projects with a `package.json` are in `test/packaging/library_test.ts`, which packs the library.
 */

import assert from "node:assert/strict";
import { tempFolder } from "../tools/folder.ts";
import { ROOT } from "../tools/run.ts";
import { checkPrograms, readRecorded } from "./releases.ts";

const PROJECT: unknown = readRecorded("project.json");

Deno.test("a project on Deno that began with the last release works", async () => {
  using folder = tempFolder({ "app/deno.json": JSON.stringify(PROJECT) });
  Deno.symlinkSync(ROOT, folder.at("serf"));
  await checkPrograms(folder.at("app"));
});

Deno.test("today's page has the same deno.json, and names no registry", () => {
  const page = Deno.readTextFileSync(`${ROOT}/docs/reference/library.md`);
  const [, shown = ""] = /^```json\n([^`]*)```/m.exec(page) ?? [];
  assert.deepEqual(JSON.parse(shown), PROJECT);
  assert.doesNotMatch(page, /(jsr|npm):@serf|npx serf/);
});
