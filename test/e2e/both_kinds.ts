/** Runs a situation with our agent and with HashiCorp's. */

import assert from "node:assert/strict";
import { type Agent, type Kind, KINDS } from "../tools/e2e/harness.ts";

/** Returns the result for both kinds, which must be the same. */
export async function withBoth<T>(run: (kind: Kind) => Promise<T>): Promise<T> {
  const [ours, theirs] = await Promise.all(KINDS.map(run)) as [T, T];
  assert.deepEqual(ours, theirs);
  return theirs;
}

/** A machine that stands still again and again does not do so that often. */
const ATTEMPTS_MAX = 5;

/**
 * Does something again if HashiCorp's agent was too late for its own time limit, or the test
 * for HashiCorp's agent. Then it shows nothing but a machine that stood still. Ours has one
 * attempt.
 */
export async function unlessLate<T>(
  kind: Kind,
  run: () => Promise<T>,
  isLate: (outcome: T) => boolean,
): Promise<T> {
  for (let attempt = 1;; attempt++) {
    const outcome = await run();
    const isLast = kind === "ours" || attempt === ATTEMPTS_MAX;
    if (isLast || !isLate(outcome)) return outcome;
  }
}

/**
 * The output of an agent from its first caught signal on. HashiCorp's prints one line only if
 * it comes to it before it ends, and may begin a line before it has ended another.
 */
export function outputSinceSignal({ output }: Agent): string {
  return output.slice(output.indexOf("==> Caught signal"))
    .replace(/^.*\[WARN\] agent: Serf shutdown detected, quitting(\n|$)/m, "")
    .replaceAll(/^\n/gm, "");
}
