/**
 * Reads a file and reports progress, for the commands that send a file to the
 * cluster.
 */

import type { PushTraits } from "../../lib/parts/pushed_files/file_reference.ts";
import { FILE_BYTES_MAX } from "../../lib/parts/pushed_files/limits.ts";
import type { AgentCall } from "./command.ts";
import type { Wait } from "./progress.ts";
import { isStandardInput, readSource } from "./source.ts";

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
    return await readSource(path, FILE_BYTES_MAX);
  } catch (error) {
    call.fail(`Error: ${(error as Error).message}`);
    return undefined;
  }
}

/**
 * Finds out whether some users cannot read what `readPayloadFile` reads. The mode of a pipe says
 * nothing about its content, so only a file can be a secret. Files on Windows have no such mode.
 */
export async function privacyOf(path: string): Promise<PushTraits> {
  if (isStandardInput(path)) return { isPrivate: true };
  if (Deno.build.os === "windows") return {};
  const info = await Deno.stat(path).catch(() => undefined);
  if (((info?.mode ?? 0) & OTHERS_READ) !== 0) return {};
  return { isPrivate: true, ...info?.isFile && { isSecret: true } };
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
