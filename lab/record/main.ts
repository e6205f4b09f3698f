/**
 * The command `deno task record`: measures everything that docs/benchmarks.md shows, and
 * writes it there.
 *
 *     deno task record                    all parts that are missing at this commit
 *     deno task record -only=news,why
 *     deno task record -list              the parts, and how long they take
 *     deno task record -quick             whether all of it works, in a few minutes
 *
 * COMMIT is the last one that changed agents. Results are in `dist/record/COMMIT/`, a file for each
 * part; delete one to measure it again, for example after a change of its command or of the
 * simulator. After an interrupt, the next call continues. A program that changes meanwhile ends the
 * record, so give it a worktree of its own.
 */

import { join } from "node:path";
import { taskFlags } from "../../build/task_flags.ts";
import { booleanFlag, textFlag } from "../../cmd/flags.ts";
import { Executable } from "../../test/tools/executable.ts";
import { machine } from "../bench/machine.ts";
import { PARTS } from "./parts.ts";
import { fill, measure, type Parts } from "./record.ts";
import { tableText } from "../../build/markdown.ts";

const PAGE = "docs/benchmarks.md";
const FOLDER = "dist/record";
/** What agents are made of. */
const PROGRAM = [
  "--",
  "lib",
  ":!lib/sim",
  "cmd",
  "build",
  "main.ts",
  "deno.lock",
];

const FLAGS = {
  "only": textFlag("Only these parts, such as news,why."),
  "list": booleanFlag("Shows the parts, and how long they take."),
  "quick": booleanFlag(`
    Tries everything with small clusters, and fills
    a copy of the page, in ${FOLDER}/quick.`),
};

/** @throws {Error} when there is no such part */
function selected(only: string): Parts {
  if (only === "") return PARTS;
  return Object.fromEntries(
    only.split(",").map((name) => {
      const part = Object.hasOwn(PARTS, name) ? PARTS[name] : undefined;
      if (part !== undefined) return [name, part];
      const known = Object.keys(PARTS).join(", ");
      throw new Error(`There is no part "${name}", only ${known}`);
    }),
  );
}

function list(parts: Parts): void {
  const rows = Object.entries(parts).map(([name, part]) => [
    name,
    `${part.minutes} min`,
    part.isTimed ? "yes" : "",
    part.commands.join("; "),
  ]);
  console.log(
    tableText([["part", "takes", "calm machine", "command"], ...rows]),
  );
}

async function git(...args: readonly string[]): Promise<string> {
  const { success, stdout } = await new Deno.Command("git", {
    args: [...args],
    stderr: "inherit",
  }).output();
  if (!success) throw new Error(`'git ${args.join(" ")}' failed`);
  return new TextDecoder().decode(stdout).trim();
}

/** @throws {Error} when files were changed since, which no commit has */
async function commitOfProgram(): Promise<string> {
  const changes = await git("status", "--porcelain", ...PROGRAM);
  if (changes === "") return await git("log", "-1", "--format=%h", ...PROGRAM);
  throw new Error(`A record belongs to a commit. First commit:\n${changes}`);
}

/** @returns the exit code */
async function main(): Promise<number> {
  const { only, list: isList, quick: isQuick } = taskFlags(
    "record",
    "Measures what docs/benchmarks.md shows, and writes it there.",
    FLAGS,
  );
  const parts = selected(only);
  if (isList) {
    list(parts);
    return 0;
  }
  const commit = isQuick ? "quick" : await commitOfProgram();
  const folder = join(FOLDER, commit);
  const check = async () => {
    if (isQuick || await commitOfProgram() === commit) return;
    throw new Error(`The program has changed since ${commit}; use a worktree`);
  };
  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(signal, () => stop.abort());
  }
  let page = PAGE;
  if (isQuick) {
    await Deno.remove(folder, { recursive: true }).catch(() => {});
    await Deno.mkdir(join(folder, "docs"), { recursive: true });
    page = join(folder, PAGE);
    Deno.copyFileSync(PAGE, page);
  }
  using executable = await Executable.prepare();
  const failed = await measure({
    ...{ parts, folder, commit, isQuick, env: executable.env },
    ...{ check, machine: machine(), signal: stop.signal },
    tell: console.error,
  });
  await fill(page, { parts: PARTS, folder });
  if (stop.signal.aborted) {
    console.error("Stopped. The next call continues.");
    return 130;
  }
  if (failed.length === 0) return 0;
  console.error(`Failed: ${failed.join(", ")}`);
  return 1;
}

if (import.meta.main) {
  Deno.chdir(join(import.meta.dirname ?? "", "../.."));
  try {
    Deno.exit(await main());
  } catch (error) {
    console.error((error as Error).message);
    Deno.exit(2);
  }
}
