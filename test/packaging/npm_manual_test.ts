/**
 * The commands of the manual with npm 12, which by default refuses git URLs and runs no install
 * scripts. The package here has the real launcher around a small program, since a build takes
 * long. `npm_test.ts` installs the real one.
 */

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { startScript } from "../../build/start_script.ts";
import pinned from "../../build/deno/package.json" with { type: "json" };
import manifest from "../../package.json" with { type: "json" };
import { HAS_RUN_TIMES, pathOf } from "../platform/run_times.ts";
import { fetched, lacksRegistry } from "../tools/fetched.ts";
import { tempFolder } from "../tools/folder.ts";
import { ROOT, run } from "../tools/run.ts";
import { read } from "./tools.ts";

const NPM = "npm@12.2.3";
const ignore = !HAS_RUN_TIMES || await lacksRegistry();
const { name, version, bin, scripts: { preinstall } } = manifest;
const PACKAGE = {
  "serf.git/package.json": JSON.stringify({
    name,
    version,
    bin,
    scripts: { preinstall },
  }),
  "serf.git/dist/npm/program/own.sh": startScript("@OWN@\n"),
  "serf.git/dist/npm/program/run.sh": 'exec "$runtime" --version',
};
/** For each source: how the manual names it, and how it is made in the package's directory. */
const SOURCES = {
  "the archive": [".tgz", "npm pack --pack-destination .."],
  "a git URL": [
    "git+https:",
    "git init && git add . && " +
    "git -c user.name=a -c user.email=a@example.com commit --no-gpg-sign -m a",
  ],
} as const;

/** The manual's first block of commands that installs from this source. */
function commandsFor(source: string): string {
  const commands = read("docs/reference/install.md")
    .match(/^npm install -g [^`]*/gm)?.find((text) => text.includes(source));
  assert.ok(commands !== undefined, source);
  return commands;
}

for (const [title, [source, make]] of Object.entries(SOURCES)) {
  Deno.test({
    name: `npm 12 installs from ${title}, and the command then needs no npm`,
    ignore,
    fn: async () => {
      using folder = tempFolder(PACKAGE);
      for (
        const path of [
          "packaging/npm",
          "build/deno/package.json",
          "build/deno/package-lock.json",
        ]
      ) {
        cpSync(join(ROOT, path), folder.at(`serf.git/${path}`), {
          recursive: true,
        });
      }
      const cli = fileURLToPath(await fetched(NPM, "bin/npm-cli.js"));
      const npm = folder.write("bin/npm", `#!/bin/sh\nexec node '${cli}' "$@"`);
      Deno.chmodSync(npm, 0o755);
      const node = await pathOf("Node");
      const env = {
        PATH: [dirname(npm), dirname(node), Deno.env.get("PATH")].join(":"),
        XDG_CACHE_HOME: folder.at("cache"),
        npm_config_prefix: folder.path,
      };
      const commands = commandsFor(source)
        .replace("https://HOST/PATH", `file://${folder.path}`);
      const installed = await run(
        ["sh", "-ec", `(cd serf.git && ${make})\n${commands}`],
        { cwd: folder.path, env },
      );
      assert.equal(installed.code, 0, installed.stderr);

      // A service may have no network, and cannot write into the package.
      folder.write("bin/npm", "#!/bin/sh\nexit 1\n");
      const started = await run([folder.at("bin/serf"), "version"], { env });
      assert.deepEqual([started.code, started.stderr], [0, ""]);
      assert.ok(started.stdout.includes(pinned.dependencies.deno));
    },
  });
}
