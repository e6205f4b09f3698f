/** What `docs/reference/checks.md` says about options is so. */

import assert from "node:assert/strict";
import { CHECK_KINDS, readCheck } from "../../../lib/parts/checks/entry.ts";
import { formatDuration } from "../../../lib/kit/duration.ts";
import { isMap, readJson } from "../../../lib/kit/json_reader.ts";

const PAGE = await Deno.readTextFile(
  new URL("../../../docs/reference/checks.md", import.meta.url),
);

Deno.test("the example of the page is valid", () => {
  const [, example = ""] = /```json\n(.*?)```/s.exec(PAGE) ?? [];
  const { value } = readJson(example);
  const checks = isMap(value) ? value.get("checks") : undefined;
  assert.ok(Array.isArray(checks));
  assert.deepEqual(
    checks.map((each) => readCheck(each as Map<string, never>).target.kind),
    ["http", "tcp", "exec", "ttl"],
  );
});

Deno.test("the page has each option, with its default", () => {
  const options = Object.assign({}, ...Object.values(CHECK_KINDS));
  for (
    const [key, { type, default: value }] of Object.entries<
      { readonly type: string; readonly default?: unknown }
    >(options)
  ) {
    if (key === "name") continue;
    const row = new RegExp(`^\\| \`${key}\` +\\| (.*?) +\\|`, "m").exec(PAGE);
    assert.ok(row !== null, `${key} has no row`);
    if (value === undefined || value instanceof Map) continue;
    const shown = type === "duration"
      ? formatDuration(value as number)
      : `${value}`;
    assert.equal(row[1]?.replace(/[`"]/g, ""), shown, key);
  }
});
