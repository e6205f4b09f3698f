/**
 * Runs the process of one job, and leaves none of its processes behind.
 *
 * All of them inherit a variable with a unique name. A process group would not do, because handlers
 * and daemons start groups of their own.
 */

import type { TestOutput } from "./results.ts";
import {
  endProcess,
  findProcesses,
  killProcesses,
} from "./tools/process_tree.ts";
import { ROOT } from "./tools/run.ts";
import { comesTrue } from "./tools/until.ts";

/** How long a job that is being ended may take to exit, and then to close its output, ms. */
const GRACE_MS = 10_000;

export interface JobProcessOptions {
  readonly env: Readonly<Record<string, string>>;
  /** Receives the output as it comes. */
  onOutput(text: string): void;
  /** Ends the job on the user's request. */
  readonly interrupt: AbortSignal;
  /** Ends the job because it hangs. */
  readonly timeout: AbortSignal;
}

/** @param args for Deno */
export async function runJobProcess(
  args: readonly string[],
  { env, onOutput, interrupt, timeout }: JobProcessOptions,
): Promise<TestOutput> {
  const mark = `TEST_JOB_${crypto.randomUUID().replaceAll("-", "")}`;
  const child = new Deno.Command(Deno.execPath(), {
    args: [...args],
    cwd: ROOT,
    env: { ...env, [mark]: "1" },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const stdout = new OutputReader(child.stdout, onOutput);
  const stderr = new OutputReader(child.stderr, onOutput);
  const finished = child.status.then(async () => {
    // A process that the job has left behind may keep the pipes open.
    killProcesses({ mark });
    await Promise.all([stdout.ended, stderr.ended]);
  });

  const stop = AbortSignal.any([interrupt, timeout]);
  const stopped = Promise.withResolvers<unknown>();
  stop.addEventListener("abort", stopped.resolve);
  await Promise.race([finished, stopped.promise]);
  stop.removeEventListener("abort", stopped.resolve);
  const hasHung = timeout.aborted;
  if (stop.aborted) {
    // Descendants without the variable can be found only while their parents run.
    const pids = findProcesses({ mark });
    // After SIGINT, Deno names the tests that have not ended.
    await endProcess(child, hasHung ? "SIGINT" : "SIGTERM", GRACE_MS);
    killProcesses({ pids, mark });
    const areClosed = () => stdout.hasEnded && stderr.hasEnded;
    await comesTrue(areClosed, { withinMs: GRACE_MS });
    await Promise.all([stdout.cancel(), stderr.cancel()]);
  }
  await finished;
  const { success, signal } = await child.status;
  const death = signal === null ? "" : `The process was ended by ${signal}\n`;
  return {
    success: success && !hasHung,
    hasHung,
    stdout: stdout.text,
    stderr: stderr.text + death,
  };
}

class OutputReader {
  readonly ended: Promise<void>;
  hasEnded = false;
  text = "";
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;

  constructor(
    stream: ReadableStream<Uint8Array>,
    onOutput: (text: string) => void,
  ) {
    this.#reader = stream.getReader();
    this.ended = this.#readAll(onOutput);
  }

  cancel(): Promise<void> {
    return this.#reader.cancel();
  }

  async #readAll(onOutput: (text: string) => void): Promise<void> {
    const decoder = new TextDecoder();
    while (!this.hasEnded) {
      const { done, value } = await this.#reader.read();
      const piece = decoder.decode(value, { stream: !done });
      onOutput(piece);
      this.text += piece;
      this.hasEnded = done;
    }
  }
}
