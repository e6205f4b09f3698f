/**
 * The example configurations. Their directories are replaced by one of the test, which
 * has the files that `docs/reference/install.md` says to create.
 */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";
import { tempFolder } from "../tools/folder.ts";
import { filesBelow, read, serf } from "./tools.ts";

const STATE = "/var/lib/serf";
const EXAMPLES = filesBelow("packaging/config")
  .filter((path) => path.endsWith(".json"));

/** The example with its paths in `folder`. */
function moved(path: string, folder: string): string {
  return read(path).replaceAll(STATE, folder);
}

for (const path of EXAMPLES) {
  Deno.test(`${path} passes serf agent -check`, async () => {
    using folder = tempFolder();
    const { stdout: key } = await serf("keygen");
    Deno.writeTextFileSync(
      `${folder.path}/keyring.json`,
      `["${key.trimEnd()}"]\n`,
    );
    const file = `${folder.path}/example.json`;
    Deno.writeTextFileSync(file, moved(path, folder.path));
    const { code, stdout } = await serf(
      ...["agent", "-check", `-config-file=${file}`],
    );
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^==> The configuration is valid\b/m);
    // It would also be valid if it said nothing.
    assert.ok(stdout.includes(file), stdout);
  });
}

Deno.test("the examples are those that their README explains", () => {
  const explained = [
    ...read("packaging/config/README.md").matchAll(/^\| `(\w+\.json)`/gm),
  ]
    .map(([, name]) => `packaging/config/${name}`);
  assert.deepEqual(
    [...explained, "packaging/config/service.json"].sort(),
    EXAMPLES.toSorted(),
  );
});

const SERVICE_PAGES = ["docs/reference/install.md", "packaging/README.md"];

Deno.test("the project files that the pages about services name exist", () => {
  const known = filesBelow("packaging");
  const named = SERVICE_PAGES.map(read).join().matchAll(
    /packaging[\\/][\w.\\/-]*\w/g,
  );
  for (const [name] of named) {
    const path = name.replaceAll("\\", "/");
    assert.ok(
      known.some((file) => file === path || file.startsWith(`${path}/`)),
      name,
    );
  }
});

testCluster(
  "with service.json an agent leaves on SIGTERM, and ends with 0",
  async (cluster) => {
    const state = cluster.writeFile("state/here", "").replace(/\/here$/, "");
    const file = cluster.writeFile(
      "serf.json",
      moved("packaging/config/service.json", state),
    );
    const agent = await cluster.start({
      kind: "ours",
      name: "service",
      extraArgs: [`-config-file=${file}`],
    });
    agent.signal("SIGTERM");
    const { code } = await cluster.exitOf(agent);
    assert.equal(code, 0);
    assert.match(agent.output, /Gracefully shutting down agent/);
    assert.match(Deno.readTextFileSync(`${state}/snapshot`), /^leave$/m);
  },
);

Deno.test("no page installs settings over those of the reader", () => {
  // The packages leave this name to the agent's own settings, too.
  const installs = [...filesBelow("docs"), "packaging/README.md"].filter((
    path,
  ) => path.endsWith(".md"))
    .flatMap((path) =>
      read(path).match(/packaging\/config\/service\.json \/\S+/g) ?? []
    );
  assert.ok(installs.length >= 2);
  for (const line of installs) assert.match(line, /\/00-service\.json$/);
});
