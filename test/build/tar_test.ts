import assert from "node:assert/strict";
import { tar } from "../../build/tar.ts";
import { lacks } from "../tools/programs.ts";
import { tempFolder } from "../tools/folder.ts";
import { run } from "../tools/run.ts";

Deno.test("tar() makes an archive that the program tar can read", {
  ignore: lacks("tar"),
}, async () => {
  using folder = tempFolder();
  const bytes = new TextEncoder().encode("x".repeat(513));
  const pieces = tar([
    { name: "a.js", bytes },
    { name: "empty", bytes: new Uint8Array(), isExecutable: true },
  ]);
  await Deno.writeFile(folder.at("all.tar"), ReadableStream.from(pieces));
  const { code, stdout } = await run(["tar", "-xvof", "all.tar"], {
    cwd: folder.path,
  });
  assert.equal(code, 0);
  // GNU tar lists what it unpacks on standard output, others on standard error.
  assert.match(stdout, /^(a\.js\nempty\n)?$/);
  assert.deepEqual(Deno.readFileSync(folder.at("a.js")), bytes);
  const modes = ["a.js", "empty"].map((name) =>
    (Deno.statSync(folder.at(name)).mode ?? 0) & 0o777
  );
  assert.deepEqual(modes, [0o644, 0o755]);
});

Deno.test("tar() accepts directories, but no path that leaves them", () => {
  const pack = (name: string) => [...tar([{ name, bytes: new Uint8Array() }])];
  assert.doesNotThrow(() => pack("a/b/c.d"));
  const bad = ["", "/a", "a/", "a//b", "../a", "a/..", "a/./b"];
  for (const name of [...bad, "x".repeat(101)]) {
    assert.throws(() => pack(name), RangeError, name);
  }
});
