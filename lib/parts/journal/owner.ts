/**
 * The file `owner` in the directory of the event log. It has the member's name, as a JSON string.
 *
 * A machine that starts from an image has the event log of another member, and the cursors of that
 * member's handlers (`resumed_handlers.ts`). It must not run the events that were waiting there,
 * such as a reboot. So under another name the cursors are deleted, and each handler begins with new
 * events. The records stay. A directory without a readable owner belongs to its reader.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { quoteText } from "../../kit/quote.ts";
import { replaceFile } from "../../net/disk/atomic_file.ts";
import { pathIn } from "../../net/disk/paths.ts";
import { fileErrorText } from "../../net/system_error.ts";
import { JOURNAL_FILE_MODE } from "./runs.ts";

/** How the names of the handlers' cursor files begin. */
export const CURSOR_FILE_PREFIX = "handler-";

/** Makes a member the owner of the directory. Never throws; after a failure the next start tries again. */
export async function claimEventLog(
  directory: string,
  name: string,
  warn: (text: string) => void,
): Promise<void> {
  const path = pathIn(directory, "owner");
  const owner: unknown = await Deno.readTextFile(path).then(JSON.parse)
    .catch(() => undefined);
  if (owner === name) return;
  try {
    if (typeof owner === "string" && await removeCursors(directory) > 0) {
      warn(
        `${directory} belongs to ${quoteText(owner)}. ` +
          "This member has another name, so its handlers begin with new events",
      );
    }
    const text = `${JSON.stringify(name)}\n`;
    await replaceFile(path, utf8Bytes(text), { mode: JOURNAL_FILE_MODE });
  } catch (error) {
    warn(`Cannot record the owner: ${fileErrorText("write", path, error)}`);
  }
}

/** @returns how many cursors there were */
async function removeCursors(directory: string): Promise<number> {
  const cursors = (await Array.fromAsync(Deno.readDir(directory)))
    .filter(({ name }) => name.startsWith(CURSOR_FILE_PREFIX));
  for (const { name } of cursors) await Deno.remove(pathIn(directory, name));
  return cursors.length;
}
