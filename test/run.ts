/**
 * The test command: `deno task test [--quick] [PATH ...] [FLAG ...]`.
 *
 * It runs the tests in the given files and directories. Without paths, it runs all
 * tests under `test/` and the examples in the documentation of `lib/` and its
 * pages. `plan.ts` decides which files run at the same time. Flags such as
 * `--filter=NAME` are passed on to `deno test`; their value must follow an
 * equals sign.
 *
 * `--quick` leaves out whole programs, examples and the files that take longest.
 *
 * A file of tests has a process of its own, or shares it with others of pure code,
 * one after another. `deno test --parallel` would run
 * all files as threads of one process, where they disturb each other. They
 * would share the environment, the working directory and the umask. And while
 * one thread starts a program, the new process has copies of all descriptors
 * for some milliseconds, so the ports and locks that another thread gives up at
 * that moment stay taken.
 *
 * Before the tests, it checks their types, or without paths those of all code. If
 * some tests start whole programs, it builds the executable (`executable.ts`).
 * Without paths, it also installs the external programs that tests need, as far as
 * it may (`installing.ts`). `--no-install` switches this off. Tests that need a
 * missing program are skipped.
 *
 * Files that take long begin first (`times.ts`). With `--write-times`, a complete run
 * that passes updates these times. No other run changes a file under version control.
 *
 * It prints a line with the time for each test, then the slowest files, the files with
 * failed tests and the beginnings of their errors, the skipped tests, the missing programs
 * and the number of tests skipped for each, the kind of executable, and finally `N passed, N failed`, followed by
 * `, N skipped` if there are any. Tests are counted, but not their steps. A file
 * that cannot be loaded counts as a failed test, and so do wrong types, with
 * which no test runs.
 *
 * Every test runs with Deno's checks for leaks: it fails if it leaves a file, a socket,
 * a process, a timer or an operation behind. `--trace-leaks` shows where a leak began.
 * Each test runs once, because a second try would hide races.
 */

import { Executable } from "./tools/executable.ts";
import { installMissing } from "./installing.ts";
import { type Batch, type Plan, planOf } from "./plan.ts";
import {
  addFoldersOfRoot,
  listOfSkipped,
  SKIPPED_FILE,
} from "./tools/programs.ts";
import { TIMES, timesAfter, writeTimes } from "./times.ts";

const ROOT = new URL("..", import.meta.url);
/** Each needs up to a few hundred MB of memory. */
const PROCESSES_MAX = 8;
/** How many files with whole programs run at the same time. */
const PROGRAMS_AT_ONCE = 4;
/** Flags for us, not for Deno. */
const NO_INSTALL = "--no-install";
const QUICK = "--quick";
const WRITE_TIMES = "--write-times";
const OWN_FLAGS = [NO_INSTALL, QUICK, WRITE_TIMES];
const NO_CHECK = "--no-check";
const LEAK_CHECKS = [
  "--sanitize-ops",
  "--sanitize-resources",
  "--preload=./test/after_each.ts",
];
/** All code. */
const TYPED = ["main.ts", "build", "cmd", "demo", "lab", "lib", "test"];
/** How much of the errors of a file is repeated at the end, characters. */
const REASON_LENGTH_MAX = 1_500;
/** How many of the slowest files are listed. */
const SLOWEST_FILES = 15;

/** A call of the test command. */
interface Run {
  /** For Deno, as they were given. */
  readonly flags: readonly string[];
  /** A directory for what the run needs. */
  readonly scratch: string;
  /** Variables for all tests. */
  readonly env: Readonly<Record<string, string>>;
  /** By file, or by what several files are called together. */
  readonly results: Map<string, Result>;
  /** Set when the user ends the test command. No further file begins. */
  isStopped: boolean;
}

/** What came of a file of tests. */
interface Result {
  readonly counts: Counts;
  /** The beginning of its errors, if it failed. */
  readonly reason: string;
  /** The names of skipped tests. */
  readonly skippedTests: readonly string[];
  readonly seconds: number;
}

