/**
 * For tests that copy or pack the program under test, `SERF_FILE`.
 *
 * It is the file of `deno compile` wherever that can be built, and a self-extracting file
 * elsewhere. A test must pass with both. One that is about the self-extracting file gets it from
 * `test/build/workshop.ts`.
 */

import { isAbsolute } from "node:path";
import { isSelfExtracting } from "../../build/self_extracting.ts";
import { lacksAbility } from "./programs.ts";
import { run } from "./run.ts";
import { SERF_FILE } from "./serf.ts";

/** Whether it is a file, and not a command such as `deno run main.ts`. */
export const IS_SINGLE_FILE: boolean = SERF_FILE.length === 1 &&
  isAbsolute(SERF_FILE[0]);

/** Whether it is a file that unpacks itself at its first start. */
export function unpacksItself(): boolean {
  return IS_SINGLE_FILE && isSelfExtracting(SERF_FILE[0]);
}

/** Whether it is no single file, which is noted. */
export function lacksSingleFile(): boolean {
  return lacksAbility("the program as a single file", IS_SINGLE_FILE);
}

/**
 * Unpacks it, unless another test of this run has done so. A copy of the result takes a tenth of
 * the time of a first start. The tests of the first start itself do not use it.
 *
 * @returns a directory to copy to `~/.cache/serf`; undefined for other kinds of executables, and
 *   outside of the test command
 */
export async function unpackedModel(): Promise<string | undefined> {
  const cache = Deno.env.get("SERF_CACHE_DIR");
  if (!cache || !unpacksItself()) return undefined;
  const [file] = SERF_FILE;
  const env = { SERF_CACHE_DIR: `${cache}/model` };
  const { code, stderr } = await run([file, "version"], { env });
  if (code !== 0) throw new Error(`Cannot unpack ${file}: ${stderr}`);
  return env.SERF_CACHE_DIR;
}
