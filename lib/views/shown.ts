/**
 * How a view shows its members, after `traffic.ts` has evaluated them.
 *
 * Some programs select members by their status and health, and not by `gets_work`. To make them
 * follow the traffic policy too, a view shows
 *
 * - a failed or critical member that gets traffic as if it were healthy (held), and
 * - a flapping member that gets no traffic as it was at its last failure.
 *
 * Each such copy has the member's actual state in `real`, so that a subscriber can apply the
 * traffic policy again to any subset of the list. Subscribers compare members by identity, so each
 * copy is made only once.
 */

import type { CensusEntry } from "./census.ts";
import { waitsUntilMs } from "./flaps.ts";
import {
  acceptsLessTraffic,
  acceptsTraffic,
  asWorking,
  isLeaving,
  isLost,
  type ViewMember,
} from "./member.ts";
import { isKept, type Traffic } from "./traffic.ts";

/** The member as it is passed to the traffic policy, with its last failure during flap damping. */
export function judgedMember(entry: CensusEntry, nowMs: number): ViewMember {
  const { view, flaps } = entry;
  const isWaiting = flaps !== undefined && waitsUntilMs(entry) > nowMs &&
    acceptsLessTraffic(view, flaps.lost);
  return isWaiting
    ? copyOf(entry, "waiting", () => ({ ...view, lastLoss: flaps.lost }))
    : view;
}

/**
 * Whether a view shows a member as healthy, although it has failed or is critical. If that could
 * last indefinitely, the view does so only if the view has no healthy member at all, because
 * monitoring systems read views too.
 */
export function isHeld(traffic: Traffic, hasViewHealthy: boolean): boolean {
  const { member, need, obstacle } = traffic;
  if (!isKept(traffic) || obstacle === "flapping" || isLeaving(member)) {
    return false;
  }
  return isLost(member)
    ? need === "tooFewHealthy" || !hasViewHealthy
    : !member.stop?.isOverdue;
}

/** The member for `Published.members`. */
export function shownMember(
  entry: CensusEntry,
  traffic: Traffic,
  { isShownHealthy, nowMs }: {
    readonly isShownHealthy: boolean;
    readonly nowMs: number;
  },
): ViewMember {
  const { view, loss, flaps, unbelieved } = entry;
  const { member: real, state, obstacle } = traffic;
  if (isShownHealthy) {
    const { sinceMs } = loss?.before ?? view;
    return copyOf(
      real,
      "held",
      () => ({ ...asWorking(view), sinceMs, isHeld: true, real }),
    );
  }
  const isFlapping = flaps !== undefined && waitsUntilMs(entry) > nowMs &&
    (loss !== undefined || real.lastLoss !== undefined);
  const shown = isFlapping && !(obstacle === "flapping" && state === "active")
    ? copyOf(real, "flapping", () => ({ ...flaps.lost, real }))
    : unbelieved !== undefined
    ? copyOf(real, "unbelieved", () => ({ ...real, isHeld: true }))
    : real;
  return withTrafficFlag(shown, traffic);
}

/**
 * Returns the member itself, or a copy with `getsTraffic` set if that differs
 * from what its own state suggests.
 */
export function withTrafficFlag(
  member: ViewMember,
  { state }: Traffic,
): ViewMember {
  const getsTraffic = state === "active";
  if (getsTraffic === acceptsTraffic(member)) return member;
  return copyOf(member, "flagged", () => ({ ...member, getsTraffic }));
}

/** Whether two states of a member differ at most in fields that only the traffic policy reads. */
export function looksSame(a: ViewMember, b: ViewMember): boolean {
  return a === b || VISIBLE.every((field) => a[field] === b[field]);
}

const VISIBLE = [
  "name",
  "ip",
  "port",
  "status",
  "tags",
  "sinceMs",
  "delegateCur",
  "isUnreachable",
  "flapping",
  "getsTraffic",
] as const;

type CopyKind = "waiting" | "held" | "flapping" | "unbelieved" | "flagged";

const copies = new WeakMap<object, Partial<Record<CopyKind, ViewMember>>>();

function copyOf(
  source: object,
  kind: CopyKind,
  make: () => ViewMember,
): ViewMember {
  const known = copies.get(source) ?? {};
  copies.set(source, known);
  return known[kind] ??= make();
}
