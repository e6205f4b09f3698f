/**
 * The test command; see `USAGE`. `tiers.ts` assigns the files to tiers, `plan.ts` groups and orders
 * them, and `jobs.ts` runs them.
 *
 * Before the tests, it may install programs (`installing.ts`), check types, and build the
 * executable (`tools/executable.ts`). Afterwards it prints the errors, the skipped tests, what it
 * did not run, and last `N passed, N failed`, followed by `, N skipped` if there are any. A file
 * that cannot be loaded counts as a failed test. So does a failed preparation, after which no test
 * runs.
 *
 * Only `--write-times` changes a file under version control.
 */

import { existsSync } from "node:fs";
import pinned from "../build/deno/package.json" with { type: "json" };
import { installMissing } from "./installing.ts";
import { JobRunner, write } from "./jobs.ts";
import { notOnWindowsText } from "./not_on_windows.ts";
import { type Plan, planOf, type Scope } from "./plan.ts";
import { type Counts, lastLine, slowestOf, sum } from "./results.ts";
import { allowedSkips, forbiddenSkips } from "./skips.ts";
import { isWithin } from "./tiers.ts";
import { TIMES, timesAfter, writeTimes } from "./times.ts";
import { Executable } from "./tools/executable.ts";
import { HOST_VARIABLES } from "./tools/process.ts";
import {
  addFoldersOfRoot,
  listOfSkipped,
  missingPrograms,
} from "./tools/programs.ts";
import { ROOT } from "./tools/run.ts";

const USAGE = `Usage: deno task test [FLAG ...]           the short tier
       deno task test:all [FLAG ...]       types, and both tiers
       deno task test PATH ... [FLAG ...]  types, and all tests in these paths

  --quick         types, and only the short tier
  --long          only the long tier
  --no-check      skips the check of types
  --no-install    does not install the programs that the long tier needs
  --ci            fails if a test is skipped, unless test/skips.ts allows it
  --job-limit=N   ends a job after N seconds (short tier: 600, long tier: 3600)
  --write-times   updates test/times.json, which decides the order of the jobs

Other flags go to deno test, such as --filter=NAME or --trace-leaks. Their
values must follow an equals sign. The tests of lib/DIR are in test/DIR.`;

/** 2.7 lacks the flags for leaks. With each 2.8, tests in `test/platform` or `test/process` fail. */
const OLDEST_DENO = "2.9.0";

const OWN_FLAGS = [
  "--all",
  "--quick",
  "--long",
  "--no-install",
  "--ci",
  "--write-times",
];
const JOB_LIMIT = "--job-limit";
/** The tests that must run the executable. Others in the short tier can run the source. */
const SMOKE_TESTS = "test/smoke";

/** A call of the test command. */
interface Call {
  readonly paths: readonly string[];
  /** For `deno test`. */
  readonly flags: readonly string[];
  readonly scope: Scope;
  readonly installs: boolean;
  readonly checksTypes: boolean;
  readonly forbidsSkips: boolean;
  readonly writesTimes: boolean;
  /** As the user typed it. */
  readonly jobLimit: string | undefined;
}

/** A step before the tests has failed. */
class PreparationError extends Error {}

/** Why the arguments make no sense; `undefined` if they do. */
function problemOf(args: readonly string[], call: Call): string | undefined {
  const { paths, flags, scope, writesTimes } = call;
  if (args.includes("--filter")) return "write --filter=NAME";
  if (!/^[1-9]\d{0,5}$/.test(call.jobLimit ?? "1")) {
    return `write ${JOB_LIMIT}=SECONDS, from 1 to 999999`;
  }
  const wrong = paths.find((path) => !existsSync(path));
  if (wrong !== undefined) return `there is no file or directory "${wrong}"`;
  if (args.includes("--quick") && args.includes("--long")) {
    return "--quick and --long exclude each other";
  }
  const isComplete = scope === "all" && paths.length === 0 &&
    flags.every((flag) => flag === "--no-check");
  return writesTimes && !isComplete
    ? "--write-times needs a run of all tests"
    : undefined;
}

function callOf(args: readonly string[]): Call {
  const has = (flag: string) => args.includes(flag);
  const paths = args.filter((arg) => !arg.startsWith("-"));
  let scope: Scope = has("--all") || paths.length > 0 ? "all" : "short";
  if (has("--long")) scope = "long";
  if (has("--quick")) scope = "short";
  const limit = args.findLast((arg) => arg.startsWith(JOB_LIMIT));
  return {
    paths,
    flags: args.filter((arg) =>
      arg.startsWith("-") && !OWN_FLAGS.includes(arg) &&
      !arg.startsWith(JOB_LIMIT)
    ),
    scope,
    installs: !has("--no-install"),
    checksTypes: (scope === "all" || has("--quick")) && !has("--no-check"),
    forbidsSkips: has("--ci"),
    writesTimes: has("--write-times"),
    jobLimit: limit?.slice(`${JOB_LIMIT}=`.length),
  };
}

function requireRecentDeno(): void {
  const { deno } = Deno.version;
  if (deno.localeCompare(OLDEST_DENO, "en", { numeric: true }) >= 0) return;
  throw new PreparationError(
    `the tests need Deno ${OLDEST_DENO} or later, and this is ${deno}. ` +
      `Type \`npx -y deno@${pinned.dependencies.deno}\` instead of \`deno\``,
  );
}

/** In CI, a program that is still missing fails the run at once, not after all other tests. */
async function preparePrograms(
  { installs, forbidsSkips }: Call,
): Promise<void> {
  if (!forbidsSkips) {
    if (installs) await installMissing(missingPrograms());
    return;
  }
  const allowed = (await allowedSkips()).map(({ program }) => program);
  const required = () =>
    missingPrograms("all").filter((name) => !allowed.includes(name));
  if (installs) await installMissing(required());
  const missing = required();
  if (missing.length > 0) {
    throw new PreparationError(`CI needs ${missing.join(", ")}`);
  }
}

