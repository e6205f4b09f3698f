/** The codecs of long messages, without their pauses. */

import {
  type IncrementalTask,
  runToCompletion,
} from "../../../lib/kit/incremental_tasks.ts";
import * as compression from "../../../lib/wire/compress.ts";
import * as lzw from "../../../lib/wire/lzw.ts";
import type { StreamMessage } from "../../../lib/wire/messages.ts";
import * as serf from "../../../lib/wire/serf_messages.ts";
import * as body from "../../../lib/wire/stream_body.ts";
import * as frame from "../../../lib/wire/stream_frame.ts";

function whole<Args extends unknown[], Result>(
  work: (...args: Args) => IncrementalTask<Result>,
): (...args: Args) => Result {
  return (...args) => runToCompletion(work(...args));
}

export const compress = whole(compression.compress);
export const decompress = whole(compression.decompress);
export const lzwEncode = whole(lzw.lzwEncode);
export const lzwDecode = whole(lzw.lzwDecode);
export const decodePushPull = whole(serf.decodePushPull);
export const decodeStreamBody = whole(body.decodeStreamBody);
export const sealStream = whole(frame.sealStream);

/**
 * Adds bytes that have arrived.
 *
 * @returns the message when it is complete
 */
export function push(
  reader: frame.StreamReader,
  bytes: Uint8Array,
): StreamMessage | undefined {
  const message = reader.add(bytes);
  return message && runToCompletion(message);
}
