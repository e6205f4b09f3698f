/** Notices keys that have come back after a rotation, as when a tool copies an old keyring file. */

import { decodeRecord } from "../serf/query/key_record.ts";
import { readKeyringFile, recordPathOf } from "./keyring_file.ts";

/** What to do if the agent uses such a key again. */
export const REMOVED_KEY_ADVICE =
  "Stop whatever copies the old keyring file. If a member still has the new key, copy its file, and restart this agent. " +
  "Otherwise run `serf keys -rotate`, with `-new=KEY` if you want to keep the old key";

/** Whether the last rotation has ended, and has removed one of these keys. */
export async function hasRemovedKey(
  keyringFile: string,
  keys: readonly Uint8Array[],
): Promise<boolean> {
  // `readKeyRecord` would set a damaged file aside.
  const record = await Deno.readTextFile(recordPathOf(keyringFile))
    .then(decodeRecord, () => undefined);
  if (!record?.isDone) return false;
  // Other agents need not load `node:crypto`.
  const { fingerprintOf } = await import("../system/key_fingerprint.ts");
  return keys.map(fingerprintOf).some((key) =>
    key !== record.to && record.from.includes(key)
  );
}

/** Returns the error of a reload if the keyring file has such a key. */
export async function removedKeyProblem(
  keyringFile: string,
  keysInUse: readonly Uint8Array[],
): Promise<string | undefined> {
  const saved = await readKeyringFile(keyringFile).catch(() => []);
  if (!await hasRemovedKey(keyringFile, saved)) return undefined;
  const text = `${keyringFile} has a key that the last rotation has removed`;
  return await hasRemovedKey(keyringFile, keysInUse)
    ? `${text}, and the agent uses it. ${REMOVED_KEY_ADVICE}`
    : `${text}. The agent keeps its keys, but a restart would bring that one back. ` +
      "Stop whatever copies the old file, and copy that of a member that has `yes` under Kept in `serf keys -status`. " +
      "If there is none, `serf keys -rotate` rewrites all files";
}
