/**
 * The parts of `deno compile` that can be tested without its runtime: that it accepts
 * the program and the flags, and how failures are reported. The running Deno stands in
 * for the runtime, so the result is a complete file, but does not run our program.
 */

import assert from "node:assert/strict";
import { commitOf } from "../../build/bundle.ts";
import { isCompiled, readEmbedded } from "../../build/embedded.ts";
import { V8_FLAGS } from "../../build/v8_flags.ts";
import { denoFlags } from "../../build/permissions.ts";
import { compile, downloadProblem } from "../../build/native.ts";
import { isSelfExtracting } from "../../build/self_extracting.ts";
import { tempFolder } from "../tools/folder.ts";
import { ROOT, run } from "../tools/run.ts";

Deno.test("a build puts the bundle behind the runtime, in the place of an older file", async () => {
  using folder = tempFolder({ serf: "old" });
  const output = folder.at("serf");
  const { code, stderr } = await run([
    ...[Deno.execPath(), "run", "-A", "build/main.ts", `-output=${output}`],
    "-no-trial",
  ], { env: { DENORT_BIN: Deno.execPath() } });
  assert.equal(code, 0, stderr);
  const { entry, files, flags } = readEmbedded(Deno.readFileSync(output));
  assert.equal(entry, "start.js");
  assert.ok(isCompiled(Deno.readFileSync(output)));
  assert.ok(!isCompiled(Deno.readFileSync(Deno.execPath())));
  const texts = [...files.values()].map((bytes) =>
    new TextDecoder().decode(bytes)
  );
  const program = texts.join("\n");
  const commit = await commitOf(ROOT);
  assert.ok(commit === undefined || program.includes(commit), "the commit");
  assert.ok(program.includes("Starting Serf agent..."), "the agent");
  for (
    const [, name = ""] of program.matchAll(/\.\/([\w-]+-[0-9a-f]{8}\.js)/g)
  ) {
    assert.ok(files.has(name), `${name} is embedded`);
  }
  const granted = denoFlags().filter((flag) =>
    /^--(allow|deny|unstable)/.test(flag)
  );
  for (const flag of [...granted, "--no-prompt", "--no-code-cache"]) {
    assert.ok(flags.includes(flag), flag);
  }
  const engine = V8_FLAGS.replace("--v8-flags=", ",");
  assert.ok(flags.some((flag) => flag.endsWith(engine)), "the flags of V8");
  const names = [...Deno.readDirSync(folder.path)].map(({ name }) => name);
  assert.deepEqual(names, ["serf"], "nothing else is left behind");
});

Deno.test("-compiled never builds another kind of file", async () => {
  using folder = tempFolder();
  const output = folder.at("serf");
  const { code, stderr } = await run([
    ...[Deno.execPath(), "run", "-A", "build/main.ts"],
    ...["-compiled", "-no-trial", `-output=${output}`],
  ]);
  // Whether the runtime can be downloaded depends on the machine.
  if (code === 0) return assert.ok(!isSelfExtracting(output));
  assert.match(stderr, /runtime for executables cannot be downloaded/);
  assert.deepEqual([...Deno.readDirSync(folder.path)], []);
});

Deno.test("compile() reports an error in the program", async () => {
  await assert.rejects(
    compile({ program: "/proc/none.js", output: "/proc/none" }),
    { name: "Error", message: /^deno compile has failed:\n/ },
  );
});

Deno.test("downloadProblem() recognizes only a failed download", () => {
  const said = `Download https://dl.deno.land/x.zip
error: Writing deno compile executable to temporary file '/tmp/x'

Caused by:
    0: Setting up base binary.
    1: error sending request for url (https://dl.deno.land/x.zip): dns error
    2: client error (Connect)
`;
  assert.equal(downloadProblem(said), "https://dl.deno.land/x.zip: dns error");
  assert.equal(
    downloadProblem("0: Setting up base binary.\n 1: HTTP 404"),
    "its download failed",
  );
  assert.equal(downloadProblem("error: No such file"), undefined);
});
