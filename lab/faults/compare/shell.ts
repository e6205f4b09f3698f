/** Runs programs for a situation. Only for the inside of `sandbox.ts`. */

import assert from "node:assert/strict";
import { type Outcome, run } from "../../../test/tools/run.ts";

/** No command of a situation takes this long, unless it hangs. */
const COMMAND_MS_MAX = 60_000;

/** Runs a program to its end, in the folder of the run. */
export function execute(command: readonly string[]): Promise<Outcome> {
  return run(command, {
    cwd: Deno.cwd(),
    signal: AbortSignal.timeout(COMMAND_MS_MAX),
  });
}

/**
 * Runs lines of the shell.
 *
 * @param through what starts the shell, such as `ip netns exec`
 * @throws {AssertionError} at the first line that fails
 */
export async function shell(
  lines: readonly string[],
  through: readonly string[] = [],
): Promise<void> {
  const { code, stderr } = await execute([
    ...through,
    "sh",
    "-ec",
    lines.join("\n"),
  ]);
  assert.equal(code, 0, `${lines.join("; ")}: ${stderr}`);
}

export function sleep(seconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, seconds * 1_000));
}

/**
 * Asks until the answer is yes, or the time is over.
 *
 * @returns the last answer
 */
export async function eventually(
  seconds: number,
  condition: () => boolean | Promise<boolean>,
  everySeconds = 0.5,
): Promise<boolean> {
  const deadlineMs = performance.now() + seconds * 1_000;
  while (!await condition()) {
    if (performance.now() >= deadlineMs) return false;
    await sleep(everySeconds);
  }
  return true;
}
