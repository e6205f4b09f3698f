/** The real location, the permissions and the owner of a file. */

import { targetOf } from "./atomic_file.ts";

/**
 * Returns the canonical path, by which files are compared; see `targetOf`. A path
 * that cannot be resolved stays as it is.
 */
export function pathWithoutLinks(path: string): Promise<string> {
  return targetOf(path).catch(() => path);
}

/** Whether two paths name the same file, which need not exist. */
export async function isSameFile(a: string, b: string): Promise<boolean> {
  return a === b || await pathWithoutLinks(a) === await pathWithoutLinks(b);
}

/**
 * Returns `undefined` only if there is no such file.
 *
 * @throws {Error} the system's error
 */
export async function statIfThere(
  path: string,
): Promise<Deno.FileInfo | undefined> {
  try {
    return await Deno.stat(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** Returns the permission bits of a file, or `undefined` if they are unknown, as on Windows. */
export async function modeOf(path: string): Promise<number | undefined> {
  // On Windows, Deno reports a synthetic mode that ignores the file's access control list.
  if (Deno.build.os === "windows") return undefined;
  const { mode } = await Deno.stat(path).catch(() => ({ mode: null }));
  return mode === null ? undefined : mode & 0o777;
}

/**
 * Gives a new file the owner and the group of the file that it is about to replace, as far as the
 * system allows: only root may change the owner.
 *
 * @throws {Error} the system's error if the old file cannot be examined
 */
export async function inheritOwner(old: string, next: string): Promise<void> {
  const info = await statIfThere(old);
  if (info === undefined) return;
  await Deno.chown(next, null, info.gid).catch(() => {});
  await Deno.chown(next, info.uid, null).catch(() => {});
}
