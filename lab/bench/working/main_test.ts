/** The benchmark in a few seconds: that its work is done, and that each cell gets a figure. */

import assert from "node:assert/strict";
import { tablesOf } from "../../../build/markdown.ts";
import { lacks } from "../../../test/tools/programs.ts";
import { runLabTask } from "../../../test/tools/run.ts";
import { SERF } from "../../../test/tools/serf.ts";
import { lacksSite } from "../site/short_form.ts";

Deno.test("bench:working measures both agents of both programs", {
  ignore: lacksSite() || lacks("serf"),
}, async () => {
  const flags = [`-first=${SERF.join(" ")}`, "-seconds=1"];
  const { code, stdout, stderr } = await runLabTask("bench:working", flags);
  assert.equal(code, 0, stderr);
  const [[header, ...rows] = []] = tablesOf(stdout);
  assert.deepEqual(header, ["After 1 s of work", SERF.join(" "), "serf"]);
  assert.equal(rows.length, 6);
  for (const [title = "", ...cells] of rows) {
    const figure = title.includes("memory")
      ? /^[1-9][\d.]* MB$/
      : /^[\d.]+ m?s$/;
    assert.deepEqual(
      cells.map((cell) => figure.test(cell)),
      [true, true],
      `${title}: ${cells}`,
    );
  }
});