/** Once for all files takes much less time than for each. */
async function checkTypes({ paths }: Call, { jobs }: Plan): Promise<void> {
  const files = jobs.flatMap(({ files }) => files);
  if (files.length === 0) return;
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: paths.length === 0
      ? ["task", "--quiet", "types"]
      : ["check", "--quiet", ...files],
    cwd: ROOT,
  }).spawn().status;
  if (!success) throw new PreparationError("the check of types has failed");
}

async function buildExecutable(
  { jobs }: Plan,
): Promise<Executable | undefined> {
  const isNeeded = jobs.some(({ tier, files }) =>
    tier === "long" || files.some((file) => isWithin(file, SMOKE_TESTS))
  );
  if (!isNeeded) return undefined;
  write("Building the executable\n");
  return await Executable.prepare().catch((error) => {
    throw new PreparationError(error.message);
  });
}

/** Prints a title and its indented lines, unless there are none. */
function list(title: string, lines: readonly string[]): void {
  if (lines.length > 0) write(`\n${[title, ...lines].join("\n  ")}\n`);
}

/** Prints the failures and the skipped tests. Returns the counts, with forbidden skips as failures. */
async function report(call: Call, runner: JobRunner): Promise<Counts> {
  const results = [...runner.results];
  const failures = results.filter(([, { counts }]) => counts.failed > 0);
  const { isSingleFile } = runner;
  if (!isSingleFile && call.scope !== "short") {
    list("Slowest:", slowestOf(runner.results));
  }
  for (const [name, { errors, hasHung }] of failures) {
    // For a single file, Deno has shown the errors, unless it was ended before its report.
    if (!isSingleFile || hasHung) write(`\n--- ${name}\n${errors}\n`);
  }
  if (!isSingleFile) {
    list(
      "Failed tests:",
      failures.flatMap(([name, { failedTests }]) =>
        failedTests.length > 0 ? failedTests : [name]
      ),
    );
  }
  list(
    `Jobs that were ended at their time limit (${JOB_LIMIT}):`,
    results.filter(([, { hasHung }]) => hasHung)
      .map(([name, { seconds }]) => `${name}, after ${seconds.toFixed(0)} s`),
  );
  list(
    "Skipped tests:",
    results.flatMap(([name, { skippedTests }]) =>
      skippedTests.map((test) => `${name}: ${test}`)
    ),
  );
  const missing = listOfSkipped(runner.missing);
  if (missing.length > 0) write(`\n${missing.join("\n")}\n`);

  const counts = sum(results.map(([, { counts }]) => counts));
  if (!call.forbidsSkips) return counts;
  const forbidden = forbiddenSkips(
    results.flatMap(([, { skippedTests }]) => skippedTests),
    runner.missing,
    await allowedSkips(),
  );
  list("These must not be skipped in CI (see test/skips.ts):", forbidden);
  return { ...counts, failed: counts.failed + forbidden.length };
}

function omissionText({ omitted }: Plan): string {
  const advice = Deno.build.os === "windows"
    ? "It is not written for Windows."
    : "'deno task test:all' runs everything.";
  return `Not run: the long tier, ${omitted.length} files. It has the end-to-end tests, long
simulations, and tests that need other programs, root or the Git history.
${advice}\n`;
}

/** @returns whether all tests have passed */
async function runTests(call: Call, signal: AbortSignal): Promise<boolean> {
  const { paths, scope, flags, jobLimit } = call;
  requireRecentDeno();
  if (scope !== "short" && paths.length === 0) await preparePrograms(call);
  const plan = planOf(paths, scope);
  if (call.checksTypes) await checkTypes(call, plan);
  using executable = await buildExecutable(plan);
  const env = executable?.env ?? {};
  const limitSeconds = jobLimit === undefined ? undefined : Number(jobLimit);
  using runner = new JobRunner(plan, { flags, env, limitSeconds, signal });
  await runner.run();
  const counts = await report(call, runner);
  write(`\n${executable?.description ?? ""}`);
  if (plan.unportable.length > 0) write(notOnWindowsText(plan.unportable));
  if (scope === "short" && plan.omitted.length > 0) write(omissionText(plan));
  const isEmpty = counts.passed + counts.failed + counts.skipped === 0;
  if (signal.aborted) console.error("error: the run was interrupted");
  else if (isEmpty) console.error(`error: no test was run\n\n${USAGE}`);
  write(`${lastLine(counts)}\n`);
  const hasPassed = counts.failed === 0 && !isEmpty && !signal.aborted;
  if (hasPassed && call.writesTimes) {
    writeTimes(timesAfter(TIMES, runner.results));
  }
  return hasPassed;
}

async function main(args: readonly string[]): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    console.info(USAGE);
    return 0;
  }
  const call = callOf(args);
  const problem = problemOf(args, call);
  if (problem !== undefined) {
    console.error(`error: ${problem}\n\n${USAGE}`);
    return 1;
  }
  addFoldersOfRoot();
  for (const name of HOST_VARIABLES) Deno.env.delete(name);
  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(signal, () => stop.abort());
  }
  try {
    return await runTests(call, stop.signal) ? 0 : 1;
  } catch (error) {
    if (!(error instanceof PreparationError)) throw error;
    const cause = stop.signal.aborted ? "it was interrupted" : error.message;
    console.error(`error: no test was run: ${cause}`);
    write(`${lastLine({ passed: 0, failed: 1, skipped: 0 })}\n`);
    return 1;
  }
}

Deno.exit(await main(Deno.args));
