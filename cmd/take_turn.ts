/** Lets commands that change the same file or folder run one after another. */

import { takeLock } from "../lib/net/disk/file_lock.ts";

/** Longest wait for other commands, ms. Each of them may wait for a reload of the agent. */
const WAIT_MS = 60_000;

export interface Turn extends AsyncDisposable {
  /** Why other commands are not kept out; absent if they are. */
  readonly doubt?: string;
}

/**
 * Waits until no other command has the lock. Where no lock can be made, the command goes on:
 * its own write says best what is wrong, or succeeds in a folder that it cannot change.
 *
 * @param what the file or folder, for the message
 * @throws {Error} if the wait is too long
 */
export async function takeTurn(lockPath: string, what: string): Promise<Turn> {
  const holder = `another command (process ${Deno.pid})`;
  const result = await takeLock(lockPath, { holder, waitMs: WAIT_MS });
  if (result.is === "ours") return result.lock;
  if (result.is === "held") {
    throw new Error(`${what} is still being changed by ${result.holder}`);
  }
  return { doubt: result.reason, [Symbol.asyncDispose]: async () => {} };
}
