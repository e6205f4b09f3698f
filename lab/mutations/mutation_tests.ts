/** Finds the tests that reach each mutant in a copy of the project, and runs them with it. */

import { stripVTControlCharacters } from "node:util";
import { tempFolder } from "../../test/tools/folder.ts";
import { type Outcome, run } from "../../test/tools/run.ts";
import type { Mutant } from "./mutants.ts";
import {
  PROBE_VARIABLE,
  type ProbeOrder,
  type TestRun,
} from "./probe_order.ts";

/** `unreached` means that no test runs the code in its own process. */
export type Verdict = "caught" | "survived" | "unreached";

const FLAGS = ["--no-check", "--preload=./lab/mutations/probe.ts"];
/** Stryker's code reads the id of the mutant from this variable, also in child processes. */
const MUTANT_VARIABLE = "__STRYKER_ACTIVE_MUTANT__";
/** Most mutants fail one of the first tests, so few files are loaded at first. */
const FIRST_FILES = 3;
/**
 * A test hangs if it takes this many times its usual time, plus the time for loading. The limit is
 * for each test, and a failure is tried twice, so a mutant that hangs ends after about a minute.
 */
const SLOWDOWN_MAX = 4;
const LOADING_MS = 20_000;
const POLL_MS = 1_000;
/** The name of a failed test in Deno's output. The place after it is only that of the probe. */
const FAILED_TEST = /\S.*(?= => \S+\.ts:\d+:\d+$)/gm;

export class MutationTests implements Disposable {
  readonly #project: string;
  readonly #signal: AbortSignal;
  readonly #scratch = tempFolder();
  /** The tests that reach any mutant. */
  #runs: readonly TestRun[] = [];

  /** @param signal ends the tests, and makes the methods throw */
  constructor(project: string, signal: AbortSignal) {
    this.#project = project;
    this.#signal = signal;
  }

  /**
   * Runs tests without a mutant. Those that fail, for example because they read the source, are not
   * used later.
   *
   * @param selection arguments of the test command; none for the short tier
   * @returns the names of the failed tests
   * @throws {Error} if no test has run
   */
  async survey(
    mutants: readonly Mutant[],
    selection: readonly string[],
  ): Promise<readonly string[]> {
    const mutantIds = mutants.map(({ id }) => id);
    const { runs, stdout, stderr } = await this.#test(selection, { mutantIds });
    if (runs.length === 0) throw new Error(`No test ran:\n${stdout}${stderr}`);
    this.#runs = runs.filter(({ reached }) => reached.length > 0);
    const output = stripVTControlCharacters(stdout + stderr);
    return [...new Set(output.match(FAILED_TEST))];
  }

  /** Runs the tests that reach a mutant until one fails, the quickest files first. */
  async judge({ id }: Mutant): Promise<Verdict> {
    const reaching = this.#runs.filter(({ reached }) => reached.includes(id));
    if (reaching.length === 0) return "unreached";
    const files = [...Map.groupBy(reaching, ({ file }) => file).values()]
      .sort((a, b) => totalMs(a) - totalMs(b));
    for (let count = FIRST_FILES; files.length > 0; count *= 4) {
      let tests = files.splice(0, count).flat();
      while (tests.length > 0) {
        const failed = await this.#firstFailure(tests, id);
        if (failed === undefined) break;
        if (await this.#isCaughtBy(failed, id)) return "caught";
        tests = tests.slice(tests.indexOf(failed) + 1);
      }
    }
    return "survived";
  }

  /** A test may also fail by chance, or because of the tests that share its process. */
  async #isCaughtBy(test: TestRun, id: string): Promise<boolean> {
    return await this.#firstFailure([test], id) !== undefined &&
      await this.#firstFailure([test]) === undefined;
  }

  /** Runs tests in one process, and returns the one that has failed or hung. */
  async #firstFailure(
    tests: readonly TestRun[],
    id?: string,
  ): Promise<TestRun | undefined> {
    const imports = new Set(tests.map(({ file }) => `import "${file}";\n`));
    const entry = this.#newFile([...imports].join(""));
    const { code, runs } = await this.#test(
      [entry, "--fail-fast"],
      { mutantIds: [], tests },
      id,
    );
    if (code === 0) return undefined;
    // If no test has begun, a file has failed to load.
    return lastBegun(tests, runs) ?? tests[0];
  }

  /** Runs the test command with the probe, and with the mutant of this id if one is given. */
  async #test(
    args: readonly string[],
    order: Pick<ProbeOrder, "mutantIds"> & {
      readonly tests?: readonly TestRun[];
    },
    id?: string,
  ): Promise<Outcome & { readonly runs: readonly TestRun[] }> {
    const log = this.#newFile("");
    const env = {
      [PROBE_VARIABLE]: this.#newFile(JSON.stringify({ ...order, log })),
      ...(id !== undefined && { [MUTANT_VARIABLE]: id }),
      // An executable could not read that variable.
      SERF_UNDER_TEST: "deno run -A main.ts",
    };
    using hang = order.tests && watchForHang(log, order.tests);
    const signal = AbortSignal.any([
      this.#signal,
      ...hang ? [hang.signal] : [],
    ]);
    const outcome = await run(
      [Deno.execPath(), "run", "-A", "test/run.ts", ...FLAGS, ...args],
      { cwd: this.#project, env, signal },
    );
    this.#signal.throwIfAborted();
    return { ...outcome, runs: readRuns(log) };
  }

  #newFile(text: string): string {
    const path = Deno.makeTempFileSync({
      dir: this.#scratch.path,
      suffix: ".ts",
    });
    Deno.writeTextFileSync(path, text);
    return path;
  }

  [Symbol.dispose](): void {
    this.#scratch[Symbol.dispose]();
  }
}

/** Aborts its signal when one of the tests hangs, which shows as a pause in the probe's log. */
function watchForHang(
  log: string,
  tests: readonly TestRun[],
): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController();
  let runCount = 0;
  let deadlineMs = performance.now() + LOADING_MS;
  const timer = setInterval(() => {
    const runs = readRuns(log);
    if (runs.length > runCount) {
      runCount = runs.length;
      const usualMs = lastBegun(tests, runs)?.ms ?? 0;
      deadlineMs = performance.now() + LOADING_MS + SLOWDOWN_MAX * usualMs;
    }
    if (performance.now() > deadlineMs) controller.abort();
  }, POLL_MS);
  return {
    signal: controller.signal,
    [Symbol.dispose]: () => clearInterval(timer),
  };
}

/** Reads the complete lines of the probe's log. */
function readRuns(log: string): TestRun[] {
  const lines = Deno.readTextFileSync(log).split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

function lastBegun(
  tests: readonly TestRun[],
  runs: readonly TestRun[],
): TestRun | undefined {
  const last = runs.at(-1);
  return tests.find(({ file, name }) =>
    file === last?.file && name === last.name
  );
}

function totalMs(tests: readonly TestRun[]): number {
  return tests.reduce((sum, { ms }) => sum + ms, 0);
}
