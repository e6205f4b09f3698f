/**
 * Large packages that only some tests need.
 *
 * Deno fetches all of `deno.lock` for each task, build and demo. So these have a lock of their
 * own, and another Deno fetches each when a test first asks for it.
 */

import { lacksAbility } from "./programs.ts";
import { run } from "./run.ts";

const LOCK = `${import.meta.dirname}/fetched.lock`;
const REGISTRY = "access to npm's packages";
/** What Deno says when it cannot reach a registry. */
const UNREACHABLE = /error sending request/;

/**
 * The address of a file in a package.
 *
 * @param packed such as `playwright-core@1.66.1`, as in `fetched.lock`
 * @throws {Error} when the package cannot be fetched
 */
export async function fetched(packed: string, path: string): Promise<URL> {
  const manifest = JSON.stringify(`npm:${packed}/package.json`);
  const url = await evalWithPackage(
    packed,
    `await import(${manifest}, { with: { type: "json" } });
     console.log(import.meta.resolve(${manifest}));`,
  );
  return new URL(path, url.trim());
}

/**
 * Runs a script that imports a package, in another Deno, and returns its output.
 *
 * @throws {Error} when the package cannot be fetched, or the script fails
 */
export async function evalWithPackage(
  packed: string,
  script: string,
  stdin = "",
): Promise<string> {
  const flags = ["--quiet", "--no-config", `--lock=${LOCK}`, "--frozen"];
  const { code, stdout, stderr } = await run(
    [Deno.execPath(), "eval", ...flags, script],
    { stdin },
  );
  if (code !== 0) throw new Error(`Cannot fetch or run ${packed}: ${stderr}`);
  return stdout;
}

/**
 * Whether one of these packages is not in Deno's cache and the registry cannot be reached,
 * which is noted for the list of skipped tests.
 *
 * @throws {Error} when a package cannot be fetched for another reason, such as a wrong hash
 */
export async function lacksPackages(
  ...packed: readonly string[]
): Promise<boolean> {
  let isThere = true;
  try {
    for (const each of packed) await fetched(each, "");
  } catch (error) {
    if (!UNREACHABLE.test((error as Error).message)) throw error;
    isThere = false;
  }
  return lacksAbility(REGISTRY, isThere);
}

/** Whether npm is missing or cannot reach its registry, which is noted likewise. */
export async function lacksRegistry(): Promise<boolean> {
  const env = { npm_config_fetch_retries: "0" };
  const answers = await run(["npm", "ping"], { env }).then(
    ({ code }) => code === 0,
    () => false,
  );
  return lacksAbility(REGISTRY, answers);
}
