/** A program on a machine that is kept running, as systemd does it with `serf.service`. */

import type { Shortage } from "../../test/tools/virtual/process.ts";
import { type HostProcess, killAfter, type World } from "./world.ts";

/** `TimeoutStopSec` and `RestartSec` of the unit. */
const STOP_TIMEOUT_MS = 15_000;
const RESTART_MS = 5_000;

export class Daemon {
  #process: HostProcess | undefined;
  /** The end of the process that was stopped last. */
  #stopped: Promise<unknown> = Promise.resolve();

  /** @param onFailure called when it ends without having been stopped */
  constructor(
    private readonly world: World,
    private readonly startProcess: () => HostProcess,
    private readonly onFailure: (code: number) => void,
  ) {}

  start(): void {
    if (this.#process !== undefined) return;
    const process = this.#process = this.startProcess();
    process.ended.then(async ({ code }) => {
      if (this.#process !== process) return;
      this.onFailure(code);
      await this.world.pause(RESTART_MS);
      if (this.#process !== process) return;
      this.#process = undefined;
      this.start();
    }).catch(reportError);
  }

  signal(signal: Deno.Signal): void {
    this.#process?.signal(signal);
  }

  /** Concerns only the process that runs now. */
  limit(shortage: Shortage | undefined): void {
    this.#process?.limit(shortage);
  }

  /** Sends the signal, if the program runs, and waits until it has ended. */
  async stop(signal: Deno.Signal): Promise<void> {
    const process = this.#process;
    this.#process = undefined;
    if (process !== undefined) {
      process.signal(signal);
      killAfter(this.world, STOP_TIMEOUT_MS, process);
      this.#stopped = process.ended;
    }
    await this.#stopped;
  }
}
