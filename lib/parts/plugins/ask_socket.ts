/** Asks another program a question at its socket. */

import { concatBytes, utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import { closeQuietly, writeAll } from "../../net/conn.ts";

/** Longest wait for an answer at a socket, ms. A busy program answers late. */
const ANSWER_MS_MAX = 10_000;
/** Longest such answer, bytes: a hundred thousand servers. */
const ANSWER_BYTES_MAX = 16 * 1_024 * 1_024;

/**
 * Sends a text to another program, and reads until that closes the connection.
 *
 * @throws {Error} the system's, or if the answer is late or too long
 */
export async function askSocket(
  at: Deno.ConnectOptions | Deno.UnixConnectOptions,
  question = "",
): Promise<string> {
  const conn = await Deno.connect(at as Deno.ConnectOptions);
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    closeQuietly(conn);
  }, ANSWER_MS_MAX);
  try {
    await writeAll(conn, utf8Bytes(question));
    const parts: Uint8Array[] = [];
    let total = 0;
    for await (const part of conn.readable) {
      parts.push(part);
      total += part.length;
      if (total > ANSWER_BYTES_MAX) throw new Error("the answer is too long");
    }
    return utf8Text(concatBytes(parts));
  } catch (error) {
    throw isLate ? new Error("no answer") : error;
  } finally {
    clearTimeout(timer);
    closeQuietly(conn);
  }
}
