/**
 * The command `deno task bench`: runs the files `*_bench.ts` of this directory with `deno bench`.
 */

import { parseArgs } from "node:util";
import { ROOT } from "../../test/tools/run.ts";
import { readArguments } from "../arguments.ts";

readArguments(
  "Usage: deno task bench [--filter=NAME] [--json]",
  (args) =>
    parseArgs({
      args,
      options: { filter: { type: "string" }, json: { type: "boolean" } },
    }),
);
const { code } = await new Deno.Command(Deno.execPath(), {
  args: ["bench", "-A", "lab/bench/", ...Deno.args],
  cwd: ROOT,
}).spawn().status;
Deno.exit(code);
