/** What happens to the bodies on a disk. Members that exchange them: `fetcher_test.ts`. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { tempFolder } from "../../tools/folder.ts";
import { run } from "../../tools/run.ts";

Deno.test("a body is not deleted because too many files are open", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const body = "x".repeat(1_000);
  const sha256 = createHash("sha256").update(body).digest("hex");
  using folder = tempFolder({ [sha256]: body });
  const program = fileURLToPath(new URL("short_of_files.ts", import.meta.url));
  const { stdout } = await run([
    ...["sh", "-c", 'ulimit -n 100; exec "$@"', "sh"],
    ...[Deno.execPath(), "run", "-A", "--no-check", program],
    ...[folder.path, sha256],
  ]);
  assert.deepEqual(JSON.parse(stdout), {
    whileShort: [false, false],
    afterwards: 1_000,
  });
});
