/**
 * What an agent remembers of each member for its views: how it was lost, and how often.
 *
 * A member is lost if it does less work than before and has not said so: it has failed, it is
 * unreachable, or a check of it has failed. Members that leave or drain are no loss.
 *
 * One that is lost too often flaps, and views keep it out until it has been healthy for a while:
 *
 *     lost   lost   lost ─── well for 1 min ──▶ back   lost ─── well for 2 min ──▶ back
 *     └── within 10 min ──┘                        └─ within 10 min ─┘
 *
 * To be unreachable does not count for that, unless a failure follows: three short cuts must not
 * cost a member a minute. `lib/swim/unreachable.ts` has shorter waits for such members.
 *
 * Source: routers damp routes in this way (RFC 2439). They did more harm than good while they
 * suppressed routes after few flaps, as the Routing Working Group of RIPE has found, so the
 * first two losses have no consequence.
 */

import { acceptsTraffic, type ViewMember } from "./member.ts";
import type { ViewSettings } from "./settings.ts";

/** The most forgotten members. Beyond this, the oldest are dropped. */
export const FORGOTTEN_MAX = 1_024;

/** What is known about a member. It never changes afterwards. */
export interface CensusEntry {
  readonly view: ViewMember;
  /** How it was lost; absent while it does the work that it did before. */
  readonly loss?: Loss;
  /** Absent if it was never lost, or has left since. */
  readonly flaps?: Flaps;
  /** When it failed or became unreachable, ms; absent if it has not, or was draining. */
  readonly failedMs?: number;
}

interface Loss {
  /** On the clock of the caller. */
  readonly atMs: number;
  readonly before: CensusEntry;
}

interface Flaps {
  /** The last losses. No more than it takes to be called flapping. */
  readonly losses: readonly {
    readonly atMs: number;
    /** Whether the member was alive, and only a check has failed. */
    readonly isByCheck: boolean;
  }[];
  /** How long it must be healthy before it counts as steady, ms; 0 if it does not flap. */
  readonly waitMs: number;
  /** Since when it is healthy, ms; `Infinity` while it is lost. */
  readonly healthySinceMs: number;
  /** As it was when it was lost last: views show this while they keep it out. */
  readonly lost: ViewMember;
}

/** A member with its new entry; `undefined` if it was forgotten. */
export type CensusChange = readonly [
  name: string,
  entry: CensusEntry | undefined,
  /** Whether it may have other tags than before, or is new. */
  hasNewTags: boolean,
];

/** All members of the cluster as this agent sees them, and by which rules they are shown. */
export class Census {
  readonly #entries = new Map<string, CensusEntry>();
  #forgotten: readonly ViewMember[] = [];

  /** @param wallMs the wall clock at an instant of the caller's clock */
  constructor(
    readonly rules: ViewSettings,
    readonly wallMs: (nowMs: number) => number,
  ) {}

  /** The members that the node knows, by name. */
  get entries(): ReadonlyMap<string, CensusEntry> {
    return this.#entries;
  }

  /**
   * Members that the node no longer knows, but that a list may need as its
   * last servers: they were reaped, or known before the agent restarted. The
   * newest come last. Each change makes a new array, so lists can detect a
   * change by identity.
   */
  get forgotten(): readonly ViewMember[] {
    return this.#forgotten;
  }

  setEntry(name: string, entry: CensusEntry): void {
    this.#entries.set(name, entry);
  }

  deleteEntry(name: string): void {
    this.#entries.delete(name);
  }

  /** Adds to `forgotten` the members that have a `stoppedMs`. */
  remember(members: readonly ViewMember[]): void {
    const stopped = members.filter(({ stoppedMs }) => stoppedMs !== undefined);
    if (stopped.length === 0) return;
    this.#forgotten = [...this.#forgotten, ...stopped].slice(-FORGOTTEN_MAX);
  }