/** How many tests came to which end. */
export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** Runs the tests of a plan. */
async function runPlan(plan: Plan, run: Run): Promise<void> {
  const { units, programs, examples } = plan;
  const processors = Math.min(navigator.hardwareConcurrency, PROCESSES_MAX);
  // Without whole programs beside them, these leave a processor idle at times.
  const processes = programs.length === 0 ? 2 * processors : processors;
  const isSingle = units.length + programs.length === 1 &&
    examples.length === 0;
  const batchOf = (file: string): Batch => ({ name: file, files: [file] });
  const together = async (batches: Batch[], atOnce: number) => {
    const runNext = async () => {
      for (let batch; !run.isStopped && (batch = batches.shift());) {
        await runBatch(batch, run, isSingle);
      }
    };
    await Promise.all(Array.from({ length: atOnce }, runNext));
  };
  await Promise.all([
    together([...units], processes),
    together(programs.map(batchOf), PROGRAMS_AT_ONCE),
    examples.length > 0 && runExamples(examples, run),
  ]);
}

async function runBatch(
  { name, files }: Batch,
  run: Run,
  isAlone: boolean,
): Promise<void> {
  const path = files.length === 1 ? name : writeEntry(name, files, run);
  const args = [...new Set([NO_CHECK, ...run.flags]), path];
  // With this flag, each line names the file.
  if (!isAlone) args.unshift("--parallel");
  run.results.set(name, await runTests(args, run, isAlone));
}

/** Writes a file that imports others, and returns its path. */
function writeEntry(
  name: string,
  files: readonly string[],
  { scratch }: Run,
): string {
  const path = `${scratch}/${name.replace(/.*\//, "")}.ts`;
  const imports = files.map((file) => `import "${new URL(file, ROOT)}";\n`);
  Deno.writeTextFileSync(path, imports.join(""));
  return path;
}

async function runExamples(files: readonly string[], run: Run): Promise<void> {
  const config = exampleConfig();
  try {
    const args = [
      ...[`--config=${config}`, "--no-lock", "--doc", "--parallel"],
      ...run.flags,
      ...files,
    ];
    run.results.set("examples", await runTests(args, run, false));
  } finally {
    Deno.removeSync(config);
  }
}

/** @param isAlone whether no other process writes at the same time */
async function runTests(
  args: readonly string[],
  run: Run,
  isAlone: boolean,
): Promise<Result> {
  const startMs = performance.now();
  const child = new Deno.Command(Deno.execPath(), {
    args: ["test", "-A", "--permit-no-files", ...LEAK_CHECKS, ...args],
    cwd: ROOT,
    env: run.env,
    stdout: "piped",
  }).spawn();
  // Ending the test command also ends the tests and their agents.
  const stop = () => {
    run.isStopped = true;
    try {
      child.kill("SIGTERM");
    } catch {
      // It has just ended.
    }
  };
  Deno.addSignalListener("SIGTERM", stop);
  const output = await copyOutput(child.stdout, isAlone);
  const { success } = await child.status;
  Deno.removeSignalListener("SIGTERM", stop);
  const counts = countsOf(output);
  // A type error or a leak may leave no failed test in the summary.
  const failed = success ? counts.failed : Math.max(1, counts.failed);
  return {
    counts: { ...counts, failed },
    reason: failed > 0 ? reasonIn(output) : "",
    skippedTests: skippedIn(output),
    seconds: (performance.now() - startMs) / 1_000,
  };
}

/**
 * Writes the configuration for examples and returns its path. Deno adds an
 * import of the whole documented file to each, which would count as unused.
 */
function exampleConfig(): string {
  const read = Deno.readTextFileSync(new URL("deno.json", ROOT));
  const { unstable, nodeModulesDir, compilerOptions, imports, name, exports } =
    JSON.parse(read);
  const entries = Object.entries<string>(exports).map(([entry, file]) => [
    name + entry.slice(1),
    new URL(file, ROOT).href,
  ]);
  const path = Deno.makeTempFileSync({ suffix: ".json" });
  Deno.writeTextFileSync(
    path,
    JSON.stringify({
      unstable,
      nodeModulesDir,
      compilerOptions: { ...compilerOptions, noUnusedLocals: false },
      imports: { ...imports, ...Object.fromEntries(entries) },
    }),
  );
  return path;
}

