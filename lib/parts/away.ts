/**
 * Finds the members that an agent expects to come back, although it does not list them as failed.
 */

import type { SerfView } from "../serf/engine.ts";
import { LEFT_LATELY_MS } from "../serf/limits.ts";

/** The most names that the section of `serf info` lists. */
const MISSING_MAX = 256;

/** The section of `serf info` with the members that only the snapshot knows. */
export const MISSING_SECTION = "missing";

type Roster = Pick<SerfView, "awaySince" | "member">;

/** Returns the members that have left recently of their own accord, as for a reboot. */
export function leftLately(engine: Roster, nowMs: number): string[] {
  return [...engine.awaySince("left")]
    .filter(([, leftMs]) => leftMs >= nowMs - LEFT_LATELY_MS)
    .map(([name]) => name);
}

/**
 * Builds that section: the members that the agent knew before it restarted, and has not met since.
 * A restarted agent learns only of live members, so these are not in its list and their tags are
 * unknown.
 */
export function missingSection(
  engine: Roster,
  nowMs: number,
): ReadonlyMap<string, string> {
  const names = leftLately(engine, nowMs)
    .filter((name) => engine.member(name) === undefined).slice(0, MISSING_MAX);
  return new Map(names.map((name) => [name, "not met since the start"]));
}
