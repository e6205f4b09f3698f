/** Looks up the real location and the permissions of a path. */

import { fileNameOf, folderOf, pathIn } from "./paths.ts";

/** Resolves symbolic links. For a missing file, it resolves those of the folder. */
export function pathWithoutLinks(path: string): string {
  try {
    return Deno.realPathSync(path);
  } catch {
    try {
      return pathIn(Deno.realPathSync(folderOf(path)), fileNameOf(path));
    } catch {
      return path;
    }
  }
}

/** Returns the permission bits of a file, or `undefined` if it is missing, and on Windows. */
export async function modeOf(path: string): Promise<number | undefined> {
  // Deno makes up a mode there, whatever the file's access list says.
  if (Deno.build.os === "windows") return undefined;
  const { mode } = await Deno.stat(path).catch(() => ({ mode: null }));
  return mode === null ? undefined : mode & 0o777;
}
