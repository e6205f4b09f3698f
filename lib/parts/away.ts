/** The members that an agent expects back, although they are not failed members of its list. */

import type { SerfView } from "../serf/engine.ts";
import { LEFT_LATELY_MS } from "../serf/limits.ts";

/** Most names in the section of `serf info`. */
const MISSING_MAX = 256;

/** The section of `serf info` with the members that only the snapshot knows. */
export const MISSING_SECTION = "missing";

type Roster = Pick<SerfView, "awaySince" | "member">;

/** The names of the members that have left lately, and were not forced to. */
export function leftLately(engine: Roster, nowMs: number): string[] {
  return [...engine.awaySince("left")]
    .filter(([, leftMs]) => leftMs >= nowMs - LEFT_LATELY_MS)
    .map(([name]) => name);
}

/**
 * The members that an agent knew before it restarted, and has not met since. A restarted agent
 * learns only of live members, so its list lacks them, and their tags are unknown.
 */
export function missingSection(
  engine: Roster,
  nowMs: number,
): ReadonlyMap<string, string> {
  const names = leftLately(engine, nowMs)
    .filter((name) => engine.member(name) === undefined).slice(0, MISSING_MAX);
  return new Map(names.map((name) => [name, "not met since the start"]));
}
