/** Finds the process of another program by its pid file, and sends it signals. */

import { systemErrorText, usingFile } from "../../net/system_error.ts";
import { runAsRoot } from "./as_root.ts";
import { PluginError } from "./plugin.ts";

/**
 * Sends a signal to the process in a pid file. If the agent may not, it asks root to do it.
 *
 * @throws {PluginError} if the file has no process id, or that process is gone
 */
export async function signalByPidFile(
  path: string,
  signal: Deno.Signal,
): Promise<void> {
  const pid = await readPid(path);
  try {
    Deno.kill(pid, signal);
  } catch (cause) {
    const { code } = await runAsRoot(signalCommand(path, signal));
    if (code === 0) return;
    const text = `Cannot send ${signal} to process ${pid} of ${path}: ` +
      systemErrorText(cause);
    throw new PluginError(text, { cause });
  }
}

/** The command with which root does the same as `signalByPidFile`. */
export function signalCommand(path: string, signal: Deno.Signal): string[] {
  return ["pkill", `-${signal.replace("SIG", "")}`, "-F", path];
}

/**
 * Reads the process id in a pid file.
 *
 * @throws {PluginError} if the file cannot be read, or has no usable id
 */
export async function readPid(path: string): Promise<number> {
  const read = () => Deno.readTextFile(path);
  const text = await usingFile("open", path, read, PluginError);
  const pid = /^\s*(\d{1,10})\s*$/.exec(text)?.[1];
  // A signal to 0 would reach our own process group, and 1 is the machine's init process.
  if (pid === undefined || Number(pid) < 2) {
    throw new PluginError(`${path} has no process id`);
  }
  return Number(pid);
}

/** Whether a process has certainly ended. A process of another user counts as running. */
export function hasEnded(pid: number): boolean {
  try {
    Deno.kill(pid, 0);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}
