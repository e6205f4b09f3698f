/**
 * A network namespace, which acts like a machine: it has its own devices, addresses, ports and
 * firewall. It shares the files and the processor. `network.ts` connects several.
 *
 * Needs Linux, `ip` and root: tests have `ignore: lacksNamespaces()`.
 */

import assert from "node:assert/strict";
import { openLibc } from "../../../lib/platform/libc.ts";
import "../interrupts.ts";
import { SerfProcess, type SerfProcessOptions } from "../process.ts";
import { lacks, lacksAbility } from "../programs.ts";
import { mustRun, type Outcome, run } from "../run.ts";

/** From `sched.h` of Linux. */
const CLONE_NEWNET = 0x4000_0000;
/** No command takes this long, unless it hangs. */
const COMMAND_MS_MAX = 120_000;

let namespaceCount = 0;

/** Whether a test cannot have namespaces here, which is noted. */
export function lacksNamespaces(): boolean {
  if (Deno.build.os !== "linux") return true;
  return lacks("ip") ||
    lacksAbility("the right to make network namespaces", canMakeNamespaces());
}

export function canMakeNamespaces(): boolean {
  try {
    new Namespace("probe").remove();
    return true;
  } catch {
    return false;
  }
}

export class Namespace implements AsyncDisposable {
  /** Its name in the system, which no other test uses. */
  readonly id = `serf-${Deno.pid}-${++namespaceCount}`;
  /** The words before a command that is to run here. */
  readonly enter: readonly string[] = ["ip", "netns", "exec", this.id];
  /** All that `start` has started, in order. */
  readonly processes: SerfProcess[] = [];
  readonly #onUnload = () => this.remove();

  /**
   * Makes a namespace that has only a loopback.
   *
   * @param name what the test calls it
   * @param pid a process whose namespace it takes over, instead of making a new one
   */
  constructor(readonly name: string, pid?: number) {
    const make = pid === undefined
      ? `add ${this.id}`
      : `attach ${this.id} ${pid}`;
    // A test that was killed may have left one of this name.
    mustRun(["sh", "-c", `ip netns del ${this.id}; ip netns ${make}`]);
    globalThis.addEventListener("unload", this.#onUnload);
    try {
      // In some containers and chroots, no program can run in a namespace.
      this.mustRun("ip", "link", "set", "lo", "up");
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  /** Starts `serf` here. It is killed at the end, if it still runs. */
  start(
    args: readonly string[],
    options: SerfProcessOptions = {},
  ): SerfProcess {
    const through = [...this.enter, ...options.through ?? []];
    const process = new SerfProcess(args, { ...options, through });
    this.processes.push(process);
    return process;
  }

  /** Runs a program here to its end, in the current directory. */
  async run(command: readonly string[]): Promise<Outcome> {
    const limit = new AbortController();
    const timer = setTimeout(() => limit.abort(), COMMAND_MS_MAX);
    try {
      const options = { cwd: Deno.cwd(), signal: limit.signal };
      return await run([...this.enter, ...command], options);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Runs a short program here, as `mustRun` of `run.ts` does. */
  mustRun(...command: string[]): string {
    return mustRun([...this.enter, ...command]);
  }

  /** Runs `ip` here with the words of each line. */
  ip(...lines: string[]): void {
    for (const line of lines) {
      mustRun(["ip", "-n", this.id, ...line.split(" ")]);
    }
  }

  /**
   * Makes a socket here. A socket stays in the namespace in which it was made, so one process
   * can be a server on many machines.
   *
   * @param listen must not wait: the thread is in this namespace only during the call
   */
  listen<T>(listen: () => T): T {
    const libc = openLibc({
      open: { parameters: ["buffer", "i32"], result: "i32" },
      close: { parameters: ["i32"], result: "i32" },
      setns: { parameters: ["i32", "i32"], result: "i32" },
    });
    const { open, close, setns } = libc.symbols;
    const openPath = (path: string) =>
      open(new TextEncoder().encode(`${path}\0`), 0);
    const home = openPath("/proc/thread-self/ns/net");
    const here = openPath(`/run/netns/${this.id}`);
    try {
      assert.equal(setns(here, CLONE_NEWNET), 0, `Cannot enter ${this.name}`);
      return listen();
    } finally {
      assert.equal(setns(home, CLONE_NEWNET), 0, `Cannot leave ${this.name}`);
      close(home);
      close(here);
      libc.close();
    }
  }

  /** The output of all that `start` has started. */
  get output(): string {
    return this.processes.map(({ stdout, stderr, status }) => {
      if (status === undefined) return stdout + stderr;
      return `${stdout}${stderr}(ended with ${status.signal ?? status.code})\n`;
    }).join("");
  }

  /** Removes its name. The kernel removes the rest after the last process here has ended. */
  remove(): void {
    globalThis.removeEventListener("unload", this.#onUnload);
    mustRun(["ip", "netns", "del", this.id]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.processes.map((process) => process.kill()));
    this.remove();
  }
}
