/**
 * The programs that tests start as processes: ours, HashiCorp's, or any other release.
 *
 * `deno task test` builds the executable and names it in SERF_UNDER_TEST
 * (`executable.ts`), unless this variable names another command: words separated by
 * blanks, with paths relative to the project's root.
 *
 *     SERF_UNDER_TEST=/tmp/older/serf deno task test test/e2e
 *     SERF_UNDER_TEST="deno run -A main.ts" deno task test test/e2e/cli_test.ts
 *
 * Without the variable, as with `deno test`, tests run the source.
 *
 * HashiCorp's is `serf` on the PATH, or the program in SERF_ORACLE.
 */

import { join } from "node:path";

const ROOT = join(import.meta.dirname ?? "", "..", "..");

type Command = readonly [program: string, ...args: string[]];

/** Whose program. */
export type Kind = "ours" | "hashicorp";

/** A kind, or the command line of any other program, such as an earlier release. */
export type Program = Kind | readonly string[];

/** The program from its source, as `deno task start` runs it. */
export const FROM_SOURCE: Command = [
  Deno.execPath(),
  ...["run", "--quiet", "-A", join(ROOT, "main.ts")],
];

/** The command under test. It works in any directory. */
export const SERF = commandIn(Deno.env.get("SERF_UNDER_TEST"));

/** `SERF_FILE` as the value of a flag, for programs that run in the root of the project. */
export const SERF_FILE_TEXT = Deno.env.get("SERF_FILE_UNDER_TEST") ??
  Deno.env.get("SERF_UNDER_TEST");

/** For tests that copy or pack the program, which the unpacked output of the compiler does not allow. */
export const SERF_FILE = commandIn(SERF_FILE_TEXT);

/** Whether `SERF` is an executable of `deno compile`, with Deno's small runtime. */
export const IS_COMPILED = Deno.env.get("SERF_KIND_UNDER_TEST") === "compiled";

/** The words that start a program. They work in any directory. */
export function commandOf(program: Program): readonly string[] {
  // A program of `lab/` sets the variable after its start, when it has built the executable.
  if (program === "ours") return commandIn(Deno.env.get("SERF_UNDER_TEST"));
  if (program === "hashicorp") return [Deno.env.get("SERF_ORACLE") ?? "serf"];
  return program;
}

/** Reads a value of SERF_UNDER_TEST. */
export function commandIn(text = ""): Command {
  const words = text.split(/\s+/).filter((word) => word !== "");
  const [program, ...args] = words.map(absolute);
  return program === undefined ? FROM_SOURCE : [program, ...args];
}

/** The whole path of a file of the project; other words stay as they are. */
function absolute(word: string): string {
  const path = join(ROOT, word);
  try {
    return Deno.statSync(path).isFile ? path : word;
  } catch {
    return word;
  }
}
