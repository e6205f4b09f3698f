/**
 * Finds the members that a key rotation cannot reach, and that may come back.
 *
 * The member list of our own agent is not enough. It lacks members that failed or left before the
 * agent started, and it shows neither when a member left nor whether it was forced to. So all
 * members report which members are absent (`AbsentMemberList`), and one report is enough.
 *
 * A report has room for few names, and later departures push earlier ones out of it. So a member
 * that disappears from a crowded report just as another appears there is still absent.
 */

import type { AbsentMemberList } from "../../../serf/query/key_record.ts";

/** A report with fewer names than this is complete, even if they are long. */
const CROWDED_NAMES_MIN = 4;
/** Reports of one leave differ by their time in transit. Times this close mean the same leave, ms. */
const SAME_LEAVE_MS = 60_000;

export interface Absences {
  readonly failed: readonly string[];
  /** When each member left, by name, ms. Members that were forced to leave are not included. */
  readonly left: ReadonlyMap<string, number>;
  /** The sorted names of all members that are not alive, whether or not they may come back. */
  readonly unreached: readonly string[];
  /** The failed and left members that later departures have pushed out of the reports. */
  readonly crowdedOut: ReadonlySet<string>;
}

/**
 * Merges the reports of the members with our own list. A member that we see alive is not absent.
 *
 * @param members the member list of our own agent
 * @param reported the current reports; HashiCorp's agents send none
 * @param before the result of the previous call. Without reports, a leave counts from the call that
 *   first saw it.
 */
export function findAbsences(
  members: readonly { readonly name: string; readonly status: string }[],
  reported: readonly AbsentMemberList[],
  nowMs: number,
  before?: Absences,
): Absences {
  const failed = new Set(reported.flatMap((away) => away.failed));
  const left = new Map<string, number>();
  for (const { name, ageMs } of reported.flatMap((away) => away.left)) {
    left.set(name, Math.max(nowMs - ageMs, left.get(name) ?? -Infinity));
  }
  const crowdedOut = new Set(before && crowdedOutOf(before, reported, members));
  for (const name of crowdedOut) {
    const leftMs = before?.left.get(name);
    if (leftMs === undefined) failed.add(name);
    else left.set(name, leftMs);
  }
  const unreached = new Set([...failed, ...left.keys()]);
  for (const { name, status } of members) {
    unreached.add(name);
    if (status === "alive") {
      for (const names of [failed, left, unreached, crowdedOut]) {
        names.delete(name);
      }
    } else if (status === "failed") failed.add(name);
    else if (status === "leaving") left.set(name, nowMs);
    else if (reported.length === 0) {
      left.set(name, before?.left.get(name) ?? nowMs);
    }
  }
  for (const name of failed) left.delete(name);
  for (const [name, leftMs] of left) {
    const knownMs = before?.left.get(name) ?? -Infinity;
    if (Math.abs(leftMs - knownMs) < SAME_LEAVE_MS) left.set(name, knownMs);
  }
  return {
    failed: [...failed].sort(),
    left,
    unreached: [...unreached].sort(),
    crowdedOut,
  };
}

/** Returns the absent members of the previous call that have only lost their place in the reports. */
function crowdedOutOf(
  before: Absences,
  reported: readonly AbsentMemberList[],
  members: readonly { readonly name: string }[],
): string[] {
  const reports = reported.map((
    { failed, left },
  ) => [...failed, ...left.map(({ name }) => name)]);
  const known = new Set(before.unreached);
  const isPushing = reports.some((names) =>
    names.length >= CROWDED_NAMES_MIN && names.some((name) => !known.has(name))
  );
  const named = new Set(reports.flat());
  // Our own list shows whether a member in it has failed.
  const listed = new Set(members.map(({ name }) => name));
  return [
    ...before.left.keys(),
    ...before.failed.filter((name) => !listed.has(name)),
  ]
    .filter((name) =>
      !named.has(name) && (isPushing || before.crowdedOut.has(name))
    );
}
