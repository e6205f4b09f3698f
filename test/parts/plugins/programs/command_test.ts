import assert from "node:assert/strict";
import {
  captureCommand,
  tryCommand,
} from "../../../../lib/parts/plugins/programs/command.ts";
import { lacks } from "../../../tools/programs.ts";
import { run } from "../../../tools/run.ts";

Deno.test("runCommand() finds servers where ordinary users do not look", {
  ignore: lacks("nginx"),
}, async () => {
  const module = import.meta.resolve(
    "../../../../lib/parts/plugins/programs/command.ts",
  );
  const script = `import { runCommand } from "${module}";
      console.log(await runCommand(["nginx", "-v"]));
      await runCommand(["nginy"]).catch((error) => console.log(error.message));`;
  const { stdout } = await run(
    [Deno.execPath(), "eval", "--no-check", script],
    { env: { PATH: "/usr/bin:/bin" } },
  );
  assert.match(
    stdout,
    /^nginx version: .*\nCannot start nginy: no such program\. Install it.*\n$/,
  );
});

Deno.test("a caller learns that output was cut, and one that parses gets all", async () => {
  const print = (bytes: number) => [
    "sh",
    "-c",
    `echo first; head -c ${bytes} /dev/zero | tr '\\0' x; echo error >&2`,
  ];
  assert.equal((await tryCommand(print(10))).isCut, undefined);
  const cut = await tryCommand(print(5_000));
  assert.deepEqual([cut.isCut, cut.output.slice(0, 4)], [true, "...x"]);
  assert.deepEqual(await captureCommand(print(5_000)), {
    code: 0,
    output: `error\nfirst\n${"x".repeat(5_000)}`,
  });
  await assert.rejects(captureCommand(print(2 ** 24)), {
    message: "sh prints more than 16777216 bytes",
  });
});
