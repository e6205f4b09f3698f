/** A program on a machine that is kept running, as systemd does it with `serf.service`. */

import { delay } from "./clock.ts";
import type { Name } from "./names.ts";
import { on } from "./network.ts";

/** `TimeoutStopSec` and `RestartSec` of the unit. */
const STOP_TIMEOUT_MS = 15_000;
const RESTART_MS = 5_000;

export class Daemon {
  #child: Deno.ChildProcess | undefined;
  /** The end of the process that was stopped last. */
  #stopped: Promise<unknown> = Promise.resolve();

  /**
   * @param command may be replaced, for the next start
   * @param log the file to which its output is appended
   * @param onFailure called when it ends without having been stopped
   */
  constructor(
    private readonly machine: Name,
    public command: readonly string[],
    private readonly log: string,
    private readonly onFailure: (code: number) => void,
  ) {}

  start(): void {
    if (this.#child !== undefined) return;
    const script = 'exec "$@" >> "$0" 2>&1';
    const child = new Deno.Command("ip", {
      args: on(this.machine, ["sh", "-c", script, this.log, ...this.command]),
      stdin: "null",
    }).spawn();
    this.#child = child;
    child.status.then(async ({ code }) => {
      if (this.#child !== child) return;
      this.onFailure(code);
      await delay(RESTART_MS);
      if (this.#child !== child) return;
      this.#child = undefined;
      this.start();
    });
  }

  signal(signal: Deno.Signal): void {
    if (this.#child !== undefined) signalIfRunning(this.#child, signal);
  }

  /** Sends the signal, if the program runs, and waits until it has ended. */
  async stop(signal: Deno.Signal): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child !== undefined) {
      signalIfRunning(child, signal);
      const kill = () => signalIfRunning(child, "SIGKILL");
      const timer = setTimeout(kill, STOP_TIMEOUT_MS);
      this.#stopped = child.status.finally(() => clearTimeout(timer));
    }
    await this.#stopped;
  }
}

export function signalIfRunning(
  child: Deno.ChildProcess,
  signal: Deno.Signal,
): void {
  try {
    child.kill(signal);
  } catch {
    // It has ended already.
  }
}
