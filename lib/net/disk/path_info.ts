/** What the system says about a path. */

import { fileNameOf, folderOf, pathIn } from "./paths.ts";

/** The path without links, also of a file that is not there yet. */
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

/** Who may use a file: its last nine bits; `undefined` if there is none, or on Windows. */
export async function modeOf(path: string): Promise<number | undefined> {
  // Deno makes up a mode there, whatever the file's access list says.
  if (Deno.build.os === "windows") return undefined;
  const { mode } = await Deno.stat(path).catch(() => ({ mode: null }));
  return mode === null ? undefined : mode & 0o777;
}
