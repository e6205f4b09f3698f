/** The package as JSR takes it. */

import assert from "node:assert/strict";
import { join } from "node:path";
import manifest from "../../deno.json" with { type: "json" };
import { writeScripts } from "../../build/library.ts";
import {
  copyPackages,
  HAS_RUN_TIMES,
  pathOf,
  RUN_TIMES,
} from "../platform/run_times.ts";
import { ROOT, run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";

const PROGRAM = `
  import { SerfNode } from "./lib/mod.js";
  const node = await SerfNode.start({ name: "a", bind: "127.0.0.1:0" });
  node.respondTo("load", () => "0.31");
  const { responses } = await node.query("load").collect();
  for (const { from, text } of responses) console.info(from + ": " + text);
  await node.shutdown();`;

// `deno publish --dry-run` would check more, but it downloads JSR's own program.
Deno.test("the package has types that need no inference, as JSR requires", async () => {
  const entries = Object.values(manifest.exports);
  const { code, stderr } = await run([
    ...[Deno.execPath(), "lint", "--rules-include=no-slow-types"],
    ...entries.map((path) => join(ROOT, path)),
  ], { env: { NO_COLOR: "1" } });
  assert.equal(code, 0, stderr);
  assert.match(stderr, new RegExp(`Checked ${entries.length} files`));
});

/** JSR gives Node and Bun each source file as JavaScript, and one manifest for all. */
for (const name of RUN_TIMES) {
  Deno.test(`the source finds its platform on ${name}`, {
    ignore: !HAS_RUN_TIMES,
  }, async () => {
    using project = tempFolder();
    writeScripts(ROOT, ["lib/mod.ts"], project.path);
    copyPackages(project.path);
    Deno.writeTextFileSync(
      join(project.path, "package.json"),
      JSON.stringify({
        type: "module",
        imports: { "#platform": "./lib/platform/mod.js" },
      }),
    );
    Deno.writeTextFileSync(join(project.path, "program.js"), PROGRAM);
    const { stdout, stderr } = await run([
      await pathOf(name),
      join(project.path, "program.js"),
    ]);
    assert.equal(stdout, "a: 0.31\n", stderr);
  });
}
