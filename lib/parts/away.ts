/** The sections of `serf info` about members that the agent expects, but does not list. */

import type { SerfView } from "../serf/engine.ts";
import { unmetMembers } from "../serf/query/meant_members.ts";

/** The most names that the section of `serf info` lists. */
const MISSING_MAX = 256;

/** The section of `serf info` with the members of the snapshot that are not listed. */
export const MISSING_SECTION = "missing";
/** The section with the servers that only the views know, each with its status. */
export const REMEMBERED_SECTION = "remembered";
/** The section that an agent has while `MET_NOBODY` is true. */
export const ALONE_SECTION = "alone";
export const MET_NOBODY =
  "This node has seeds, but has not met another member yet";

/**
 * Builds that section: the members that the agent knew before it restarted, and does not list yet,
 * because it is still trying to rejoin.
 */
export function missingSection(
  engine: Pick<SerfView, "awaySince" | "member">,
  nowMs: number,
): ReadonlyMap<string, string> {
  const names = unmetMembers(engine, nowMs).slice(0, MISSING_MAX);
  return new Map(names.map((name) => [name, "not met since the start"]));
}
