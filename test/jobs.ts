/**
 * Runs the jobs of a plan, each in a process of `deno test`.
 *
 * Files that share a process run one after another. `deno test --parallel` would run them as
 * threads, where they disturb each other. They would share the environment, the working directory
 * and the umask. And while one thread starts a program, the new process has copies of all
 * descriptors for some milliseconds, so the ports and locks that another thread gives up at that
 * moment stay taken.
 *
 * Every test runs with Deno's checks for leaks: it fails if it leaves a file, a socket, a process,
 * a timer or an operation behind. Each test runs once, because a second try would hide races. A job
 * that exceeds its time limit is ended, and fails.
 */

import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { runJobProcess } from "./job_process.ts";
import { type Job, phasesOf, type Plan } from "./plan.ts";
import { progressLine, type Result, resultOf } from "./results.ts";
import { textOf, type Tier } from "./tiers.ts";
import { SHORT_TIER, SKIPPED_FILE } from "./tools/programs.ts";
import { ROOT } from "./tools/run.ts";

/** Each needs up to a few hundred MB of memory. */
const PROCESSORS_MAX = 8;
/** How many files of the long tier that mostly wait run at the same time. */
const WAITING_AT_ONCE = 6;
const LEAK_CHECKS = [
  "--sanitize-ops",
  "--sanitize-resources",
  "--preload=./test/after_each.ts",
];
const EXAMPLES = "examples";
/** Names the directory for temporary files. */
const TEMPORARY_VARIABLE = Deno.build.os === "windows" ? "TMP" : "TMPDIR";
/**
 * After this time a job counts as hung. It leaves room for a slow or busy machine: beside the other
 * jobs on two cores, the test of the manual's commands can take half an hour.
 */
const LIMIT_SECONDS: Readonly<Record<Tier, number>> = {
  short: 600,
  slow: 3_600,
  long: 3_600,
};

export interface JobOptions {
  /** For `deno test`, as the user gave them. */
  readonly flags: readonly string[];
  /** Variables for all tests. */
  readonly env: Readonly<Record<string, string>>;
  /** Replaces the time limits of both tiers for a job. */
  readonly limitSeconds: number | undefined;
  /** Ends the running tests and their agents. No further job begins. */
  readonly signal: AbortSignal;
}

export class JobRunner implements Disposable {
  /** By the name of the job. */
  readonly results = new Map<string, Result>();
  readonly #plan: Plan;
  readonly #options: JobOptions;
  readonly #scratch = makeScratch();
  readonly #notes = `${this.#scratch}/skipped`;
  /** For the temporary files of the short tier, so that not even a failed test leaves any. */
  readonly #temporary = join(this.#scratch, "tmp");

