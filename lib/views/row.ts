/**
 * A member in a view: as it is, as readers see it, and whether they give it work.
 *
 * A member says for itself whether it wants work (`takesWork`), but programs go by a stable
 * list. So one whose check fails may keep its work, because too many others fail with it, and
 * one that is well may have to wait, because it flapped (`census.ts`).
 */

import type { MemberStatus } from "../serf/member/member.ts";
import {
  type Census,
  type CensusEntry,
  steadyMs,
  worksLess,
} from "./census.ts";
import { roleOfMember, takesWork, type ViewMember } from "./member.ts";
import type { Held, Work } from "./published.ts";
import { isKeptByFloor, type Traffic } from "./traffic.ts";

export interface Row {
  entry: CensusEntry;
  /** As published; `undefined` before that. */
  shown?: ViewMember;
  /** When its present loss was published, ms. */
  lostMs?: number | undefined;
  /** Whether it stays out because it flaps. */
  isOut?: boolean;
}

/** Whether readers have yet to see that a member is lost. */
export function isFailing({ entry: { view, loss }, shown }: Row): boolean {
  return loss !== undefined && shown !== undefined && worksLess(shown, view);
}

/** Whether a member is lost although it is alive and reachable. */
export function isLostByCheck({ entry: { view, loss } }: Row): boolean {
  return loss !== undefined && view.status === "alive" && !view.isUnreachable;
}

export function roleOf({ entry: { view } }: Row): string {
  return roleOfMember(view);
}

const GONE: readonly MemberStatus[] = ["leaving", "left", "failed"];

/** Whether readers must learn immediately how a member has changed. */
export function hasDeparted({ entry: { view }, shown }: Row): boolean {
  return shown !== undefined && (worksLess(shown, view) ||
    GONE.includes(view.status) && view.status !== shown.status);
}

/**
 * Sets `isOut` of all rows. If more than `percentMax` of the members of a role flap, none of
 * them stays out: whatever the reason is, a list of few members helps nobody.
 *
 * @param forgivenMs losses until then do not count
 * @returns when the first of them may return, ms; `Infinity` if none waits for that
 */
export function keepFlappingOut(
  rows: readonly Row[],
  { percentMax, forgivenMs, nowMs }: {
    readonly percentMax: number;
    readonly forgivenMs: number;
    readonly nowMs: number;
  },
): number {
  const isFlapping = ({ entry: { flaps } }: Row) =>
    flaps !== undefined && steadyMs(flaps) > nowMs &&
    (flaps.losses.at(-1)?.atMs ?? -Infinity) > forgivenMs;
  for (const row of rows) row.isOut = false;
  if (!rows.some(isFlapping)) return Infinity;
  let nextMs = Infinity;
  for (const members of Map.groupBy(rows, roleOf).values()) {
    const flapping = members.filter(isFlapping);
    const counted = members.filter((row) =>
      isFlapping(row) || takesWork(row.entry.view)
    );
    if (100 * flapping.length > percentMax * counted.length) continue;
    for (const row of flapping) {
      row.isOut = staysOut(row);
      const { flaps } = row.entry;
      if (row.isOut && flaps) nextMs = Math.min(nextMs, steadyMs(flaps));
    }
  }
  return nextMs;
}

function staysOut({ entry: { view, loss, flaps }, shown }: Row): boolean {
  if (flaps === undefined) return false;
  if (loss !== undefined) return true;
  // If its last loss was held back, it has never left the list, and need not now.
  const isListed = shown !== undefined && worksLess(shown, flaps.lost);
  return worksLess(view, flaps.lost) && !isListed;
}

/**
 * Whether a member gets work, together with the reasons that only its view knows.
 *
 * @param row the member in the list
 * @param traffic the decision about the member as the list shows it
 * @param held why the list has the member as it was before; `undefined` if it does not
 */
export function workIn(
  { entry: { view, loss, flaps }, isOut }: Row,
  traffic: Traffic,
  held: Held | undefined,
  { wallMs }: Census,
): Work {
  const getsWork = traffic.state === "active";
  const obstacle = view.status !== "alive"
    ? "gone"
    : view.service.isDraining
    ? "drain"
    : view.isUnreachable
    ? "unreachable"
    : !takesWork(view)
    ? "check"
    : isOut
    ? "flapping"
    : traffic.state === "standby"
    ? "standby"
    : traffic.obstacle;
  const returnsMs = isOut && flaps ? steadyMs(flaps) : Infinity;
  return {
    getsWork,
    ...(obstacle !== undefined && { obstacle }),
    ...(obstacle === "check" && loss === undefined && { isUnseen: true }),
    ...(getsWork && held !== undefined && { held }),
    ...(getsWork && isKeptByFloor(traffic) && { isLastServer: true }),
    ...(isOut && flaps?.lost.flapping && { flapping: flaps.lost.flapping }),
    ...(returnsMs < Infinity && { returnsMs: wallMs(returnsMs) }),
  };
}
