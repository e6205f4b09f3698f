/** Looks up the real location and the permissions of a path. */

import { targetOf } from "./atomic_file.ts";

/**
 * Returns the one path by which a file is compared, however it was typed; see `targetOf`. A path
 * that cannot be resolved stays as it is.
 */
export function pathWithoutLinks(path: string): Promise<string> {
  return targetOf(path).catch(() => path);
}

/** Whether two paths name the same file, which need not exist. */
export async function isSameFile(a: string, b: string): Promise<boolean> {
  return a === b || await pathWithoutLinks(a) === await pathWithoutLinks(b);
}

/** Returns the permission bits of a file, or `undefined` if it is missing, and on Windows. */
export async function modeOf(path: string): Promise<number | undefined> {
  // Deno makes up a mode there, whatever the file's access list says.
  if (Deno.build.os === "windows") return undefined;
  const { mode } = await Deno.stat(path).catch(() => ({ mode: null }));
  return mode === null ? undefined : mode & 0o777;
}
