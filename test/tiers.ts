/**
 * Assigns each file of tests to a tier.
 *
 * The short tier needs only Deno, and is what `deno task test` runs. A file belongs to it unless
 *
 * - its directory is in `LONG_FOLDERS`,
 * - it declares that it needs a program, a privilege or the network (`tools/README.md`), itself or
 *   in a helper that it imports,
 * - its opening comment has the tag `@slow` with a reason, because it computes for many seconds, or
 * - its opening comment has the tag `@realtime` with a reason, because it waits for many seconds,
 *   or because a very slow machine could change its result.
 */

import { dirname, isAbsolute, relative, resolve, sep } from "node:path";
import { ROOT } from "./tools/run.ts";

/** `slow` is the part of the long tier that keeps a processor busy. The rest mostly waits. */
export type Tier = "short" | "slow" | "long";

/** End-to-end tests, and the short forms of the programs in `lab/`. */
const LONG_FOLDERS = [
  "lab/bench",
  "lab/faults",
  "lab/fuzz",
  "lab/operation/operation_test.ts",
  "lab/screenshots",
  "test/build",
  "test/demo",
  "test/e2e",
  "test/faults",
  "test/hostile",
  "test/packaging",
  "test/released",
];

/** More loopback addresses are no such need: every user of Linux has them. */
const NEED = /\blacks(?!MoreLoopbacks)\w*\(|\bneeds: \[/;
const SLOW = /^ \* @slow \S/m;
const REALTIME = /^ \* @realtime \S/m;
const RELATIVE_IMPORT = /\bfrom "(\.[^"]*)"/g;

/** @param file relative to the root of the project, or absolute */
export function tierOf(file: string): Tier {
  const path = resolve(ROOT, file);
  const text = textOf(path);
  if (SLOW.test(text)) return "slow";
  if (REALTIME.test(text)) return "long";
  const isInLongFolder = LONG_FOLDERS.some((folder) => isWithin(path, folder));
  return isInLongFolder || declaresNeed(path) ? "long" : "short";
}

export function needsBrowser(file: string): boolean {
  return /\blacks\([^)]*"chromium"|\bneeds: \[[^\]]*"chromium"/.test(
    textOf(file),
  );
}

/** Whether a file of tests uses a `Network`, which may add an address to this machine. */
export function addsNetwork(file: string): boolean {
  return /\/(faults\/lan|network\/network)\.ts";$/m.test(textOf(file));
}

function declaresNeed(file: string): boolean {
  const paths = new Set([file]);
  for (const path of paths) {
    const text = textOf(path);
    if (NEED.test(text)) return true;
    for (const [, specifier = ""] of text.matchAll(RELATIVE_IMPORT)) {
      const imported = resolve(dirname(path), specifier);
      // The shared tools declare needs only on behalf of their callers.
      const isHelper = isWithin(imported, "test") &&
        !isWithin(imported, "test/tools");
      if (isHelper) paths.add(imported);
    }
  }
  return false;
}

/** Whether `path` is `place` or lies in it. Both may be relative to the root of the project. */
export function isWithin(path: string, place: string): boolean {
  const way = relative(resolve(ROOT, place), resolve(ROOT, path));
  // On Windows, the way to another drive is absolute.
  return !way.startsWith("..") && !isAbsolute(way);
}

/** A path relative to the root of the project, with slashes on every system. */
export function projectPathOf(path: string): string {
  return relative(ROOT, resolve(ROOT, path)).replaceAll(sep, "/");
}

/** Empty for a file that cannot be read, which Deno then reports. */
export function textOf(path: string): string {
  try {
    return Deno.readTextFileSync(resolve(ROOT, path));
  } catch {
    return "";
  }
}
