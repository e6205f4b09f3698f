/** The benchmark with a small crowd: that jobs of every kind are done, not how long they take. */

import assert from "node:assert/strict";
import { lacks, lacksAbility } from "../../../test/tools/programs.ts";

const ROOT = new URL("../../..", import.meta.url).pathname;
const JOBS = "members,transfer,consul,log,restart";

Deno.test({
  name: "bench:crowd measures both implementations, and draws it",
  ignore: Deno.build.os !== "linux" || lacks("serf", "ip", "nft") ||
    lacksAbility("a network of its own", Deno.uid() === 0),
  async fn() {
    const plot = Deno.makeTempFileSync({ suffix: ".svg" });
    const { success, stdout, stderr } = await new Deno.Command(
      Deno.execPath(),
      {
        args: [
          "run",
          "-A",
          "lab/bench/crowd/main.ts",
          "-members=20",
          `-jobs=${JOBS}`,
          `-plot=${plot}`,
        ],
        cwd: ROOT,
      },
    ).output();
    assert.ok(success, new TextDecoder().decode(stderr));
    const rows = new TextDecoder().decode(stdout).trim().split("\n").slice(2);
    // The first exchange brings the members.
    assert.equal(rows.length, 1 + JOBS.split(",").length);
    for (const row of rows) {
      assert.match(row, / [\d.]+ m?s .* [\d.]+ m?s .* [\d.]+ MB /);
    }
    assert.match(Deno.readTextFileSync(plot), /^<svg[^]*restart/);
    Deno.removeSync(plot);
  },
});