  constructor(plan: Plan, options: JobOptions) {
    this.#plan = plan;
    this.#options = options;
    Deno.writeTextFileSync(this.#notes, "");
    Deno.mkdirSync(this.#temporary);
    // Some tests start a program as another user.
    Deno.chmodSync(this.#scratch, 0o711);
    Deno.chmodSync(this.#temporary, 0o1777);
  }

  /** What skipped tests have noted as missing, once for each test. */
  get missing(): string[] {
    return Deno.readTextFileSync(this.#notes).split("\n").filter(Boolean);
  }

  /** Whether the run has a single file. Deno's own output is then shown as it comes. */
  get isSingleFile(): boolean {
    const { jobs, examples } = this.#plan;
    return jobs.flatMap(({ files }) => files).length + examples.length === 1;
  }

  async run(): Promise<void> {
    const { jobs, examples } = this.#plan;
    const waiting = jobs.filter(({ tier }) => tier === "long");
    const computing = jobs.filter(({ tier }) => tier !== "long");
    const processors = Math.min(navigator.hardwareConcurrency, PROCESSORS_MAX);
    // The short tier waits at times too, and alone would leave processors idle.
    const computingAtOnce = waiting.length === 0 ? 2 * processors : processors;
    await Promise.all([
      this.#runAll(computing, computingAtOnce),
      this.#runWaiting(waiting),
      examples.length > 0 && this.#runExamples(examples),
    ]);
  }

  async #runWaiting(jobs: readonly Job[]): Promise<void> {
    for (const phase of phasesOf(jobs)) {
      await this.#runAll(phase, WAITING_AT_ONCE);
    }
  }

  async #runAll(jobs: readonly Job[], atOnce: number): Promise<void> {
    const left = jobs.values();
    const runNext = async () => {
      for (const job of left) await this.#runJob(job);
    };
    await Promise.all(Array.from({ length: atOnce }, runNext));
  }

  async #runJob({ name, tier, files }: Job): Promise<void> {
    const path = files.length === 1 ? files : [this.#writeEntry(name, files)];
    const args = [...new Set(["--no-check", ...this.#options.flags]), ...path];
    const env = tier === "short"
      ? { [SHORT_TIER]: "1", [TEMPORARY_VARIABLE]: this.#temporary }
      : { [SHORT_TIER]: "" };
    await this.#runTests({ name, tier }, args, env);
  }

  /** Writes a file that imports others, and returns its path. */
  #writeEntry(name: string, files: readonly string[]): string {
    const path = `${this.#scratch}/${name.replace(/\W/g, "_")}.ts`;
    const imports = files.map((file) =>
      `import "${pathToFileURL(resolve(ROOT, file))}";\n`
    );
    Deno.writeTextFileSync(path, imports.join(""));
    return path;
  }

  async #runExamples(files: readonly string[]): Promise<void> {
    const config = `${this.#scratch}/examples.json`;
    Deno.writeTextFileSync(config, JSON.stringify(exampleConfig()));
    await this.#runTests({ name: EXAMPLES, tier: "long" }, [
      ...[`--config=${config}`, "--no-lock", "--doc"],
      ...this.#options.flags,
      ...files,
    ], {});
  }

  async #runTests(
    { name, tier }: Pick<Job, "name" | "tier">,
    args: readonly string[],
    env: Readonly<Record<string, string>>,
  ): Promise<void> {
    const { signal, limitSeconds = LIMIT_SECONDS[tier] } = this.#options;
    if (signal.aborted) return;
    const startMs = performance.now();
    const { isSingleFile } = this;
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), limitSeconds * 1_000);
    // It is the only report that Deno writes when it is interrupted.
    const junitPath = join(this.#scratch, `${crypto.randomUUID()}.xml`);
    const output = await runJobProcess([
      ...["test", "-A", "--permit-no-files", ...LEAK_CHECKS],
      `--junit-path=${junitPath}`,
      // With this flag, the result of each test is one whole line.
      ...(isSingleFile ? [] : ["--parallel"]),
      ...args,
    ], {
      env: { ...this.#options.env, ...env, [SKIPPED_FILE]: this.#notes },
      onOutput: isSingleFile ? write : () => {},
      interrupt: signal,
      timeout: timeout.signal,
    });
    clearTimeout(timer);
    if (signal.aborted) return;
    const seconds = (performance.now() - startMs) / 1_000;
    const junit = output.success ? "" : textOf(junitPath);
    const result = resultOf({ ...output, junit }, seconds);
    this.results.set(name, result);
    if (isSingleFile) return;
    const { jobs, examples } = this.#plan;
    const total = jobs.length + Math.min(examples.length, 1);
    write(
      `${progressLine(name, result, { done: this.results.size, total })}\n`,
    );
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#scratch, { recursive: true });
  }
}

/**
 * Makes a directory whose path suits all tests: it has no links, needs no quotes in a script, and
 * leaves room for a Unix socket, whose path has at most 103 bytes on macOS. The default directory
 * of macOS is too long. Windows has only its default directory.
 */
function makeScratch(): string {
  const usual = Deno.realPathSync(tmpdir());
  const isSuitable = Deno.build.os === "windows" ||
    /^[\w/.-]{1,16}$/.test(usual);
  const dir = isSuitable ? usual : Deno.realPathSync("/tmp");
  return Deno.makeTempDirSync({ prefix: "serf_tests_", dir });
}

/** Deno adds an import of the whole documented file to each example, which would count as unused. */
function exampleConfig(): object {
  const { unstable, nodeModulesDir, compilerOptions, imports, name, exports } =
    JSON.parse(Deno.readTextFileSync(`${ROOT}/deno.json`));
  const entries = Object.entries<string>(exports).map(([entry, file]) => [
    name + entry.slice(1),
    pathToFileURL(resolve(ROOT, file)).href,
  ]);
  return {
    unstable,
    nodeModulesDir,
    compilerOptions: { ...compilerOptions, noUnusedLocals: false },
    imports: { ...imports, ...Object.fromEntries(entries) },
  };
}

/** Writes to standard output. */
export function write(text: string): void {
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
