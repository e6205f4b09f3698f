/** The table of changed options is complete. This file starts no program. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { KIND_NAMES, loadKind } from "../../../lib/parts/plugins/registry.ts";
import { EXEMPTIONS, TABLE } from "../../e2e/changed_options/table.ts";

const WITH_ROW: readonly string[] = Object.values(TABLE).flat().flatMap(
  ({ entry, rows }) => rows.map(({ option }) => `${entry.use}.${option}`),
);

Deno.test("each option of each kind has either a row or a reason", async () => {
  const kinds = await Promise.all(KIND_NAMES.map(loadKind));
  const withoutRow = kinds
    .flatMap(({ name, options }) =>
      ["where", ...Object.keys(options)].map((option) => `${name}.${option}`)
    )
    .filter((option) => !WITH_ROW.includes(option));
  assert.deepEqual(withoutRow.sort(), Object.keys(EXEMPTIONS).sort());
});

Deno.test("the keys that only the agent reads have a row for some kind", () => {
  for (const key of ["use", "name"]) {
    assert.ok(WITH_ROW.some((option) => option.endsWith(`.${key}`)), key);
  }
});

Deno.test("each group of rows is played", () => {
  for (const group of Object.keys(TABLE)) {
    const path = fileURLToPath(
      new URL(`../../e2e/changed_options/${group}_test.ts`, import.meta.url),
    );
    assert.ok(
      Deno.readTextFileSync(path).includes(`testRows(TABLE.${group})`),
      path,
    );
  }
});
