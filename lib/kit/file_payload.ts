/** Recognizes the payloads that stand for a stored file; see `lib/parts/pushed_files/file_reference.ts`. */

import { utf8Bytes } from "./bytes.ts";

/** Every reference begins with these bytes. */
const START = utf8Bytes('{"claim":1,');

/** The names of pushed files that begin with this are those of recorded rollouts (`catch_up`). */
export const RECORD_PREFIX = "serf-rollout.";

/**
 * Members deploy what such a file says, so only a rollout may write it.
 *
 * @param event the name of an event; `config:NAME` announces a pushed file
 * @throws {Error} if it announces the record of a rollout
 */
export function refuseRecord(event: string): void {
  if (!event.startsWith(`config:${RECORD_PREFIX}`)) return;
  throw new Error(
    `Configs whose names begin with '${RECORD_PREFIX}' are written only by 'serf rollout'`,
  );
}

/** Whether a payload may stand for a file. This spares other payloads the code that decodes it. */
export function mayReferToFile(payload: Uint8Array): boolean {
  return START.every((byte, i) => payload[i] === byte);
}