/**
 * Shows the output as it comes, and returns it.
 *
 * @param isAlone with false it shows whole lines, without empty ones and summaries of
 * success
 */
async function copyOutput(
  stream: ReadableStream<Uint8Array>,
  isAlone: boolean,
): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  let shown = 0;
  for await (const chunk of stream) {
    text += decoder.decode(chunk, { stream: true });
    const end = isAlone ? text.length : text.lastIndexOf("\n") + 1;
    if (end <= shown) continue;
    const fresh = text.slice(shown, end);
    write(isAlone ? fresh : fresh.replace(/^(\S*ok\S* \| .*)?\n/gm, ""));
    shown = end;
  }
  write(text.slice(shown));
  return text;
}

function write(text: string): void {
  const bytes = new TextEncoder().encode(text);
  for (let at = 0; at < bytes.length;) {
    try {
      at += Deno.stdout.writeSync(bytes.subarray(at));
    } catch (error) {
      // Another program has made the pipe non-blocking, and now it is full.
      if (!(error instanceof Deno.errors.WouldBlock)) throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    }
  }
}

/**
 * Reads `ok | 12 passed (3 steps) | 0 failed | 2 ignored (1s)`, Deno's last
 * line.
 */
export function countsOf(output: string): Counts {
  const summary =
    /^(?:ok|FAILED) \| (\d+) passed(?: \(.*?\))? \| (\d+) failed(?: \(.*?\))?(?: \| (\d+) ignored)?/gm;
  const last = [...withoutColours(output).matchAll(summary)].at(-1);
  return {
    passed: Number(last?.[1] ?? 0),
    failed: Number(last?.[2] ?? 0),
    skipped: Number(last?.[3] ?? 0),
  };
}

/** The names of the skipped tests, and of skipped steps. */
export function skippedIn(output: string): string[] {
  const line = /^(?:\S+ => )?\s*(.*) \.\.\. ignored(?: \(.*\))?$/gm;
  return [...withoutColours(output).matchAll(line)]
    .map(([, name = ""]) => name);
}

/** The beginning of the errors in Deno's output, or of all if it has no such part. */
export function reasonIn(output: string): string {
  const plain = withoutColours(output);
  const [, errors = plain] = /^ ERRORS $(.*?)^ FAILURES $/ms.exec(plain) ?? [];
  return errors.trim().slice(0, REASON_LENGTH_MAX);
}

function withoutColours(text: string): string {
  // deno-lint-ignore no-control-regex -- colours begin with an escape character
  return text.replaceAll(/\x1b\[[\d;]*m/g, "");
}

/** Adds the counts of files. */
export function sum(all: readonly Counts[]): Counts {
  const total = (of: (counts: Counts) => number) =>
    all.reduce((sum, counts) => sum + of(counts), 0);
  return {
    passed: total(({ passed }) => passed),
    failed: total(({ failed }) => failed),
    skipped: total(({ skipped }) => skipped),
  };
}

/** The files that took longest. */
export function slowestOf(
  results: ReadonlyMap<string, { readonly seconds: number }>,
): string[] {
  return [...results].sort(([, a], [, b]) => b.seconds - a.seconds)
    .slice(0, SLOWEST_FILES)
    .map(([file, { seconds }]) =>
      `  ${seconds.toFixed(0).padStart(4)} s  ${file}`
    );
}

/** Prints the errors of each file that failed, then the names of these files. */
function listFailures(results: ReadonlyMap<string, Result>): void {
  const failed = [...results].filter(([, { counts }]) => counts.failed > 0);
  if (failed.length === 0) return;
  for (const [file, { reason }] of failed) write(`\n--- ${file}\n${reason}\n`);
  const files = failed.map(([file]) => file);
  write(`\n${["Files with failed tests:", ...files].join("\n  ")}\n`);
}

/** The last line of all. */
export function lastLine({ passed, failed, skipped }: Counts): string {
  const line = `${passed} passed, ${failed} failed`;
  return skipped === 0 ? line : `${line}, ${skipped} skipped`;
}

/** Ends the run if there is no executable, with the reason. */
async function prepareExecutable(): Promise<Executable> {
  try {
    return await Executable.prepare();
  } catch (error) {
    console.error(`error: no test was run: ${(error as Error).message}`);
    Deno.exit(1);
  }
}

/** Once for all files takes much less time than for each. */
async function checkTypes(paths: readonly string[]): Promise<boolean> {
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: ["check", "--quiet", ...paths],
    cwd: ROOT,
  }).spawn().status;
  return success;
}

