/** Each task that runs a program of `lab/` is in the table of `README.md`, with its short form. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { tablesOf } from "../build/markdown.ts";
import { ROOT } from "../test/tools/run.ts";

function read(path: string): string {
  return Deno.readTextFileSync(join(ROOT, path));
}

function codeIn(cell: string): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map(([, code = ""]) => code);
}

const [, ...ROWS] = tablesOf(read("lab/README.md"))
  .find(([header]) => header?.[0] === "`deno task`") ?? [];

Deno.test("the README has a row for each task of lab/, and for no other", () => {
  const { tasks } = JSON.parse(read("deno.json"));
  const ofLab = Object.entries<string>(tasks)
    .filter(([, command]) => command.includes(" lab/"))
    .map(([name]) => name);
  const named = ROWS.flatMap(([task = ""]) => codeIn(task));
  assert.ok(ofLab.length > 0);
  assert.deepEqual(named.toSorted(), ofLab.toSorted());
});

Deno.test("each task of lab/ has a short form in the suite", () => {
  for (const [task, , shortForms = ""] of ROWS) {
    const files = codeIn(shortForms);
    assert.ok(files.length > 0, `${task} has none`);
    for (const file of files) {
      assert.match(file, /_test\.ts$/);
      assert.match(read(`lab/${file}`), /\bassert\b/, file);
    }
  }
});