  /** Drops the forgotten members for which `isKept` returns false. */
  keepForgotten(isKept: (member: ViewMember) => boolean): void {
    const kept = this.#forgotten.filter(isKept);
    if (kept.length < this.#forgotten.length) this.#forgotten = kept;
  }

  /** Members that have not failed, this one and those that left included. */
  get metCount(): number {
    return this.#entries.values()
      .reduce((sum, { view }) => sum + Number(view.status !== "failed"), 0);
  }

  /**
   * How many members were live at an instant or failed shortly before, and how many
   * of them failed. Members that have returned since count as live.
   *
   * @param fromMs failures until then do not count
   * @param toMs the instant; later failures count as live
   */
  losses(fromMs: number, toMs: number): { lost: number; total: number } {
    let lost = 0;
    let live = 0;
    for (const entry of this.#entries.values()) {
      const { failedMs = -Infinity } = entry;
      if (isPresent(entry) || failedMs > toMs) live++;
      else if (failedMs > fromMs) lost++;
    }
    return { lost, total: live + lost };
  }
}

/** @param known what was known before; `undefined` for a new member */
export function entryAfter(
  known: CensusEntry | undefined,
  member: ViewMember,
  rules: ViewSettings,
  nowMs: number,
): CensusEntry {
  const stoppedMs = known && stoppedMsOf(known.view, member, nowMs);
  const view = stoppedMs === undefined ? member : { ...member, stoppedMs };
  if (known === undefined || isLeaving(view)) return { view };
  const loss = lossOf(known, view, nowMs);
  const flaps = flapsOf(known, view, loss, rules, nowMs);
  const failedMs = view.status !== "failed" && !view.isUnreachable
    ? undefined
    : isPresent(known)
    ? nowMs
    : known.failedMs;
  return {
    view,
    ...(loss && { loss }),
    ...(flaps && { flaps }),
    ...(failedMs !== undefined && { failedMs }),
  };
}

/** When a member that has changed from `before` to `now` stopped working; see `ViewMember`. */
function stoppedMsOf(
  before: ViewMember,
  now: ViewMember,
  nowMs: number,
): number | undefined {
  const hasNoWeight = now.service.weight === 0;
  const hasLostWeight = hasNoWeight && before.service.weight > 0;
  if (acceptsLessTraffic(before, now) || hasLostWeight) return nowMs;
  const works = !hasNoWeight && acceptsTraffic(now) &&
    now.service.checks.keys().every((name) => acceptsTraffic(now, name));
  return works ? undefined : before.stoppedMs;
}

/** Whether a member is alive, reachable and has not said that it would go, whatever its checks say. */
export function isPresent({ view }: CensusEntry): boolean {
  return view.status === "alive" && !view.isUnreachable &&
    !view.service.isDraining;
}

function lossOf(
  known: CensusEntry,
  view: ViewMember,
  nowMs: number,
): Loss | undefined {
  const before = known.loss?.before ?? known;
  if (!isLoss(before.view, view)) return undefined;
  return known.loss !== undefined && !isLoss(known.view, view)
    ? known.loss
    : { atMs: nowMs, before: known };
}

/** Whether a member does less work than before, and has not said that it would. */
function isLoss(before: ViewMember, now: ViewMember): boolean {
  const isAnnounced = now.service.isDraining || isLeaving(now);
  return !isAnnounced && acceptsLessTraffic(before, now);
}

function isLeaving({ status }: ViewMember): boolean {
  return status === "leaving" || status === "left";
}

/** Whether a member has given up work, for all of its services or for one. */
export function acceptsLessTraffic(
  before: ViewMember,
  now: ViewMember,
): boolean {
  if (!acceptsTraffic(before)) return false;
  return !acceptsTraffic(now) ||
    now.service.checks.keys().some((name) =>
      acceptsTraffic(before, name) && !acceptsTraffic(now, name)
    );
}

function flapsOf(
  known: CensusEntry,
  view: ViewMember,
  loss: Loss | undefined,
  rules: ViewSettings,
  nowMs: number,
): Flaps | undefined {
  const { flaps } = known;
  if (loss === undefined) {
    return flaps?.healthySinceMs === Infinity
      ? { ...flaps, healthySinceMs: nowMs }
      : flaps;
  }
  if (view.isUnreachable) return flaps;
  // A loss that began with silence has not been counted yet.
  const isCounted = !known.view.isUnreachable ||
    flaps?.healthySinceMs === Infinity;
  if (loss === known.loss && flaps !== undefined && isCounted) {
    return { ...flaps, lost: lostView(view, flaps, flaps, rules) };
  }
  const { viewFlapFailures, viewFlapWindowMs } = rules;
  if (viewFlapFailures === 0) return undefined;
  const losses = [
    ...flaps?.losses.filter(({ atMs }) => atMs > nowMs - viewFlapWindowMs) ??
      [],
    { atMs: nowMs, isByCheck: view.status === "alive" },
  ].slice(-viewFlapFailures);
  // One that has just returned need not fail so often again.
  const wasFlapping = flaps !== undefined &&
    stableAtMs(flaps) > nowMs - viewFlapWindowMs;
  const isFlapping = wasFlapping || losses.length === viewFlapFailures;
  const waitMs = isFlapping ? nextWaitMs(flaps, rules, nowMs) : 0;
  const lost = lostView(view, { losses, waitMs }, flaps, rules);
  return { losses, waitMs, healthySinceMs: Infinity, lost };
}

/** It doubles if the last one was not enough. */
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

/** How to show a member that is lost. It stays the same value as long as it looks the same. */
function lostView(
  view: ViewMember,
  { losses, waitMs }: Pick<Flaps, "losses" | "waitMs">,
  flaps: Flaps | undefined,
  { viewFlapFailures, viewFlapWindowMs }: ViewSettings,
): ViewMember {
  if (waitMs === 0) return view;
  const isSame = waitMs === flaps?.waitMs &&
    appearanceOf(flaps.lost) === appearanceOf(view);
  if (isSame) return flaps.lost;
  const isFirst = flaps === undefined || flaps.waitMs === 0;
  const counted = isFirst ? losses : losses.slice(-1);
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

/** When a member no longer counts as flapping, ms; `Infinity` while it is lost. */
export function stableAtMs({ waitMs, healthySinceMs }: Flaps): number {
  return waitMs === 0 ? -Infinity : healthySinceMs + waitMs;
}

function spanText(ms: number): string {
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1_000} s`;
}
