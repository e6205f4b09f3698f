/** The README's commands with the oldest Deno that may build, from npm. */

import assert from "node:assert/strict";
import { OLDEST_DENO } from "../../lib/platform/old_deno.ts";
import { lacksRegistry } from "../tools/fetched.ts";
import { tempFolder } from "../tools/folder.ts";
import { type Outcome, ROOT, run } from "../tools/run.ts";

Deno.test({
  name: "the oldest Deno builds a working executable, and refuses the tests",
  ignore: await lacksRegistry(),
  fn: async () => {
    using folder = tempFolder({});
    const installed = await run([
      ...["npm", "install", "--no-global", "--ignore-scripts", "--no-audit"],
      ...[`--prefix=${folder.at("npm")}`, `deno@${OLDEST_DENO.build}`],
    ]);
    assert.equal(installed.code, 0, installed.stderr);
    const packages = folder.at("npm/node_modules/@deno");
    const [native] = Deno.readDirSync(packages);
    const deno = `${packages}/${native?.name}/deno`;
    Deno.chmodSync(deno, 0o755);
    const env = {
      // Other tests use the shared cache meanwhile, with another version.
      DENO_DIR: folder.at("cache"),
      // A registry may have a certificate of a private CA.
      DENO_TLS_CA_STORE: "mozilla,system",
    };
    const task = (...args: string[]): Promise<Outcome> =>
      run([deno, "task", ...args], { cwd: ROOT, env });

    // The build ends with a cluster of two agents.
    const built = await task("compile", `--output=${folder.at("serf")}`);
    assert.equal(built.code, 0, built.stderr);
    assert.match(built.stdout + built.stderr, /It works/);

    const { code, stderr } = await task("test", "test/kit");
    assert.equal(code, 1);
    assert.ok(stderr.includes(`and this is ${OLDEST_DENO.build}.`), stderr);
  },
});
