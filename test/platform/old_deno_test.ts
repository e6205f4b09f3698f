import assert from "node:assert/strict";
import pinned from "../../build/deno/package.json" with { type: "json" };
import { warnOfOldDeno } from "../../lib/platform/old_deno.ts";

function warnings(job: "run" | "build", version: string): string[] {
  const lines: string[] = [];
  warnOfOldDeno(job, version, (line) => lines.push(line));
  return lines;
}

Deno.test("warnOfOldDeno() names the pinned Deno if this one is too old for the job", () => {
  for (const lines of [warnings("run", "2.4.4"), warnings("build", "2.6.3")]) {
    assert.equal(lines.length, 1);
    assert.ok(lines[0]?.includes(`npx -y deno@${pinned.dependencies.deno}`));
  }
});

Deno.test("warnOfOldDeno() is silent about versions that work, and later ones", () => {
  assert.deepEqual(warnings("run", "2.6.3"), []);
  for (const version of ["2.7.14", "2.10.0", "3.0.0-rc.1", "2.9.6+1a2b3c4"]) {
    assert.deepEqual(warnings("build", version), [], version);
  }
});
