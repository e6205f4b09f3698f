/** A user's project that has the npm package. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { run } from "../tools/run.ts";

/**
 * Builds the archive of a release, and installs it with npm in an empty project.
 *
 * @returns the path of the command
 */
export async function install(project: string): Promise<string> {
  const released = await run([
    ...[Deno.execPath(), "run", "-A", "build/release.ts"],
    ...["-target=npm", `-output=${project}`],
  ]);
  assert.equal(released.code, 0, released.stderr);
  const name = `serf-serf-${manifest.version}.tgz`;
  const sum = createHash("sha256")
    .update(Deno.readFileSync(join(project, name))).digest("hex");
  const sums = Deno.readTextFileSync(join(project, "SHA256SUMS"));
  assert.ok(sums.includes(`${sum}  ${name}\n`), sums);

  Deno.writeTextFileSync(join(project, "package.json"), '{"type":"module"}');
  const installed = await run(
    ["npm", "install", "--no-audit", "--no-fund", `./${name}`],
    { cwd: project },
  );
  assert.equal(installed.code, 0, installed.stderr);
  return join(project, "node_modules/.bin/serf");
}
