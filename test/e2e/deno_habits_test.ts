/** What a Deno user types without reading the manual either works, or says what to type. */

import assert from "node:assert/strict";
import { tempFolder } from "../tools/folder.ts";
import { ROOT, run } from "../tools/run.ts";

const DENO = Deno.execPath();
const CONFIG = Deno.readTextFileSync(`${ROOT}/deno.json`);

Deno.test("a bare `deno test` runs no test, and names the task", async () => {
  const { code, stdout } = await run([DENO, "test", "--no-check"], {
    env: { NO_COLOR: "1" },
  });
  assert.equal(code, 1);
  assert.match(stdout, /Run `deno task test`/);
  assert.match(stdout, / 0 passed \| 1 failed /);
});

Deno.test("a bare `deno check` ignores what a build has written", async () => {
  using project = tempFolder({
    "deno.json": JSON.stringify({ exclude: JSON.parse(CONFIG).exclude }),
    "main.ts": "export {};",
    "dist/npm/mod.d.ts": "export const wrong: Unknown;",
  });
  const { code, stderr } = await run([DENO, "check"], { cwd: project.path });
  assert.equal(code, 0, stderr);
});

Deno.test("an agent without UDP, as after `deno install -g`, names the documented command", async () => {
  const { imports, nodeModulesDir } = JSON.parse(CONFIG);
  using folder = tempFolder({
    "deno.json": JSON.stringify({ imports, nodeModulesDir, lock: false }),
  });
  const { code, stdout, stderr } = await run([
    ...[DENO, "run", "-A", `--config=${folder.at("deno.json")}`, "main.ts"],
    ...["agent", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"],
  ]);
  assert.equal(code, 1);
  const [command] = /deno install .*/.exec(stdout + stderr) ??
    assert.fail(stdout + stderr);
  const page = Deno.readTextFileSync(`${ROOT}/docs/reference/install.md`);
  assert.ok(page.includes(`\`${command}\``), command);
});
