/**
 * The compress message: a struct with an algorithm and a compressed message. LZW is
 * the only algorithm.
 *
 * Source: memberlist `util.go`, `compressPayload` and `decompressPayload`.
 */

import {
  type IncrementalTask,
  runToCompletion,
} from "../kit/incremental_tasks.ts";
import { encodeStruct } from "./message_codec.ts";
import { lzwDecode, lzwEncode } from "./lzw.ts";
import { MessageType } from "./messages.ts";
import { bytes, decode, struct, u8 } from "./record.ts";
import { WireError } from "./wire_error.ts";

/** Value of the field `Algo`. */
const LZW = 0;
const COMPRESS = struct({ algorithm: ["Algo", u8], buffer: ["Buf", bytes] });

/** Least overhead of a compress message with a buffer of less than 65,536 bytes. */
const OVERHEAD_BYTES_MIN = 1 + 1 + 5 + 1 + 4 + 1;

/** Compresses a message, even if that makes it longer. */
export function* compress(message: Uint8Array): IncrementalTask<Uint8Array> {
  return compressMessage((yield* lzwEncode(message)) as Uint8Array);
}

/** Compresses a message; returns `undefined` if that does not make it shorter. */
export function compressIfShorter(message: Uint8Array): Uint8Array | undefined {
  const lengthMax = message.length - OVERHEAD_BYTES_MIN - 1;
  const buffer = runToCompletion(lzwEncode(message, lengthMax));
  if (buffer === undefined) return undefined;
  const compressed = compressMessage(buffer);
  return compressed.length < message.length ? compressed : undefined;
}

function compressMessage(buffer: Uint8Array): Uint8Array {
  return encodeStruct(MessageType.compress, COMPRESS, {
    algorithm: LZW,
    buffer,
  });
}

/**
 * Decompresses a compress message, type byte included, to at most `lengthMax` bytes.
 *
 * @throws {WireError} with memberlist's error messages
 */
export function* decompress(
  message: Uint8Array,
  lengthMax: number,
): IncrementalTask<Uint8Array> {
  const { algorithm, buffer } = decode(COMPRESS, message, 1);
  if (algorithm !== LZW) {
    throw new WireError(
      "badCompression",
      `cannot decompress unknown algorithm ${algorithm}`,
    );
  }
  return yield* lzwDecode(buffer, lengthMax);
}
