/**
 * A sandbox for third-party programs in demos and tests: a temporary directory, free ports on
 * 127.0.0.1, and processes that end with it. It needs no special privileges.
 */

import { dirname } from "node:path";
import { PortSource } from "../test/tools/e2e/ports.ts";
import { packagesOf, type ProgramName } from "../test/tools/programs.ts";

/** Debian installs servers in directories that are only on root's PATH. */
const FOLDERS_OF_ROOT = ["/usr/sbin", "/sbin"];
/** How long a program may take to end after SIGTERM, ms. */
const STOP_LIMIT_MS = 5_000;

/** A program that is not installed. */
export class MissingProgram extends Error {
  override name = "MissingProgram";
}

/**
 * Finds an installed program.
 *
 * @throws {MissingProgram} with the name of its package
 */
export function pathOf(program: ProgramName): string {
  const folders = (Deno.env.get("PATH") ?? "").split(":");
  for (const folder of [...folders, ...FOLDERS_OF_ROOT]) {
    const path = `${folder}/${program}`;
    try {
      if (Deno.statSync(path).isFile) return path;
    } catch {
      // The program is not in this directory.
    }
  }
  throw new MissingProgram(
    `${program} is missing. On Debian: apt install ${packagesOf([program])}`,
  );
}

/** Daemons that were told to end may still write into it for a moment. */
async function removeFolder(path: string): Promise<void> {
  const endMs = performance.now() + STOP_LIMIT_MS;
  while (true) {
    try {
      return await Deno.remove(path, { recursive: true });
    } catch (error) {
      if (performance.now() > endMs) throw error;
    }
    await new Promise((done) => setTimeout(done, 10));
  }
}

/** It is no error if the program has just ended by itself. */
function signal(child: Deno.ChildProcess, name: Deno.Signal): void {
  try {
    child.kill(name);
  } catch {
    // The process has already exited.
  }
}

export class DemoSandbox implements AsyncDisposable {
  /** The path of the directory, with links resolved. */
  readonly folder: string = Deno.realPathSync(
    Deno.makeTempDirSync({ prefix: "serf_stage_" }),
  );
  readonly #ports = new PortSource();
  readonly #running = new Set<Deno.ChildProcess>();

  constructor() {
    // Servers that drop root privileges must still find their files.
    Deno.chmodSync(this.folder, 0o755);
  }

  /** A port that is free for TCP and UDP. */
  takePort(): number {
    return this.#ports.take("127.0.0.1").port;
  }

  /**
   * Writes a file, and the directories above it.
   *
   * @returns its path
   */
  write(name: string, text: string): string {
    const path = `${this.folder}/${name}`;
    Deno.mkdirSync(dirname(path), { recursive: true });
    Deno.writeTextFileSync(path, text);
    return path;
  }

  makeFolder(name: string): string {
    const path = `${this.folder}/${name}`;
    Deno.mkdirSync(path, { recursive: true });
    return path;
  }

  /**
   * Starts a program. Its output goes to `NAME.log` in the directory.
   *
   * @throws {MissingProgram}
   */
  start(program: ProgramName, args: readonly string[]): Deno.ChildProcess {
    return this.run(program, [pathOf(program), ...args]);
  }

  /**
   * Starts any command.
   *
   * @param name of the log
   */
  run(name: string, command: readonly string[]): Deno.ChildProcess {
    const child = new Deno.Command("sh", {
      args: [
        ...["-c", 'exec "$@" >>"$0" 2>&1', `${this.folder}/${name}.log`],
        ...command,
      ],
      stdin: "null",
    }).spawn();
    this.#running.add(child);
    child.status.then(() => this.#running.delete(child));
    return child;
  }

  async stop(child: Deno.ChildProcess): Promise<void> {
    if (!this.#running.has(child)) return;
    signal(child, "SIGTERM");
    const limit = setTimeout(() => signal(child, "SIGKILL"), STOP_LIMIT_MS);
    await child.status;
    clearTimeout(limit);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running].map((child) => this.stop(child)));
    this.#ports[Symbol.dispose]();
    await removeFolder(this.folder);
  }
}
