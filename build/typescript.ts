/**
 * Runs TypeScript's compiler, which is a native program. Its package cannot find that program in
 * Deno's cache, and its synchronous API does not work on Deno.
 */

import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { arch, platform } from "node:process";
import { fileURLToPath } from "node:url";
// Deno downloads only the packages that are imported, and resolving a path is no import.
import "node-types/package.json" with { type: "json" };
import "typescript/package.json" with { type: "json" };

/** The path of the compiler's executable. */
export const COMPILER: string = join(
  dependencyOf(
    import.meta.resolve("typescript/package.json"),
    `@typescript/typescript-${platform}-${arch}`,
  ),
  platform === "win32" ? "lib/tsc.exe" : "lib/tsc",
);

/** The directory of `@types/node`. */
export const NODE_TYPES: string = dirname(
  fileURLToPath(import.meta.resolve("node-types/package.json")),
);

/**
 * The directory of a package that another package depends on.
 *
 * @param from the path or URL of a file in that other package
 */
export function dependencyOf(from: string, name: string): string {
  return dirname(createRequire(from).resolve(`${name}/package.json`));
}

/**
 * Runs the compiler without a `tsconfig.json`, and returns its output.
 *
 * @throws {Error} with the output, if the compiler fails
 */
export function runCompiler(cwd: string, args: readonly string[]): string {
  const { success, stdout } = new Deno.Command(COMPILER, {
    args: ["--ignoreConfig", ...args],
    cwd,
    // The compiler prefers this variable, which may name the same directory through a link.
    env: { PWD: cwd },
    stderr: "inherit",
  }).outputSync();
  const output = new TextDecoder().decode(stdout);
  if (!success) throw new Error(`TypeScript has failed:\n${output}`);
  return output;
}
