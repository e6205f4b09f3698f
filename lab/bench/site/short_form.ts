/** Runs the benchmark for tests. It needs a process of its own, because it enters another network. */

import { type Table, tablesOf } from "../../../build/markdown.ts";
import { lacks, lacksAbility } from "../../../test/tools/programs.ts";
import { runLabTask } from "../../../test/tools/run.ts";
import { SERF } from "../../../test/tools/serf.ts";

/** Whether a test cannot run the benchmark, which is noted. */
export function lacksSite(): boolean {
  return Deno.build.os !== "linux" ||
    lacks("haproxy", "nginx", "ip", "nft", "setpriv") ||
    lacksAbility("a network of its own", Deno.uid() === 0);
}

/**
 * Measures the program under test, with one repetition of each job.
 *
 * @throws {Error} with the reason, if one of its jobs fails
 */
export async function measureSite(...flags: readonly string[]): Promise<Table> {
  const { code, stdout, stderr } = await runLabTask("bench:site", [
    `-first=${SERF.join(" ")}`,
    "-repeats=1",
    ...flags,
  ]);
  const [table] = tablesOf(stdout);
  if (code === 0 && table !== undefined) return table;
  throw new Error(`The benchmark ended with ${code}:\n${stderr}${stdout}`);
}
