/** Reads the output of `deno test`, and writes the lines of the test command's report. */

import { stripVTControlCharacters } from "node:util";

/** How much of the errors of a job is shown, characters. */
const ERRORS_LENGTH_MAX = 30_000;
/** How many of the slowest jobs are listed. */
const SLOWEST_JOBS = 10;

/** How many tests came to which end. Their steps are not counted. */
export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** What came of a job. */
export interface Result {
  readonly counts: Counts;
  /** The failed tests, each with its file and line. */
  readonly failedTests: readonly string[];
  /** Empty unless it failed. */
  readonly errors: string;
  /** The names of the skipped tests, and of skipped steps. */
  readonly skippedTests: readonly string[];
  /** Whether it was ended at its time limit. The tests that were running then count as failed. */
  readonly hasHung: boolean;
  readonly seconds: number;
}

/** What a process of `deno test` has left. */
export interface TestOutput {
  readonly success: boolean;
  readonly hasHung: boolean;
  readonly stdout: string;
  readonly stderr: string;
}

export function resultOf(output: TestOutput, seconds: number): Result {
  const text = stripVTControlCharacters(output.stdout);
  const counts = countsOf(text);
  // A file that cannot be loaded, or a leak, may leave no failed test in the summary.
  const failed = output.success ? counts.failed : Math.max(1, counts.failed);
  const { hasHung } = output;
  const failedList = hasHung
    ? /The following tests were pending:$(.*)/ms
    : /^ FAILURES $(.*?)^FAILED \|/ms;
  const [, failures = ""] = failedList.exec(text) ?? [];
  const skipped = /^(?:\S+ => )?\s*(.*) \.\.\. ignored(?: \(.*\))?$/gm;
  return {
    counts: { ...counts, failed },
    failedTests: failures.split("\n").filter((line) => line !== ""),
    errors: failed > 0
      ? errorsIn(text, stripVTControlCharacters(output.stderr))
      : "",
    skippedTests: [...text.matchAll(skipped)].map(([, name = ""]) => name),
    hasHung,
    seconds,
  };
}

/** Reads `ok | 12 passed (3 steps) | 0 failed | 2 ignored (1s)`, Deno's last line. */
function countsOf(text: string): Counts {
  const summary =
    /^(?:ok|FAILED) \| (\d+) passed(?: \(.*?\))? \| (\d+) failed(?: \(.*?\))?(?: \| (\d+) ignored)?/gm;
  const last = [...text.matchAll(summary)].at(-1);
  return {
    passed: Number(last?.[1] ?? 0),
    failed: Number(last?.[2] ?? 0),
    skipped: Number(last?.[3] ?? 0),
  };
}

/** The errors in Deno's report. If the process ended before that report, its last lines. */
function errorsIn(stdout: string, stderr: string): string {
  const lastLines = stdout.trimEnd().split("\n").slice(-5).join("\n");
  const [, errors = lastLines] = /^ ERRORS $(.*?)^ FAILURES $/ms.exec(stdout) ??
    [];
  const complaints = stderr.replace(/^error: Test failed$/m, "");
  return `${errors.trim()}\n${complaints}`.trim().slice(0, ERRORS_LENGTH_MAX);
}

export function sum(all: readonly Counts[]): Counts {
  const total = (of: (counts: Counts) => number) =>
    all.reduce((sum, counts) => sum + of(counts), 0);
  return {
    passed: total(({ passed }) => passed),
    failed: total(({ failed }) => failed),
    skipped: total(({ skipped }) => skipped),
  };
}

/** The last line of all. */
export function lastLine({ passed, failed, skipped }: Counts): string {
  const line = `${passed} passed, ${failed} failed`;
  return skipped === 0 ? line : `${line}, ${skipped} skipped`;
}

/** Says that a job has ended, such as `[ 7/52] ok      test/wire (301 tests, 4 s)`. */
export function progressLine(
  name: string,
  { counts: { passed, failed }, seconds }: Result,
  { done, total }: { readonly done: number; readonly total: number },
): string {
  const position = `${done}`.padStart(`${total}`.length);
  const verdict = failed > 0 ? "FAILED" : "ok    ";
  const tests = passed + failed === 1 ? "1 test" : `${passed + failed} tests`;
  return `[${position}/${total}] ${verdict}  ${name} (${tests}, ${
    seconds.toFixed(0)
  } s)`;
}

/** The jobs that took longest. */
export function slowestOf(
  results: ReadonlyMap<string, { readonly seconds: number }>,
): string[] {
  return [...results].sort(([, a], [, b]) => b.seconds - a.seconds)
    .slice(0, SLOWEST_JOBS)
    .map(([name, { seconds }]) =>
      `${seconds.toFixed(0).padStart(4)} s  ${name}`
    );
}
