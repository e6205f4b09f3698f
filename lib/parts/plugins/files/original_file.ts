/** Keeps what somebody had written into a plug-in's file before the agent first replaced it. */

import { decodeLossless } from "../../../kit/lossless_text.ts";
import { fileErrorText } from "../../../system/system_error.ts";
import { PluginError } from "../plugin.ts";
import {
  findSideFile,
  type Places,
  sidePaths,
  writeSideFile,
} from "./side_files.ts";
import { bytesOf, type FileContent, readTargetBytes } from "./target_file.ts";

/**
 * Copies a file that the agent did not write to the side file `old`, unless that copy exists. A file
 * counts as the agent's if it has the same first line as the new content.
 *
 * @throws {PluginError} if the copy cannot be made; the file must then stay
 */
export async function keepOriginal(
  places: Places,
  next: FileContent,
): Promise<void> {
  const before = await readTargetBytes(places.file);
  if (before === undefined || before.length === 0) return;
  const heading = headingOf(bytesOf(next));
  if (heading !== "" && headingOf(before) === heading) return;
  if (await findSideFile(places, "old") !== undefined) return;
  const [own, beside] = await sidePaths(places, "old");
  const path = beside ?? own;
  try {
    // A full disk of the agent must not block a file on another disk. The next start moves the copy.
    await writeSideFile(own, before).catch(() => writeSideFile(path, before));
  } catch (error) {
    // It has no `cause`, which would count as a missing permission for the plug-in's file.
    throw new PluginError(
      `Cannot keep a copy of ${places.file}: ${
        fileErrorText("write", path, error)
      }`,
    );
  }
}

/** The first line, unless it is generic, such as a bracket. */
function headingOf(bytes: Uint8Array): string {
  const end = bytes.indexOf(0x0a);
  const line = decodeLossless(bytes.subarray(0, end < 0 ? bytes.length : end));
  return /[a-z]{3}/i.test(line) ? line.trim() : "";
}
