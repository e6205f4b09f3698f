/**
 * Takes paths apart and joins them. No other file looks for the separator in a path.
 *
 * Windows has two separators, drives and shares, so `node:path` does the work there. Other
 * systems only have the slash, so there we avoid that module, which would cost each agent about
 * 2 MB and 15 ms.
 *
 * The last argument of each function is for tests.
 */

import type { PathRules } from "../platform/contract.ts";
import { windowsPaths } from "../platform/mod.ts";

type Rules = PathRules | undefined;

/**
 * The directory that holds a file; `.` for a bare file name. Only a root ends in a separator. As
 * in Go, the directory of `a/b/` is `a/b`.
 */
export function directoryOf(
  path: string,
  windows: Rules = windowsPaths(),
): string {
  // The appended letter keeps `dirname` from dropping the last directory of `a/b/`.
  if (windows !== undefined) return windows.dirname(`${path}x`);
  let end = path.lastIndexOf("/");
  if (end < 0) return ".";
  while (end > 0 && path[end - 1] === "/") end--;
  return path.slice(0, end) || "/";
}

/** Returns the part of a path after its last separator. */
export function fileNameOf(
  path: string,
  windows: Rules = windowsPaths(),
): string {
  return windows === undefined
    ? path.slice(path.lastIndexOf("/") + 1)
    : windows.basename(`${path}x`).slice(0, -1);
}

/** The path of a file in a directory. Outside of Windows `..` stays, since it may follow a link. */
export function pathIn(
  directory: string,
  name: string,
  windows: Rules = windowsPaths(),
): string {
  if (windows !== undefined) return windows.join(directory, name);
  return directory.endsWith("/") ? directory + name : `${directory}/${name}`;
}

export function isAbsolute(
  path: string,
  windows: Rules = windowsPaths(),
): boolean {
  return windows?.isAbsolute(path) ?? path.startsWith("/");
}
