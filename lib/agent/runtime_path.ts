/** Finds the agent's files in systemd's runtime directory. */

import { pathIn } from "../disk/paths.ts";

/**
 * The path of a file that survives only a restart; `undefined` unless systemd runs the agent.
 *
 * @param directories the value of `RUNTIME_DIRECTORY`, which may be a list
 */
export function runtimePath(
  directories: string | undefined,
  name: string,
): string | undefined {
  const [directory] = directories?.split(":") ?? [];
  return directory ? pathIn(directory, name) : undefined;
}
