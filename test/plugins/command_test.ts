import assert from "node:assert/strict";
import { lacks } from "../tools/programs.ts";
import { run } from "../tools/run.ts";

Deno.test("runCommand() finds servers where ordinary users do not look", {
  ignore: lacks("nginx"),
}, async () => {
  const module = import.meta.resolve("../../lib/parts/plugins/command.ts");
  const script = `import { runCommand } from "${module}";
      console.log(await runCommand(["nginx", "-v"]));
      await runCommand(["nginy"]).catch((error) => console.log(error.message));`;
  const { stdout } = await run(
    [Deno.execPath(), "eval", "--no-check", script],
    { env: { PATH: "/usr/bin:/bin" } },
  );
  assert.match(
    stdout,
    /^nginx version: .*\nCannot start nginy: no such program\n$/,
  );
});
