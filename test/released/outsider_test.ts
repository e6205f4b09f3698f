/**
 * Projects that were set up as the page of a release said can use today's checkout.
 *
 * Method: an empty directory beside the checkout gets the `deno.json` of that page (`project.json`)
 * and the programs of the release. So Deno has its default options, and knows nothing of this
 * repository's. It may download nothing. Releases with the same `deno.json` share a directory,
 * because each check takes seconds.
 *
 * Projects with a `package.json` are in `test/packaging/library_test.ts`, which packs the library.
 */

import assert from "node:assert/strict";
import { VERSION } from "../../lib/kit/version.ts";
import { tempFolder } from "../tools/folder.ts";
import { ROOT } from "../tools/run.ts";
import { checkPrograms, readReleases } from "./releases.ts";

interface Project {
  readonly imports?: Readonly<Record<string, string>>;
}

/**
 * The only change that the upgrade notes ask for: a range of versions that ends before this one
 * must go, because Deno would ask the public registry for the name.
 */
function upgraded(project: Project): Project {
  const { imports, ...withoutImports } = project;
  const series = VERSION.slice(0, VERSION.lastIndexOf(".") + 1);
  return imports?.["@serf/serf"]?.includes(`@^${series}`)
    ? project
    : withoutImports;
}

const RELEASES_BY_PROJECT = Map.groupBy(
  readReleases<Project>("project.json"),
  ([, project]) => JSON.stringify(upgraded(project)),
);

for (const [project, group] of RELEASES_BY_PROJECT) {
  const releases = group.map(([release]) => release);
  Deno.test(`a project on Deno works that began with ${releases.join(", ")}`, async () => {
    using folder = tempFolder({ "app/deno.json": project });
    Deno.symlinkSync(ROOT, folder.at("serf"));
    await checkPrograms(folder.at("app"), releases);
  });
}

Deno.test("the deno.json of today's page is among those, and names no registry", () => {
  const page = Deno.readTextFileSync(`${ROOT}/docs/reference/library.md`);
  const [, shown = ""] = /^```json\n([^`]*)```/m.exec(page) ?? [];
  assert.ok(RELEASES_BY_PROJECT.has(JSON.stringify(JSON.parse(shown))), shown);
  assert.doesNotMatch(page, /(jsr|npm):@serf|npx serf/);
});
