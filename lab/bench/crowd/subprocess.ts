/** Runs a program from this directory as a subprocess that prints one line per input line. */

import { fileURLToPath } from "node:url";

/** Real-time priorities: the pinger preempts the agent, and both preempt the imitated members. */
const PRIORITIES = { members: 1, agent: 2, pinger: 3 } as const;
type Role = keyof typeof PRIORITIES;

/**
 * The start of a command that ends with this process.
 *
 * @param isRealTime whether it preempts all ordinary processes of the machine
 */
export function launcherOf(
  role: Role,
  isRealTime: boolean,
): [string, ...string[]] {
  const priority = ["chrt", "--fifo", String(PRIORITIES[role])];
  return ["setpriv", "--pdeathsig", "KILL", ...(isRealTime ? priority : [])];
}

export class Subprocess implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;

  private constructor(
    role: "members" | "pinger",
    isRealTime: boolean,
    args: readonly string[],
  ) {
    const path = fileURLToPath(new URL(`${role}.ts`, import.meta.url));
    const [program, ...options] = launcherOf(role, isRealTime);
    this.#child = new Deno.Command(program, {
      args: [...options, Deno.execPath(), "run", "-A", path, ...args],
      stdin: "piped",
      stdout: "piped",
    }).spawn();
    this.#lines = linesOf(this.#child);
    this.#input = this.#child.stdin.getWriter();
  }

  /** Starts a program, and waits until it is ready. */
  static async start(
    role: "members" | "pinger",
    isRealTime: boolean,
    ...args: readonly string[]
  ): Promise<Subprocess> {
    const helper = new Subprocess(role, isRealTime, args);
    await helper.#answer();
    return helper;
  }

  async ask(line: string): Promise<string> {
    await this.#input.write(new TextEncoder().encode(`${line}\n`));
    return await this.#answer();
  }

  async #answer(): Promise<string> {
    const { done, value } = await this.#lines.next();
    if (done) throw new Error("A process of the benchmark has ended");
    return value;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.status;
  }
}

async function* linesOf(child: Deno.ChildProcess): AsyncGenerator<string> {
  let partialLine = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    const lines = (partialLine + text).split("\n");
    partialLine = lines.pop() ?? "";
    yield* lines;
  }
}
