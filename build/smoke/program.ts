/** Runs the executable under test, as a command or as an agent. */

/** Enough for a first start that unpacks the file and waits for a virus scanner, ms. */
export const TIMEOUT_MS = 90_000;
const POLL_MS = 200;
/** How long the output of a killed process may stay open, ms. */
const CLOSING_MS = 5_000;

export interface Outcome {
  readonly code: number;
  /** Standard output and standard error. */
  readonly text: string;
}

/** A running process of the executable. Disposing of it kills it. */
export class Process implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #ended: Promise<number>;
  readonly #outputs: string[] = ["", ""];
  readonly #reading = new AbortController();
  #hasEnded = false;

  /**
   * @param command the executable and all arguments
   * @param env variables besides those of this process
   */
  constructor(
    [path = "", ...args]: readonly string[],
    env: Readonly<Record<string, string>> = {},
  ) {
    this.#child = new Deno.Command(path, {
      args,
      env,
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    const { status, stdout, stderr } = this.#child;
    this.#ended = Promise.all([
      status.finally(() => this.#hasEnded = true),
      this.#collect(stdout, 0),
      this.#collect(stderr, 1),
    ]).then(([{ code }]) => code);
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Whether a child of it has kept its output open after it was killed. */
  get hasSurvivor(): boolean {
    return this.#reading.signal.aborted;
  }

  /** What it has printed so far: standard output, then standard error. */
  get text(): string {
    return this.#outputs.join("");
  }

  /** Waits for its end, and kills it if that takes too long. */
  async outcome(): Promise<Outcome> {
    const timer = setTimeout(() => this.kill(), TIMEOUT_MS);
    const code = await this.#ended.finally(() => clearTimeout(timer));
    return { code, text: this.text };
  }

  async kill(): Promise<void> {
    this.#sendKill();
    const timer = setTimeout(() => this.#reading.abort(), CLOSING_MS);
    await this.#ended.finally(() => clearTimeout(timer));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  #sendKill(): void {
    if (this.#hasEnded) return;
    if (Deno.build.os === "windows") {
      // A batch file runs the program as its child.
      const args = ["/T", "/F", "/PID", `${this.#child.pid}`];
      new Deno.Command("taskkill", { args }).outputSync();
    } else {
      this.#child.kill("SIGKILL");
    }
  }

  async #collect(
    stream: ReadableStream<Uint8Array>,
    index: number,
  ): Promise<void> {
    const decoder = new TextDecoder();
    const output = new WritableStream<Uint8Array>({
      write: (bytes) => {
        this.#outputs[index] += decoder.decode(bytes, { stream: true });
      },
    });
    try {
      await stream.pipeTo(output, { signal: this.#reading.signal });
    } catch (error) {
      if (!this.hasSurvivor) throw error;
    }
  }
}

/**
 * Repeats a check until it no longer throws.
 *
 * @param isHopeless whether further attempts are pointless
 * @throws what the last attempt has thrown
 */
export async function eventually(
  check: () => unknown,
  isHopeless: () => boolean,
): Promise<void> {
  const endMs = performance.now() + TIMEOUT_MS;
  while (true) {
    try {
      await check();
      return;
    } catch (error) {
      if (isHopeless() || performance.now() > endMs) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
