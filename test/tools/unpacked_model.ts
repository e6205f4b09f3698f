/**
 * What a self-extracting executable unpacks at its first start, to be copied into test machines.
 * A copy takes a tenth of the time. The tests of the first start itself do not use it.
 */

import { isSelfExtracting } from "../../build/self_extracting.ts";
import { run } from "./run.ts";
import { SERF_FILE } from "./serf.ts";

/**
 * Unpacks the program under test, unless another test of this run has done so.
 *
 * @returns a directory to copy to `~/.cache/serf`; undefined for other kinds of executables, and
 *   outside of the test command
 */
export async function unpackedModel(): Promise<string | undefined> {
  const cache = Deno.env.get("SERF_CACHE_DIR");
  const [file, ...args] = SERF_FILE;
  const isFile = args.length === 0 && file.startsWith("/");
  if (!cache || !isFile || !isSelfExtracting(file)) return undefined;
  const env = { SERF_CACHE_DIR: `${cache}/model` };
  const { code, stderr } = await run([file, "version"], { env });
  if (code !== 0) throw new Error(`Cannot unpack ${file}: ${stderr}`);
  return env.SERF_CACHE_DIR;
}
