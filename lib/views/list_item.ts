/**
 * A member in a view: as it is, as readers see it, and whether they give it work.
 *
 * A member says for itself whether it wants work (`acceptsTraffic`), but programs go by a stable
 * list. So one whose check fails may keep its traffic, because too many others fail with it, and
 * one that is healthy may have to wait, because it flapped (`census.ts`).
 */

import type { MemberStatus } from "../serf/member/member.ts";
import {
  acceptsLessTraffic,
  type Census,
  type CensusEntry,
  stableAtMs,
} from "./census.ts";
import { acceptsTraffic, roleOfMember, type ViewMember } from "./member.ts";
import type { Held, TrafficStatus } from "./published.ts";
import { isKeptByFloor, type Traffic } from "./traffic.ts";

export interface ListItem {
  entry: CensusEntry;
  /** As published; `undefined` before that. */
  shown?: ViewMember;
  /** When its present loss was published, ms. */
  lostMs?: number | undefined;
  /** Whether it stays out because it flaps. */
  isKeptOut?: boolean;
}

/** Whether readers have yet to see that a member is lost. */
export function isFailing({ entry: { view, loss }, shown }: ListItem): boolean {
  return loss !== undefined && shown !== undefined &&
    acceptsLessTraffic(shown, view);
}

/** Whether a member is lost although it is alive and reachable. */
export function isLostByCheck({ entry: { view, loss } }: ListItem): boolean {
  return loss !== undefined && view.status === "alive" && !view.isUnreachable;
}

export function roleOf({ entry: { view } }: ListItem): string {
  return roleOfMember(view);
}

const GONE: readonly MemberStatus[] = ["leaving", "left", "failed"];

/** Whether readers must learn immediately how a member has changed. */
export function hasDeparted({ entry: { view }, shown }: ListItem): boolean {
  return shown !== undefined && (acceptsLessTraffic(shown, view) ||
    GONE.includes(view.status) && view.status !== shown.status);
}

/**
 * Sets `isKeptOut` of all rows. If more than `percentMax` of the members of a role flap, none of
 * them stays out: whatever the reason is, a list of few members helps nobody.
 *
 * @param forgivenMs losses until then do not count
 * @returns when the first of them may return, ms; `Infinity` if none waits for that
 */
export function keepFlappingOut(
  items: readonly ListItem[],
  { percentMax, forgivenMs, nowMs }: {
    readonly percentMax: number;
    readonly forgivenMs: number;
    readonly nowMs: number;
  },
): number {
  const isFlapping = ({ entry: { flaps } }: ListItem) =>
    flaps !== undefined && stableAtMs(flaps) > nowMs &&
    (flaps.losses.at(-1)?.atMs ?? -Infinity) > forgivenMs;
  for (const item of items) item.isKeptOut = false;
  if (!items.some(isFlapping)) return Infinity;
  let nextMs = Infinity;
  for (const members of Map.groupBy(items, roleOf).values()) {
    const flapping = members.filter(isFlapping);
    const counted = members.filter((item) =>
      isFlapping(item) || acceptsTraffic(item.entry.view)
    );
    if (100 * flapping.length > percentMax * counted.length) continue;
    for (const item of flapping) {
      item.isKeptOut = staysOut(item);
      const { flaps } = item.entry;
      if (item.isKeptOut && flaps) nextMs = Math.min(nextMs, stableAtMs(flaps));
    }
  }
  return nextMs;
}

function staysOut({ entry: { view, loss, flaps }, shown }: ListItem): boolean {
  if (flaps === undefined) return false;
  if (loss !== undefined) return true;
  // If its last loss was held back, it has never left the list, and need not now.
  const isListed = shown !== undefined && acceptsLessTraffic(shown, flaps.lost);
  return acceptsLessTraffic(view, flaps.lost) && !isListed;
}

/**
 * Whether a member gets traffic, together with the reasons that only its view knows.
 *
 * @param item the member in the list
 * @param traffic the decision about the member as the list shows it
 * @param held why the list has the member as it was before; `undefined` if it does not
 */
export function trafficStatusIn(
  { entry: { view, loss, flaps }, isKeptOut }: ListItem,
  traffic: Traffic,
  held: Held | undefined,
  { wallMs }: Census,
): TrafficStatus {
  const getsTraffic = traffic.state === "active";
  const obstacle = view.status !== "alive"
    ? "gone"
    : view.service.isDraining
    ? "drain"
    : view.isUnreachable
    ? "unreachable"
    : !acceptsTraffic(view)
    ? "check"
    : isKeptOut
    ? "flapping"
    : traffic.state === "standby"
    ? "standby"
    : traffic.obstacle;
  const returnsMs = isKeptOut && flaps ? stableAtMs(flaps) : Infinity;
  return {
    getsTraffic,
    ...(obstacle !== undefined && { obstacle }),
    ...(obstacle === "check" && loss === undefined && { isUnseen: true }),
    ...(getsTraffic && held !== undefined && { held }),
    ...(getsTraffic && isKeptByFloor(traffic) && { isLastServer: true }),
    ...(isKeptOut && flaps?.lost.flapping && { flapping: flaps.lost.flapping }),
    ...(returnsMs < Infinity && { returnsMs: wallMs(returnsMs) }),
  };
}
