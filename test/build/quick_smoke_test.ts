/**
 * The smoke test at the end of a build. The running Deno stands in for the runtime of
 * `deno compile`, which gives a complete file that does not run our program.
 */

import assert from "node:assert/strict";
import { isSelfExtracting } from "../../build/self_extracting.ts";
import { smokeTest } from "../../build/quick_smoke.ts";
import { tempFolder } from "../tools/folder.ts";
import { lacks, lacksOwnMounts } from "../tools/programs.ts";
import { type Outcome, run } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";
import { namesIn } from "./workshop.ts";

function compileBroken(...flags: readonly string[]): Promise<Outcome> {
  return run([Deno.execPath(), "run", "-A", "build/main.ts", ...flags], {
    // The token is that of the user's own cluster.
    env: { DENORT_BIN: Deno.execPath(), SERF_RPC_AUTH: "other" },
  });
}

Deno.test("a build replaces a compiled file that fails by a self-extracting one", async () => {
  using folder = tempFolder();
  const { code, stdout, stderr } = await compileBroken(
    `-output=${folder.at("serf")}`,
  );
  assert.equal(code, 0, stderr);
  assert.match(
    stdout,
    /^The file of deno compile does not work: the first agent does not start\n.+^Building a self-extracting file instead\n.* MB\nIt works: /ms,
  );
  assert.ok(isSelfExtracting(folder.at("serf")));
  assert.deepEqual(namesIn(folder.path), ["serf"]);
});

Deno.test("-compiled fails with its file, and keeps the older one", async () => {
  using folder = tempFolder({ serf: "old" });
  const { code, stdout, stderr } = await compileBroken(
    "-compiled",
    `-output=${folder.at("serf")}`,
  );
  assert.equal(code, 1);
  assert.match(stderr, /^The new file does not work: .*add -no-trial$/ms);
  assert.doesNotMatch(stdout, /It works/);
  assert.equal(Deno.readTextFileSync(folder.at("serf")), "old");
  assert.deepEqual(namesIn(folder.path), ["serf"]);
});

Deno.test("smokeTest() demands the answers of both agents", async () => {
  using folder = tempFolder();
  const script = `#!/bin/sh
    [ "$1" != query ] || { echo "one ok 1ms good day from one"; exit; }
    exec ${SERF.map((word) => `'${word}'`).join(" ")} "$@"`;
  Deno.writeTextFileSync(folder.at("serf"), script, { mode: 0o755 });
  await assert.rejects(smokeTest(folder.at("serf")), {
    name: "SmokeTestError",
    message: /^the agents do not answer a query\n.*Log of one:.*Log of two:/s,
  });
});

Deno.test({
  name: "smokeTest() does not blame the file for the machine",
  ignore: lacks("unshare") || lacksOwnMounts(),
  async fn() {
    using folder = tempFolder();
    const smokeCommand = [
      ...[Deno.execPath(), "eval"],
      `import { smokeTest } from "./build/quick_smoke.ts";
      console.log(await smokeTest("/bin/false"));`,
    ];
    const offline = await run(["unshare", "-n", ...smokeCommand]);
    assert.match(offline.stdout, /^Smoke test skipped, because no port of 127/);
    const mount = 'mount -t tmpfs -o noexec none "$TMPDIR" && exec "$@"';
    const hardened = await run(
      ["unshare", "-m", "sh", "-c", mount, "sh", ...smokeCommand],
      { env: { TMPDIR: folder.path } },
    );
    assert.match(
      hardened.stdout,
      /^Smoke test skipped, because programs cannot run/,
    );
  },
});
