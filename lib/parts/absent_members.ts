/**
 * The `serf info` sections for members that the agent expects, but that are not in its member list.
 */

import type { SerfView } from "../serf/engine.ts";
import { unmetMembers } from "../serf/query/target_members.ts";

/** The maximum number of names that the section of `serf info` lists. */
const MISSING_MAX = 256;

/** The `serf info` section for members that are in the snapshot, but not in the member list. */
export const MISSING_SECTION = "missing";
/**
 * The section that lists the status of servers that are still recorded in this agent's server
 * lists, but are not in its member list.
 */
export const REMEMBERED_SECTION = "remembered";
/**
 * The section that is present while the agent has seeds, but has not reached another member yet.
 */
export const ALONE_SECTION = "alone";
export const NO_PEERS_YET =
  "This node has seeds, but has not met another member yet";

/**
 * Builds `MISSING_SECTION`: the members that the agent knew before it restarted, and does not list
 * yet, because it is still trying to rejoin.
 */
export function missingSection(
  engine: Pick<SerfView, "awaySince" | "member">,
  nowMs: number,
): ReadonlyMap<string, string> {
  const names = unmetMembers(engine, nowMs).slice(0, MISSING_MAX);
  // `serf info` prints this value. It means: no contact since this agent started.
  return new Map(names.map((name) => [name, "not met since the start"]));
}
