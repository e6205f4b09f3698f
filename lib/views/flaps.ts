/**
 * Flap damping: counts a member's failures, and decides how long a flapping member is excluded.
 *
 * A failure here is an unannounced outage: the member's agent has failed, or one of its checks is
 * critical. A graceful leave, a drain, or a check without a result is not a failure.
 *
 * A member that fails too often is flapping. Views exclude it until it has been healthy for a
 * while:
 *
 *     fail   fail   fail ── healthy for 1 min ─▶ back   fail ── healthy for 2 min ─▶ back
 *     └── within 10 min ──┘                        └─ within 10 min ─┘
 *
 * A drain ends the wait, because a deploy or an operator is working on the member. Its failures
 * still count, so it waits again after one more failure.
 *
 * Being unreachable counts as a flap only if a failure follows, because three short network
 * interruptions must not exclude a member for a minute.
 *
 * Source: route flap damping (RFC 2439). RIPE's Routing Working Group found that damping does more
 * harm than good if it starts after few flaps, so by default the first two failures have no
 * consequence.
 */

import {
  acceptsLessTraffic,
  awaitsFirstResults,
  isLeaving,
  type ViewMember,
} from "./member.ts";
import type { ViewSettings } from "./settings.ts";

/** A member with the history of its failures. */
export interface FailureRecord {
  readonly view: ViewMember;
  /** The ongoing failure; absent while the member accepts as much traffic as before. */
  readonly failure?: Failure;
  /** Absent if the member has never failed, or has left since. */
  readonly flaps?: Flaps;
}

interface Failure {
  readonly before: ViewMember;
}

interface Flaps {
  /** The latest failures, at most `viewFlapFailures` of them. */
  readonly failures: readonly {
    readonly atMs: number;
    /** Whether the member stayed alive, and only a check failed. */
    readonly isByCheck: boolean;
  }[];
  /** How long it must stay healthy before it returns; 0 if it does not flap. */
  readonly waitMs: number;
  /** When it became healthy again; `Infinity` while the failure lasts. */
  readonly healthySinceMs: number;
  /** The member's state at its last failure. Views show this state while they exclude it. */
  readonly failedState: ViewMember;
  /** Set by a release or a drain. The member need not wait, unless it fails again. */
  readonly isWaitWaived?: true;
}

/** The record of a member after a change. */
export function recordAfter(
  known: FailureRecord,
  view: ViewMember,
  rules: ViewSettings,
  nowMs: number,
): FailureRecord {
  if (isLeaving(view)) return { view };
  const failure = failureOf(known, view);
  const counted = flapsOf(known, view, failure, rules, nowMs);
  const flaps: Flaps | undefined = counted && view.service.isDraining
    ? { ...counted, isWaitWaived: true }
    : counted;
  return { view, ...(failure && { failure }), ...(flaps && { flaps }) };
}

function failureOf(
  known: FailureRecord,
  view: ViewMember,
): Failure | undefined {
  const isFailureSince = (before: ViewMember) =>
    !view.service.isDraining && acceptsLessTraffic(before, view);
  if (isFailureSince(known.view) && !awaitsFirstResults(view)) {
    return { before: known.view };
  }
  return known.failure && isFailureSince(known.failure.before)
    ? known.failure
    : undefined;
}

function flapsOf(
  known: FailureRecord,
  view: ViewMember,
  failure: Failure | undefined,
  rules: ViewSettings,
  nowMs: number,
): Flaps | undefined {
  const { flaps } = known;
  if (failure === undefined) {
    return flaps?.healthySinceMs === Infinity
      ? { ...flaps, healthySinceMs: nowMs }
      : flaps;
  }
  if (view.isUnreachable) return flaps;
  // A failure that began as unreachability has not been counted as a flap yet.
  const isCounted = !known.view.isUnreachable ||
    flaps?.healthySinceMs === Infinity;
  if (failure === known.failure && flaps !== undefined && isCounted) {
    return { ...flaps, failedState: failedView(view, flaps, flaps, rules) };
  }
  const { viewFlapFailures, viewFlapWindowMs } = rules;
  if (viewFlapFailures === 0) return undefined;
  const failures = [
    ...flaps?.failures.filter(({ atMs }) => atMs > nowMs - viewFlapWindowMs) ??
      [],
    { atMs: nowMs, isByCheck: view.status === "alive" },
  ].slice(-viewFlapFailures);
  // A member that was flapping recently flaps again after a single failure.
  const wasFlapping = flaps !== undefined &&
    stableAtMs(flaps) > nowMs - viewFlapWindowMs;
  const isFlapping = wasFlapping || failures.length === viewFlapFailures;
  const waitMs = isFlapping ? nextWaitMs(flaps, rules, nowMs) : 0;
  const failedState = failedView(view, { failures, waitMs }, flaps, rules);
  return { failures, waitMs, healthySinceMs: Infinity, failedState };
}

/**
 * The wait after a further failure. It doubles if the member had returned after the previous wait.
 */
function nextWaitMs(
  flaps: Flaps | undefined,
  { viewFlapWaitMinMs, viewFlapWaitMaxMs }: ViewSettings,
  nowMs: number,
): number {
  if (flaps === undefined || flaps.waitMs === 0) return viewFlapWaitMinMs;
  const hasReturned = stableAtMs(flaps) <= nowMs;
  return hasReturned
    ? Math.min(2 * flaps.waitMs, viewFlapWaitMaxMs)
    : flaps.waitMs;
}

/**
 * How views show a failed member, with the reason if it flaps. The object is reused while nothing
 * visible changes, because lists compare members by identity.
 */
function failedView(
  view: ViewMember,
  { failures, waitMs }: Pick<Flaps, "failures" | "waitMs">,
  flaps: Flaps | undefined,
  { viewFlapFailures, viewFlapWindowMs }: ViewSettings,
): ViewMember {
  if (waitMs === 0) return view;
  const isSame = waitMs === flaps?.waitMs &&
    appearanceOf(flaps.failedState) === appearanceOf(view);
  if (isSame) return flaps.failedState;
  const isFirst = flaps === undefined || flaps.waitMs === 0;
  const counted = isFirst ? failures : failures.slice(-1);
  const what = counted.every(({ isByCheck }) => isByCheck)
    ? "failed its checks"
    : counted.some(({ isByCheck }) => isByCheck)
    ? "failed, or its checks did,"
    : "failed";
  const reason = isFirst
    ? `${what} ${viewFlapFailures} times within ${spanText(viewFlapWindowMs)}`
    : `${what} again`;
  const flapping = `${reason}, and stays out until it has been healthy for ${
    spanText(waitMs)
  }`;
  return { ...view, flapping };
}

function appearanceOf({ status, ip, port, tags }: ViewMember): string {
  return JSON.stringify([status, ip, port, ...tags]);
}

/**
 * When a member no longer counts as flapping: `Infinity` while its failure lasts, and `-Infinity`
 * if it does not flap.
 */
function stableAtMs({ waitMs, healthySinceMs }: Flaps): number {
  return waitMs === 0 ? -Infinity : healthySinceMs + waitMs;
}

/** Until when a member must wait because it flaps; `-Infinity` if it need not. */
export function waitsUntilMs({ flaps }: FailureRecord): number {
  return flaps === undefined || flaps.isWaitWaived
    ? -Infinity
    : stableAtMs(flaps);
}

function spanText(ms: number): string {
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1_000} s`;
}
