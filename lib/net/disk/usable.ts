/** Says beforehand whether a path could be used, and leaves nothing behind. */

import { makeTempFile, openFile, removeFile } from "../../platform/mod.ts";
import { fileErrorText, isSystemError } from "../system_error.ts";
import { writeAll } from "../conn.ts";
import { isOnlyWritable, targetOf } from "./atomic_file.ts";
import { folderOf } from "./paths.ts";

/** Enough to notice a full disk. */
export const SAMPLE_BYTES = 512;
/** Where systemd makes a folder for a service that starts (`StateDirectory=` and others). */
const SERVICE_FOLDERS = /^\/(run|var\/(cache|lib|log))\/[^/]+\//;

/**
 * Checks a file or folder that is created if it is missing.
 *
 * @param use what the path is for, without a change
 * @param makesParents whether its parents are created, too
 * @throws {Error} with the reason
 */
export async function checkUsable(
  path: string,
  use: () => Promise<unknown>,
  { makesParents = true } = {},
): Promise<void> {
  const mayBeMissing = makesParents || isMadeByService(path);
  for (const step of [use, () => checkWritable(folderOf(path))]) {
    try {
      await step();
      return;
    } catch (cause) {
      const isMissing = isSystemError(cause, "ENOENT");
      if (isMissing && (step === use || mayBeMissing)) continue;
      throw new Error(fileErrorText("open", path, cause), { cause });
    }
  }
}

/** Whether the folder of a file may be missing until a service starts. */
export function isMadeByService(path: string): boolean {
  return SERVICE_FOLDERS.test(path);
}

/**
 * @param bytes of the file; 0 also succeeds on most full disks
 * @throws {Error} the system's error if the folder cannot take a new file
 */
export async function checkWritable(folder: string, bytes = 0): Promise<void> {
  // Programs that read all files of a folder skip those with a dot.
  const path = await makeTempFile(folder, ".serf_");
  try {
    if (bytes === 0) return;
    using file = await openFile(path, { write: true });
    await writeAll(file, new Uint8Array(bytes));
  } finally {
    await removeFile(path);
  }
}

/**
 * Takes the same steps as `replaceFile`.
 *
 * @param options.needsFolder whether that gets a `check`
 * @throws {Error} the system's error
 */
export async function checkReplaceable(
  path: string,
  { needsFolder = false } = {},
): Promise<void> {
  const target = await targetOf(path);
  let refusal: unknown;
  try {
    await checkWritable(folderOf(target), SAMPLE_BYTES);
  } catch (error) {
    if (needsFolder || !isOnlyWritable(error)) throw error;
    refusal = error;
  }
  try {
    (await openFile(target, { write: true })).close();
  } catch (error) {
    // A file that is mounted by itself, and read-only: its folder may well be writable.
    const isCertain = ["EROFS", "EISDIR"].some((code) =>
      isSystemError(error, code)
    );
    if (isCertain) throw error;
    if (refusal !== undefined) throw refusal;
  }
}
