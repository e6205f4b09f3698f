/**
 * The command `deno task mutations`: mutation testing. It injects a bug into a copy of the program,
 * runs tests there, and reports whether they caught it. This shows what coverage is lost when a
 * test is deleted.
 *
 *     deno task mutations                 all mutations
 *     deno task mutations cmd http        the mutations of some layers
 *     deno task mutations cmd -only=tags  those whose effect has this text
 *
 * The listed tests run from source. The simulator has its own engine mutations; see
 * `lab/sim/engine_mutations.ts`. Exits with 1 if a mutation survives.
 */

import { join } from "node:path";
import { run } from "../../test/tools/run.ts";
import { tempFolder } from "../../test/tools/folder.ts";
import { applyMutation, type LayerName, LAYERS } from "./layers.ts";
import type { Mutation } from "./mutation.ts";
import { readArguments } from "../arguments.ts";

const MUTATION_FLAG = "-only=";
const USAGE = `Usage: deno task mutations [LAYER...] [${MUTATION_FLAG}TEXT]

The layers are ${Object.keys(LAYERS).join(", ")}.`;
/** Tests that wait for ever because of a mutation have found it. */
const LIMIT_MS = 600_000;

/** Copies the files of the project that tests read. */
async function copyProject(folder: string): Promise<void> {
  const listed = ["git", "ls-files", "--cached", "--others"];
  const { stdout } = await run([...listed, "--exclude-standard"]);
  const files = `${folder}/.files`;
  Deno.writeTextFileSync(files, stdout);
  const { code, stderr } = await run(
    ["tar", "-c", "-f", `${folder}/.tar`, "-T", files],
  );
  if (code !== 0) throw new Error(`Cannot copy the project: ${stderr}`);
  await run(["tar", "-x", "-f", `${folder}/.tar`], { cwd: folder });
}

async function doesPass(
  folder: string,
  tests: readonly string[],
): Promise<boolean> {
  const command = [Deno.execPath(), "run", "-A", "test/run.ts", "--no-check"];
  const signal = AbortSignal.timeout(LIMIT_MS);
  return (await run([...command, ...tests], { cwd: folder, signal })).code ===
    0;
}

/** Whether a test fails with the mutation. */
async function isFound(folder: string, mistake: Mutation): Promise<boolean> {
  const path = join(folder, mistake.file);
  const text = Deno.readTextFileSync(path);
  Deno.writeTextFileSync(path, applyMutation(text, mistake));
  try {
    return !await doesPass(folder, mistake.tests);
  } finally {
    Deno.writeTextFileSync(path, text);
  }
}

/** @throws {RangeError} for an unknown layer, and if no mutation is left */
function choose(args: string[]): { room: string; mistake: Mutation }[] {
  const only = args.find((arg) => arg.startsWith(MUTATION_FLAG))
    ?.slice(MUTATION_FLAG.length) ?? "";
  const named = args.filter((arg) => !arg.startsWith(MUTATION_FLAG));
  const layers = named.length === 0 ? Object.keys(LAYERS) : named;
  const unknown = layers.find((room) => !Object.hasOwn(LAYERS, room));
  if (unknown !== undefined) throw new RangeError(`No layer "${unknown}"`);
  const chosen = (layers as LayerName[]).flatMap((room) =>
    LAYERS[room].filter(({ effect }) => effect.includes(only))
      .map((mistake) => ({ room, mistake }))
  );
  if (chosen.length > 0) return chosen;
  throw new RangeError(`No mutation has "${only}" in its effect`);
}

const chosen = readArguments(USAGE, choose);
using copy = tempFolder();
await copyProject(copy.path);
const tests = [...new Set(chosen.flatMap(({ mistake }) => mistake.tests))];
if (!await doesPass(copy.path, tests)) {
  console.error(`Some tests also fail without a mutation: ${tests.join(" ")}`);
  Deno.exit(1);
}
let missed = 0;
for (const { room, mistake } of chosen) {
  const found = await isFound(copy.path, mistake);
  if (!found) missed++;
  console.info(`${found ? "found " : "MISSED"}  ${room}: ${mistake.effect}`);
}
Deno.exitCode = missed === 0 ? 0 : 1;
