/**
 * Writes reproducible zip archives. A zip file is read from its end, so a
 * script may precede it.
 */

import { type Zippable, zipSync } from "fflate";
import type { TarFile } from "./tar.ts";

/** The start of 2000. Times in a zip file have no time zone. */
const MODIFIED = new Date(2000, 0, 1);

export function zip(files: readonly TarFile[]): Uint8Array<ArrayBuffer> {
  const entries: Zippable = {};
  for (const { name, bytes, isExecutable } of files) {
    // Unix modes, in case it is unpacked there.
    const attrs = (isExecutable ? 0o100755 : 0o100644) << 16;
    entries[name] = [bytes, { mtime: MODIFIED, os: 3, attrs }];
  }
  return zipSync(entries);
}
