import assert from "node:assert/strict";
import { tempFolder } from "../tools/folder.ts";
import { ROOT, run } from "../tools/run.ts";

Deno.test("the compiler works in a directory that the shell has entered through a link", async () => {
  using folder = tempFolder({ "real/a.ts": "export const a = 1;\n" });
  Deno.symlinkSync(folder.at("real"), folder.at("link"), { type: "dir" });
  const module = new URL("../../build/typescript.ts", import.meta.url);
  const program = `
    import { runCompiler } from "${module}";
    runCompiler(Deno.args[0], ["--rootDir", Deno.args[0], "--outDir", "out", "a.ts"]);
  `;
  const { code, stderr } = await run(
    [
      Deno.execPath(),
      "eval",
      `--config=${ROOT}/deno.json`,
      program,
      folder.at("real"),
    ],
    { env: { PWD: folder.at("link") } },
  );
  assert.equal(code, 0, stderr);
  assert.match(folder.read("real/out/a.js"), /a = 1/);
});
