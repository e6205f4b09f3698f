/**
 * Performs the duties of PID 1 when the agent runs in a container without an init process.
 *
 * Background jobs of handler scripts become children of process 1. It must fetch
 * their exit status, or their entries fill the process table. When it ends, the
 * system kills all other processes, so the agent first sends them SIGTERM.
 *
 * The runtime waits for the scripts that it has started, and a status can be
 * fetched only once. So we look for dead children without fetching their status,
 * and fetch it only for the others.
 *
 * Linux only: the agent is never process 1 elsewhere.
 *
 * Source: waitid(2), waitpid(2), pid_namespaces(7).
 */

import type { LogLevel } from "../kit/log.ts";
import { pause } from "../system/clock.ts";
import { isLeftToRuntime } from "../platform/children.ts";
import { openLibc } from "../platform/libc.ts";

const P_ALL = 0;
const WNOHANG = 1;
const WEXITED = 4;
const WNOWAIT = 0x0100_0000;
/** The size of a siginfo_t and the offset of the process id in it, bytes, on 64-bit systems. */
const SIGINFO_BYTES = 128;
const SI_PID_OFFSET = 16;

/** The pause before the next attempt, while the runtime has yet to collect a dead child, ms. */
const RETRY_MS = 50;
/** How long the other processes get to end before this one does, ms. */
const END_GRACE_MS = 2_000;

const SYMBOLS = {
  waitid: { parameters: ["i32", "u32", "buffer", "i32"], result: "i32" },
  waitpid: { parameters: ["i32", "pointer", "i32"], result: "i32" },
} as const;

export class ContainerInit {
  readonly #libc: Deno.DynamicLibrary<typeof SYMBOLS>;
  readonly #info = new Uint8Array(SIGINFO_BYTES);
  #retry: ReturnType<typeof setTimeout> | undefined;

  /**
   * Begins to reap orphans.
   *
   * @returns `undefined`, after a warning, if the C library cannot be called
   */
  static start(
    log: { log(level: LogLevel, text: string): void },
  ): ContainerInit | undefined {
    try {
      return new ContainerInit();
    } catch (error) {
      log.log(
        "WARN",
        "agent: Cannot clean up orphaned processes as process 1, but an init such " +
          `as that of 'docker run --init' can: ${(error as Error).message}`,
      );
      return undefined;
    }
  }

  /** @throws {Error} if the C library cannot be called */
  constructor() {
    this.#libc = openLibc(SYMBOLS);
    Deno.addSignalListener("SIGCHLD", () => this.#reap());
    this.#reap();
  }

  /** Sends SIGTERM to all other processes, and waits for them to exit. */
  async terminateOtherProcesses(): Promise<void> {
    try {
      Deno.kill(-1, "SIGTERM");
    } catch (error) {
      // There is no other process.
      if (error instanceof Deno.errors.NotFound) return;
      throw error;
    }
    const end = performance.now() + END_GRACE_MS;
    while (this.#reap() && performance.now() < end) {
      await pause(RETRY_MS);
    }
  }

  /**
   * Collects the exit status of dead orphans.
   *
   * @returns whether any children are left
   */
  #reap(): boolean {
    clearTimeout(this.#retry);
    const { waitid, waitpid } = this.#libc.symbols;
    while (true) {
      this.#info.fill(0);
      const result = waitid(
        P_ALL,
        0,
        this.#info,
        WEXITED | WNOHANG | WNOWAIT,
      );
      if (result !== 0) return false;
      const pid = new DataView(this.#info.buffer).getInt32(SI_PID_OFFSET, true);
      if (pid === 0) return true;
      if (isLeftToRuntime(pid)) {
        // `waitid` returns it again until the runtime has fetched its status.
        this.#retry = setTimeout(() => this.#reap(), RETRY_MS);
        return true;
      }
      waitpid(pid, null, WNOHANG);
    }
  }
}
