/** A program on a machine that is kept running, as systemd does it with `serf.service`. */

import type { Namespace } from "../../test/tools/network/namespace.ts";
import { Process } from "../../test/tools/process.ts";
import { pause } from "../../test/tools/until.ts";

/** `TimeoutStopSec` and `RestartSec` of the unit. */
const STOP_TIMEOUT_MS = 15_000;
const RESTART_MS = 5_000;

export class Daemon {
  #process: Process | undefined;
  /** The end of the process that was stopped last. */
  #stopped: Promise<unknown> = Promise.resolve();

  /**
   * @param command may be replaced, for the next start
   * @param log the file to which its output is appended
   * @param onFailure called when it ends without having been stopped
   */
  constructor(
    private readonly machine: Namespace,
    public command: readonly string[],
    private readonly log: string,
    private readonly onFailure: (code: number) => void,
  ) {}

  start(): void {
    if (this.#process !== undefined) return;
    const process = new Process(this.command, {
      through: this.machine.enter,
      logFile: this.log,
    });
    this.#process = process;
    process.exited.then(async ({ code }) => {
      if (this.#process !== process) return;
      this.onFailure(code);
      await pause(RESTART_MS);
      if (this.#process !== process) return;
      this.#process = undefined;
      this.start();
    });
  }

  signal(signal: Deno.Signal): void {
    this.#process?.signal(signal);
  }

  /** Sends the signal, if the program runs, and waits until it has ended. */
  async stop(signal: Deno.Signal): Promise<void> {
    const process = this.#process;
    this.#process = undefined;
    if (process !== undefined) {
      process.signal(signal);
      const kill = () => process.signal("SIGKILL");
      const timer = setTimeout(kill, STOP_TIMEOUT_MS);
      this.#stopped = process.exited.finally(() => clearTimeout(timer));
    }
    await this.#stopped;
  }
}
