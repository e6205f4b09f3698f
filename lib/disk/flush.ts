/**
 * Makes changes of files survive a power cut.
 *
 * The system keeps a change in memory for up to half a minute. Flushing a file stores its content,
 * and flushing its directory stores that it was renamed or removed. Source: fsync(2).
 *
 * A flush can take a second on a busy disk, so events and queries must not wait for one.
 */

import { openFile, removeFile, rename } from "../platform/mod.ts";
import { isSystemError } from "../system/system_error.ts";
import { directoryOf } from "./paths.ts";

/** The errors of a file system that cannot flush at all. */
const UNSUPPORTED = ["EINVAL", "ENOTSUP"];

/**
 * Flushes an open file, if its file system can do that.
 *
 * @throws {Error} the system's error; the content may then be lost
 */
export async function flush(file: { sync(): Promise<void> }): Promise<void> {
  try {
    await file.sync();
  } catch (error) {
    if (!UNSUPPORTED.some((code) => isSystemError(error, code))) throw error;
  }
}

/** Like `flush`, for a file that is not open. */
export async function flushFile(path: string): Promise<void> {
  // Windows flushes only through a handle that may write.
  using file = await openFile(path, { write: true });
  await flush(file);
}

/**
 * Renames a file within its directory. Its content must be flushed already.
 *
 * @throws {Error} the system's error; nothing has changed then
 */
export async function renameAndFlush(from: string, to: string): Promise<void> {
  await rename(from, to);
  await flushDirectoryOf(to);
}

/**
 * Removes a file. This also works on a full disk.
 *
 * @throws {Error} the system's error; nothing has changed then
 */
export async function removeAndFlush(path: string): Promise<void> {
  await removeFile(path);
  await flushDirectoryOf(path);
}

/** Flushes a file's name. It never rejects, because the change has already taken effect. */
export async function flushDirectoryOf(path: string): Promise<void> {
  try {
    using directory = await openFile(directoryOf(path), { read: true });
    await directory.sync();
  } catch {
    // Windows cannot open directories.
  }
}
