/**
 * A process of a virtual machine.
 *
 *     running ──SIGSTOP──▶ suspended ──SIGCONT──▶ running
 *        └── exit, SIGKILL, or a signal without a listener ──▶ ended
 *
 * Its code runs only when `wake` passes it a timer, a signal or the result of a system call. So a
 * suspended process stands still, and an ended one never runs again, not even its `finally` blocks.
 */

import { constants } from "node:os";
import type { Scheduler } from "./scheduler.ts";

/** How long a system call takes, so that a process can be killed between two of them, ms. */
const SYSTEM_CALL_MS = 0.05;

/** What a process can run out of. It needs files to start a program too. Sockets are not limited. */
export type Shortage = "processes" | "files";

export interface ExitStatus {
  readonly code: number;
  readonly signal: Deno.Signal | null;
}

interface Resource {
  close(): void;
}

export class VirtualProcess {
  stdout = "";
  stderr = "";
  /** What it cannot get at present. */
  shortage: Shortage | undefined;
  readonly exited: Promise<ExitStatus>;
  /** Files and sockets, which the system closes when the process ends. */
  readonly resources: Set<Resource> = new Set();
  readonly #listeners = new Map<Deno.Signal, Set<() => void>>();
  readonly #end = Promise.withResolvers<ExitStatus>();
  #status: ExitStatus | undefined;
  /** What has become due since the process was suspended; `undefined` unless it is. */
  #deferred: (() => void)[] | undefined;

  constructor(readonly pid: number, readonly scheduler: Scheduler) {
    this.exited = this.#end.promise;
  }

  /** How it ended; `undefined` while it runs. */
  get status(): ExitStatus | undefined {
    return this.#status;
  }

  /** Runs code of the process: now, when it is continued, or never. An exception ends it. */
  wake(call: () => void): void {
    if (this.#status !== undefined) return;
    if (this.#deferred !== undefined) return void this.#deferred.push(call);
    try {
      call();
    } catch (error) {
      this.crash(error);
    }
  }

  after(ms: number, call: () => void): void {
    this.scheduler.after(ms, () => this.wake(call));
  }

  /** Lets time pass for the process. It never resolves if the process ends meanwhile. */
  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** Performs an asynchronous system call. */
  call<Result>(perform: () => Result, ms = SYSTEM_CALL_MS): Promise<Result> {
    return new Promise((resolve) =>
      this.after(ms, () => resolve(Promise.try(perform)))
    );
  }

  listenersOf(signal: Deno.Signal): Set<() => void> {
    return this.#listeners.getOrInsert(signal, new Set());
  }

  signal(signal: Deno.Signal): void {
    if (signal === "SIGSTOP") this.#deferred ??= [];
    else if (signal === "SIGCONT") {
      for (const call of this.#deferred ?? []) this.after(0, call);
      this.#deferred = undefined;
    } else if (this.listenersOf(signal).size > 0) {
      for (const listener of this.listenersOf(signal)) this.after(0, listener);
    } else {
      const numbers: Partial<Record<string, number>> = constants.signals;
      this.exit(128 + (numbers[signal] ?? 0), signal);
    }
  }

  /** Ends the process as Deno does after an uncaught error. */
  crash(error: unknown): void {
    this.stderr += `error: Uncaught ${(error as Error)?.stack ?? error}\n`;
    this.exit(1);
  }

  exit(code: number, signal: Deno.Signal | null = null): void {
    if (this.#status !== undefined) return;
    this.#status = { code, signal };
    for (const resource of this.resources) resource.close();
    this.#end.resolve(this.#status);
  }
}