if (import.meta.main) {
  const args = Deno.args.filter((arg) => !OWN_FLAGS.includes(arg));
  const isQuick = Deno.args.includes(QUICK);
  const paths = args.filter((arg) => !arg.startsWith("-"));
  const flags = args.filter((arg) => arg.startsWith("-"));
  const isComplete = paths.length === 0 && !isQuick;
  const writesTimes = Deno.args.includes(WRITE_TIMES);
  if (writesTimes && (!isComplete || flags.some((flag) => flag !== NO_CHECK))) {
    console.error(`error: ${WRITE_TIMES} needs a run of all tests`);
    Deno.exit(1);
  }
  addFoldersOfRoot();
  if (isComplete && !Deno.args.includes(NO_INSTALL)) await installMissing();
  const plan = planOf(paths, isQuick);
  const files = [
    ...plan.units.flatMap(({ files }) => files),
    ...plan.programs,
  ];
  const hasPrograms = plan.programs.length > 0;
  const [executable, hasRightTypes] = await Promise.all([
    hasPrograms ? prepareExecutable() : undefined,
    flags.includes(NO_CHECK) || files.length === 0 ||
    checkTypes(paths.length === 0 ? TYPED : files),
  ]);
  const scratch = Deno.makeTempDirSync({ prefix: "serf_tests_" });
  const skippedFile = `${scratch}/skipped`;
  Deno.writeTextFileSync(skippedFile, "");
  const run: Run = {
    flags,
    scratch,
    env: { ...executable?.env, [SKIPPED_FILE]: skippedFile },
    results: new Map(),
    isStopped: false,
  };
  if (hasRightTypes) await runPlan(plan, run);
  executable?.[Symbol.dispose]();
  const skippedLines = listOfSkipped(Deno.readTextFileSync(skippedFile));
  Deno.removeSync(scratch, { recursive: true });
  const counts = hasRightTypes
    ? sum([...run.results.values()].map(({ counts }) => counts))
    : { passed: 0, failed: 1, skipped: 0 };
  const { passed, failed, skipped } = counts;
  // Finding nothing to run is an error, not a success.
  const isEmpty = passed + failed + skipped === 0;
  if (isEmpty) console.error("error: no test was run");
  if (run.results.size > 1) {
    write(`\n${["Slowest files:", ...slowestOf(run.results)].join("\n")}\n`);
  }
  if (writesTimes && failed === 0 && !isEmpty && !run.isStopped) {
    writeTimes(timesAfter(TIMES, run.results));
  }
  listFailures(run.results);
  const skippedTests = [...run.results].flatMap(([file, { skippedTests }]) =>
    skippedTests.map((test) => `${file}: ${test}`)
  );
  if (skippedTests.length > 0) {
    write(`\n${["Skipped tests:", ...skippedTests].join("\n  ")}\n`);
  }
  if (skippedLines.length > 0) write(`\n${skippedLines.join("\n")}\n`);
  write(`\n${executable?.description ?? ""}${lastLine(counts)}\n`);
  Deno.exit(failed === 0 && !isEmpty ? 0 : 1);
}
