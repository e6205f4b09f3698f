/**
 * Finds the members that a key rotation cannot reach, and that may come back.
 *
 * The member list of our own agent is not enough. It lacks members that failed or left before the
 * agent started, and it shows neither when a member left nor whether it was forced to. So all
 * members report which members are absent (`AbsentMemberList`), and one report is enough.
 */

import type { AbsentMemberList } from "../../../serf/query/key_record.ts";

export interface Absences {
  readonly failed: readonly string[];
  /** When each member left, by name, ms. Members that were forced to leave are not included. */
  readonly left: ReadonlyMap<string, number>;
  /** The sorted names of all members that are not alive, whether or not they may come back. */
  readonly unreached: readonly string[];
}

/**
 * Merges the reports of the members with our own list. A member that we see alive is not absent.
 *
 * @param members the member list of our own agent
 * @param reported the current reports; HashiCorp's agents and earlier releases send none
 * @param before `left` from the previous call. Without reports, a leave counts from the call that
 *   first saw it.
 */
export function findAbsences(
  members: readonly { readonly name: string; readonly status: string }[],
  reported: readonly AbsentMemberList[],
  nowMs: number,
  before: Absences["left"] = new Map(),
): Absences {
  const failed = new Set(reported.flatMap((away) => away.failed));
  const left = new Map<string, number>();
  for (const { name, ageMs } of reported.flatMap((away) => away.left)) {
    left.set(name, Math.max(nowMs - ageMs, left.get(name) ?? -Infinity));
  }
  const unreached = new Set([...failed, ...left.keys()]);
  for (const { name, status } of members) {
    unreached.add(name);
    if (status === "alive") {
      for (const names of [failed, left, unreached]) names.delete(name);
    } else if (status === "failed") failed.add(name);
    else if (status === "leaving") left.set(name, nowMs);
    else if (reported.length === 0) left.set(name, before.get(name) ?? nowMs);
  }
  for (const name of failed) left.delete(name);
  return { failed: [...failed].sort(), left, unreached: [...unreached].sort() };
}
