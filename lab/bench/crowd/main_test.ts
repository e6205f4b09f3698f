/** The benchmark with a small crowd: that jobs of every kind are done, not how long they take. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { lacks, lacksAbility } from "../../../test/tools/programs.ts";
import { SERF_FILE_TEXT } from "../../../test/tools/serf.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const FIRST = SERF_FILE_TEXT ? [`-first=${SERF_FILE_TEXT}`] : [];
const JOBS = "members,transfer,consul,log,restart";
const ignore = Deno.build.os !== "linux" || lacks("serf", "ip", "nft") ||
  lacksAbility("a network of its own", Deno.uid() === 0);

/** Runs the benchmark, and returns the rows of its table. */
async function measure(...flags: readonly string[]): Promise<string[]> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [
      "run",
      "-A",
      "lab/bench/crowd/main.ts",
      "-members=20",
      ...FIRST,
      ...flags,
    ],
    cwd: ROOT,
  }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
  return new TextDecoder().decode(stdout).trim().split("\n").slice(2);
}

Deno.test({
  name: "bench:crowd measures both implementations",
  ignore,
  async fn() {
    const rows = await measure(`-jobs=${JOBS}`);
    const [firstAnswer = ""] = rows.splice(-2, 1);
    assert.match(firstAnswer, /first answer +\| [\d.]+ m?s +\| [\d.]+ m?s /);
    // The first exchange brings the members.
    assert.equal(rows.length, 1 + JOBS.split(",").length);
    for (const row of rows) {
      assert.match(row, / [\d.]+ m?s .* [\d.]+ m?s .* [\d.]+ MB /);
    }
  },
});

Deno.test({
  name: "bench:crowd measures a failure and its probes beside readers",
  ignore,
  async fn() {
    const rows = await measure(
      "-second=",
      "-readers",
      "-role-size=5",
      "-jobs=outage",
    );
    assert.match(rows.at(-1) ?? "", /30 % of the members fail .* [\d.]+ MB /);
  },
});
