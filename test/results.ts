/** Reads the output of `deno test`, and writes the lines of the test command's report. */

import { stripVTControlCharacters } from "node:util";

/** How many characters the errors of a job share. */
const ERRORS_LENGTH = 100_000;
/** How many characters each error may have, however many there are. */
const ERROR_LENGTH_MIN = 4_000;
/** How many of the slowest jobs are listed. */
const SLOWEST_JOBS = 10;

const XML_ENTITIES: Readonly<Record<string, string>> = {
  "&amp;": "&",
  "&apos;": "'",
  "&gt;": ">",
  "&lt;": "<",
  "&quot;": '"',
};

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
  /** Its JUnit report. It has the errors of a process that was interrupted before it printed them. */
  readonly junit?: string;
}

export function resultOf(output: TestOutput, seconds: number): Result {
  const text = stripVTControlCharacters(output.stdout);
  const counts = countsOf(text);
  // A file that cannot be loaded, or a leak, may leave no failed test in the summary.
  const failed = output.success ? counts.failed : Math.max(1, counts.failed);
  const { hasHung } = output;
  const failedList = hasHung
    ? /The following tests were pending:$(.*)/ms
    : /^ FAILURES $(?!.*^ FAILURES $)(.*?)^FAILED \|/ms;
  const [, failures = ""] = failedList.exec(text) ?? [];
  const skipped = /^(?:\S+ => )?\s*(.*) \.\.\. ignored(?: \(.*\))?$/gm;
  return {
    counts: { ...counts, failed },
    failedTests: failures.split("\n").filter((line) => line !== ""),
    errors: failed > 0
      ? errorsIn(
        text,
        stripVTControlCharacters(output.stderr),
        output.junit ?? "",
      )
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

/** Matches the place before each error in Deno's report. */
const ERROR_START = /^(?=.*(?: => \S.*:\d+:\d+| \(uncaught error\))\nerror: )/m;
/** Matches a line that explains no failure: a result, or a mark around a test's output. */
const ROUTINE =
  /^(?:.* \.\.\. (?:ok|ignored)\b.*|-+ .*output.* -+|(?:ok|FAILED) \| .*)?$/;

/**
 * Collects all that can explain a job's failure: the results of failed tests and what tests have
 * printed, then the errors, then what Deno itself has complained about.
 */
function errorsIn(stdout: string, stderr: string, junit: string): string {
  // An error may quote another report, so the real one ends at the last heading.
  const [, progress = stdout, report] =
    /^(.*?)^ ERRORS $(.*)^ FAILURES $/ms.exec(stdout) ?? [];
  const printed = progress.replaceAll(
    /^(?:.* => .* \.\.\.)?----- output end -----$/gm,
    "",
  )
    .split("\n").filter((line) => !ROUTINE.test(line)).join("\n");
  const errors = report?.split(ERROR_START) ?? failuresIn(junit);
  const complaints = stderr.replace(/^error: Test failed$/m, "");
  const parts = [printed, ...errors, complaints].map((part) => part.trim())
    .filter((part) => part !== "");
  const lengthMax = Math.max(ERROR_LENGTH_MIN, ERRORS_LENGTH / parts.length);
  return parts.map((part) => shortened(part, lengthMax)).join("\n\n");
}

/** The errors of the failed tests and steps in a JUnit report, each below its name. */
function failuresIn(junit: string): string[] {
  const failure = /<testcase name="([^"]*)"[^>]*>\s*<failure[^>]*>([^<]*)/g;
  return [...junit.matchAll(failure)].map(([, name, error]) =>
    stripVTControlCharacters(`${name}\nerror: ${error}`)
      .replaceAll(/&\w+;/g, (entity) => XML_ENTITIES[entity] ?? entity)
  );
}

/** Cuts out the middle, because an error begins with its message and ends with its cause. */
function shortened(text: string, lengthMax: number): string {
  const half = Math.floor(lengthMax / 2);
  const omitted = text.length - 2 * half;
  if (omitted <= 0) return text;
  const gap = `\n[${omitted} characters are left out]\n`;
  return text.slice(0, half) + gap + text.slice(-half);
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
