/** Reads the file that a flag names, or standard input for `-`. */

import { readStream } from "../../lib/disk/read_user_file.ts";
import { fileErrorText } from "../../lib/system/system_error.ts";

/** @throws {Error} with a message for the user, if the file is unreadable or too long */
export async function readSource(
  path: string,
  bytesMax: number,
): Promise<Uint8Array> {
  let bytes: Uint8Array | undefined;
  try {
    const { readable } = isStandardInput(path)
      ? Deno.stdin
      : await Deno.open(path);
    bytes = await readStream(readable, bytesMax);
  } catch (cause) {
    throw new Error(fileErrorText("open", path, cause), { cause });
  }
  if (bytes !== undefined) return bytes;
  throw new RangeError(
    `${path} has more than ${bytesMax} bytes, which is the most that can be sent`,
  );
}

/** Deno does not let most programs open /dev/stdin by its path. */
export function isStandardInput(path: string): boolean {
  return path === "-" || path === "/dev/stdin";
}
