/**
 * Warns a program whose node remains isolated, because another node has its name, or no seed
 * answers.
 *
 * Both are common setup errors, and such a node looks healthy: it is a cluster of one.
 * The engine logs a name conflict, but a program need not read the log.
 */

import type { LogLevel } from "../kit/log.ts";
import type { Obstacles } from "../serf/engine.ts";

/** Programs that start together find each other within this time, ms. */
const SEARCH_MS = 5_000;

/** Reports a problem to the program's `onLog`, or else to standard error. */
export type ReportProblem = (
  text: string,
  level?: LogLevel,
  error?: unknown,
) => void;

/**
 * Starts watching for both problems. Unresponsive seeds are reported once, after `SEARCH_MS`.
 *
 * @returns a function that performs the check; call it about once a second
 */
export function watchIsolation(parts: {
  readonly name: string;
  /** The address of a node with our name, if any, and the errors of joins to seeds. */
  obstacles(): Obstacles;
  /** Whether the node knows no other live member. */
  isAlone(): boolean;
  /** Why seeds could not be looked up. */
  lookupErrors(): readonly string[];
  /** Receives each message once. */
  readonly complain: ReportProblem;
}): (nowMs: number) => void {
  let reportedConflict: string | undefined;
  /** When to report unresponsive seeds, ms; `Infinity` once that time has passed. */
  let silentMs: number | undefined;
  return (nowMs) => {
    const { namesake, seedErrors } = parts.obstacles();
    if (namesake !== undefined && namesake !== reportedConflict) {
      parts.complain(nameConflictText(parts.name, namesake));
    }
    reportedConflict = namesake;
    silentMs ??= nowMs + SEARCH_MS;
    if (nowMs < silentMs) return;
    silentMs = Infinity;
    const errors = [...parts.lookupErrors(), ...seedErrors];
    if (errors.length === 0 || !parts.isAlone()) return;
    const what = "No seed has answered yet, and this node keeps trying";
    parts.complain(`${what}: ${errors.join("; ")}`, "WARN");
  };
}

export function nameConflictText(name: string, address: string): string {
  return `The node at ${address} is called "${name}" as well. ` +
    "Give each member a name of its own";
}
