/** Recognizes the payloads that stand for a stored file; see `lib/parts/pushed_files/file_reference.ts`. */

import { utf8Bytes } from "./bytes.ts";

/** Every reference begins with these bytes. */
const START = utf8Bytes('{"claim":1,');

/** Whether a payload may stand for a file. This spares other payloads the code that decodes it. */
export function mayReferToFile(payload: Uint8Array): boolean {
  return START.every((byte, i) => payload[i] === byte);
}
