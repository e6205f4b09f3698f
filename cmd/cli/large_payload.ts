/**
 * Reads a file and reports progress, for the commands that send a file to the
 * cluster.
 */

import { FILE_BYTES_MAX } from "../../lib/parts/pushed_files/limits.ts";
import type { AgentCall } from "./command.ts";
import type { Wait } from "./progress.ts";

const OTHERS_READ = 0o004;

/**
 * The countdown while two other members copy the payload, which the command
 * waits for.
 */
export const SENDING: Wait = {
  what: "Copying it to other members",
  limitMs: 10_000,
};

/**
 * Reads a file, or standard input for `-`, up to the size that can be sent.
 *
 * @returns `undefined` after an error, which has already been printed
 */
export async function readPayloadFile(
  path: string,
  call: AgentCall,
): Promise<Uint8Array | undefined> {
  try {
    const { readStream } = await import("../../lib/disk/read_user_file.ts");
    const { readable } = isStandardInput(path)
      ? Deno.stdin
      : await Deno.open(path);
    const bytes = await readStream(readable, FILE_BYTES_MAX);
    if (bytes !== undefined) return bytes;
    call.fail(
      `Error: ${path} has more than ${FILE_BYTES_MAX} bytes, which is the most that can be sent`,
    );
    return undefined;
  } catch (error) {
    const { fileErrorText } = await import("../../lib/system/system_error.ts");
    call.fail(`Error: ${fileErrorText("open", path, error)}`);
    return undefined;
  }
}

/** Whether some users cannot read what `readPayloadFile` reads. Files on Windows have no such mode. */
export async function isPrivateSource(path: string): Promise<boolean> {
  if (isStandardInput(path)) return true;
  if (Deno.build.os === "windows") return false;
  const { mode } = await Deno.stat(path).catch(() => ({ mode: 0 }));
  return ((mode ?? 0) & OTHERS_READ) === 0;
}

/** Deno does not let most programs open /dev/stdin by its path. */
function isStandardInput(path: string): boolean {
  return path === "-" || path === "/dev/stdin";
}

/**
 * Says how many other members have a copy, and would keep it if the agent died
 * now.
 */
export function copiesText(copies: number): string {
  if (copies === 0) return "No other member has it yet.";
  return copies === 1
    ? "One other member has it already."
    : `${copies} other members have it already.`;
}
