/**
 * Decides which files a run of the test command includes, in which order, and
 * which run at the same time.
 *
 * Most tests keep a processor busy, so there is one file for each processor. Whole
 * programs mostly wait: for gossip, for a time limit, for the end of an agent. So several
 * of these files run beside the others. Long files come first, so
 * that none is left at the end.
 *
 * To start a process costs more than most files of pure code, so those of one layer
 * share a process.
 */

import { join, resolve } from "node:path";
import { TIMES } from "./times.ts";
import { filesIn } from "./tools/files_in.ts";

const ROOT = join(import.meta.dirname ?? "", "..");
/** Directories and files whose tests start agents as processes, or attack whole engines. */
const PROGRAM_FOLDERS = [
  "lab/bench/cluster",
  "lab/bench/crowd",
  "lab/bench/footprint_test.ts",
  "lab/faults/compare_test.ts",
  "lab/faults/far_test.ts",
  "lab/faults/floods_test.ts",
  "lab/faults/soak_test.ts",
  "lab/faults/swaps_test.ts",
  "lab/faults/link_faults_test.ts",
  "lab/faults/troubles_test.ts",
  "lab/operation/operation_test.ts",
  "lab/screenshots",
  "test/build",
  "test/demo",
  "test/e2e",
  "test/faults",
  "test/hostile",
  "test/packaging",
  "test/released",
];
/** Files in these directories that start no process. */
const UNIT_FILES = ["test/released/inputs_test.ts"];
/** Layers whose tests touch nothing outside of themselves. */
const PURE_LAYERS = [
  "test/coordinate",
  "test/facts",
  "test/kit",
  "test/serf",
  "test/swim",
  "test/views",
  "test/wire",
];
/** Where examples are looked for. */
const DOCUMENTED = ["lib", "docs/reference/library.md"];

/** Files that one process runs. */
export interface Batch {
  /** The file, or the directory of several. */
  readonly name: string;
  readonly files: readonly string[];
}

/** What a run includes, in the order in which it begins. */
export interface Plan {
  /** Tests that start no agents. */
  readonly units: readonly Batch[];
  /** Tests of whole programs. */
  readonly programs: readonly string[];
  /** Files whose documentation has examples. */
  readonly examples: readonly string[];
}

/**
 * Finds the files at or below the given paths; without paths, all of them.
 * A path that does not exist is Deno's to refuse.
 *
 * @param isQuick whether to leave out whole programs, examples and long files
 */
export function planOf(paths: readonly string[], isQuick = false): Plan {
  const given = paths.length === 0 ? ["test", "lab", ...DOCUMENTED] : paths;
  const isDocumented = (path: string) =>
    DOCUMENTED.some((place) => isWithin(path, place));
  const files = given.filter((path) => !isDocumented(path))
    .flatMap(testFilesIn)
    .sort((a, b) => timeOf(b) - timeOf(a));
  const isProgram = (file: string) =>
    PROGRAM_FOLDERS.some((folder) => isWithin(file, folder)) &&
    !UNIT_FILES.some((unit) => isWithin(file, unit));
  const units = files.filter((file) => !isProgram(file));
  if (isQuick) {
    const short = units.filter((file) => timeOf(file) === 0);
    return { units: batchesOf(short), programs: [], examples: [] };
  }
  return {
    units: batchesOf(units),
    programs: files.filter(isProgram),
    examples: given.filter(isDocumented).flatMap(filesIn).filter(hasExample),
  };
}

/** Joins the files of each pure layer, except for long ones, which stay first. */
function batchesOf(files: readonly string[]): Batch[] {
  const layerOf = (file: string) =>
    timeOf(file) > 0
      ? file
      : PURE_LAYERS.find((layer) => isWithin(file, layer)) ?? file;
  return [...Map.groupBy(files, layerOf)].map(([layer, files]) =>
    files.length === 1
      ? { name: files[0] as string, files }
      : { name: layer, files }
  ).sort((a, b) =>
    timeOf(b.name) - timeOf(a.name) || b.files.length - a.files.length
  );
}

/** Seconds; 0 for a file that is short or new. */
function timeOf(file: string): number {
  return TIMES[file] ?? 0;
}

/** Whether `path` is `place` or lies in it. */
function isWithin(path: string, place: string): boolean {
  const [inner, outer] = [resolve(ROOT, path), resolve(ROOT, place)];
  return inner === outer || inner.startsWith(`${outer}/`);
}

/** The files with tests at or below `path`, or `path` itself if it is a file. */
function testFilesIn(path: string): string[] {
  return filesIn(path).filter((file) =>
    file === path || file.endsWith("_test.ts")
  );
}

function hasExample(file: string): boolean {
  try {
    const text = Deno.readTextFileSync(resolve(ROOT, file));
    return /^(?: *\* )?```ts$/m.test(text);
  } catch {
    // Deno refuses it.
    return true;
  }
}
