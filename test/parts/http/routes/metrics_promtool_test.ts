import assert from "node:assert/strict";
import { lacks } from "../../../tools/programs.ts";
import { run } from "../../../tools/run.ts";
import { exampleText } from "./metrics_example.ts";

Deno.test("promtool finds nothing to improve in the metrics", {
  ignore: lacks("promtool"),
}, async () => {
  const stdin = exampleText();
  assert.deepEqual(
    await run(["promtool", "check", "metrics"], { stdin }),
    { code: 0, stdout: "", stderr: "" },
  );
});
