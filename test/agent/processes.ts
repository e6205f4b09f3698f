/** Finds and ends the processes that scripts of a test leave behind. */

import { until } from "../tools/until.ts";

/** Whether a process is running. A zombie is not. */
export async function isAlive(pid: number): Promise<boolean> {
  const state = Deno.build.os === "linux"
    ? stateInProc(pid)
    : await stateFromPs(pid);
  return state !== "" && !state.startsWith("Z");
}

/** Small Linux systems have no ps. */
function stateInProc(pid: number): string {
  try {
    const line = Deno.readTextFileSync(`/proc/${pid}/stat`);
    // The name of the program may have blanks and parentheses in it.
    return line.slice(line.lastIndexOf(")") + 2);
  } catch {
    return "";
  }
}

async function stateFromPs(pid: number): Promise<string> {
  const { stdout } = await new Deno.Command("ps", {
    args: ["-o", "stat=", "-p", `${pid}`],
    stderr: "null",
  }).output();
  return new TextDecoder().decode(stdout).trim();
}

/** A command that starts a process in a new session, and waits. Not every system has `setsid`. */
export function inOwnSession(pidFile: string): string {
  return `"${Deno.execPath()}" eval --quiet --no-config 'await new Deno.Command("sh", {
    args: ["-c", "echo $$ >>${pidFile}; exec sleep 1000"], detached: true }).spawn().status'`;
}

/** Until it is disposed, processes cannot be signalled, as if they belonged to another user. */
export function refuseKills(): Disposable {
  const { kill } = Deno;
  Deno.kill = () => {
    throw new Deno.errors.PermissionDenied(
      "EPERM: Operation not permitted",
    );
  };
  return {
    [Symbol.dispose]() {
      Deno.kill = kill;
    },
  };
}

/** A file to which scripts write process ids, one on each line. */
export class PidFile implements AsyncDisposable {
  readonly path = Deno.makeTempFileSync({ prefix: "serf_pids_" });

  get pids(): number[] {
    const text = Deno.readTextFileSync(this.path);
    return text.split("\n").slice(0, -1).map(Number);
  }

  /** Waits for this number of ids. */
  async has(count: number): Promise<number[]> {
    await until(`${count} processes`, () => this.pids.length >= count);
    return this.pids;
  }

  /** Waits until no process is running. */
  async allEnded(): Promise<void> {
    for (const pid of this.pids) {
      await until(`the end of ${pid}`, async () => !(await isAlive(pid)));
    }
  }

  /** Kills the remaining processes. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const pid of this.pids) {
      if (!await isAlive(pid)) continue;
      try {
        Deno.kill(pid, "SIGKILL");
      } catch (error) {
        if (!(error instanceof Deno.errors.NotFound)) throw error;
      }
    }
    await this.allEnded();
    Deno.removeSync(this.path);
  }
}
