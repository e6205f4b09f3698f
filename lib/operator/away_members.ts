/**
 * Finds the members that a change of the keys cannot reach, and that may come back.
 *
 * The list of our own agent is not enough. It lacks the members that went away before the agent
 * started, and it says neither when a member has left nor whether it was forced to. So all
 * members tell whom they miss (`AwayMembers`), and a member is away if any of them says so.
 */

import type { AwayMembers } from "../serf/query/key_record.ts";

export interface Absences {
  readonly failed: readonly string[];
  /** By name, when a member has left, ms. Members that were forced to leave are not here. */
  readonly left: ReadonlyMap<string, number>;
  /** The names of all members that are not alive, whether or not they may come back; sorted. */
  readonly unreached: readonly string[];
}

/**
 * @param members the list of our own agent
 * @param reported what the members have answered just now; earlier releases and HashiCorp's tell nothing
 * @param before `left` of the previous call. If no member tells the time of a leave, it counts
 * from the call that saw it first.
 */
export function findAbsences(
  members: readonly { readonly name: string; readonly status: string }[],
  reported: readonly AwayMembers[],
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
