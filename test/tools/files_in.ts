/** Lists files of the project. */

import { join, resolve } from "node:path";

const ROOT = join(import.meta.dirname ?? "", "../..");

/** Returns all files at or below `path`, sorted. A path that does not exist is returned as it is. */
export function filesIn(path: string): string[] {
  try {
    if (!Deno.statSync(resolve(ROOT, path)).isDirectory) return [path];
  } catch {
    return [path];
  }
  return [...Deno.readDirSync(resolve(ROOT, path))]
    .map(({ name }) => `${path.replace(/\/+$/, "")}/${name}`).sort()
    .flatMap(filesIn);
}
