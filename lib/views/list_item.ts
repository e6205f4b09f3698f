/**
 * One member in a stable list: its real state, the state that readers see, and
 * the rules that compare the two.
 *
 * A member's own state says whether it accepts traffic (`acceptsTraffic`), but
 * programs follow the stable list. So a member whose check fails may keep its
 * traffic, because too many others fail with it, and a healthy member may have
 * to wait, because it has flapped (`census.ts`).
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
  /** The real state of the member. */
  entry: CensusEntry;
  /** The member as it was last published; absent before that. */
  shown?: ViewMember;
  /** When its present loss was published. */
  lostMs?: number | undefined;
  /** Whether it is kept out because it flaps. */
  isKeptOut?: boolean;
}

/** Whether a member is lost, and readers have not seen that yet. */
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

/**
 * Whether a member has left or stopped accepting traffic since it was
 * published. Such a change is published without delay.
 */
export function hasDeparted({ entry: { view }, shown }: ListItem): boolean {
  return shown !== undefined && (acceptsLessTraffic(shown, view) ||
    GONE.includes(view.status) && view.status !== shown.status);
}

/**
 * Sets `isKeptOut` on all items. If more than `percentMax` of the members of a
 * role flap, none is kept out, because the few remaining members could not
 * carry the load.
 *
 * @param forgivenMs losses up to this time do not count
 * @returns when the first flapping member may return; `Infinity` if none is
 *   waiting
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
  // If its last loss was held back, the member never left the list, and need
  // not leave it now.
  const isListed = shown !== undefined && acceptsLessTraffic(shown, flaps.lost);
  return acceptsLessTraffic(view, flaps.lost) && !isListed;
}

/**
 * Whether a member gets traffic, with the reasons that only its view knows.
 *
 * @param traffic the decision of `traffic.ts` about the member as the list
 *   shows it
 * @param held why the list shows the member as it was before a loss;
 *   `undefined` if it does not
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
