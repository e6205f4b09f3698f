/**
 * The census: what an agent remembers about each member for its views, namely
 * when it was lost and how often.
 *
 * A member is lost if it stops accepting traffic without announcing that: it
 * has failed, it is unreachable, or one of its checks is critical. A member
 * that leaves or drains is not lost.
 *
 * A member that is lost too often flaps, and views keep it out until it has
 * been healthy for a while:
 *
 *     lost   lost   lost ── healthy for 1 min ─▶ back   lost ── healthy for 2 min ─▶ back
 *     └── within 10 min ──┘                        └─ within 10 min ─┘
 *
 * Being unreachable counts as a flap only if a failure follows, because three
 * short network cuts must not keep a member out for a minute.
 * `lib/swim/unreachable.ts` has a shorter probation for that case.
 *
 * Source: route flap damping (RFC 2439). RIPE's Routing Working Group found
 * that damping does more harm than good if it starts after few flaps, so by
 * default the first two losses have no consequence.
 */

import { acceptsTraffic, type ViewMember } from "./member.ts";
import type { ViewSettings } from "./settings.ts";

/** The most forgotten members. Beyond this, the oldest are dropped. */
export const FORGOTTEN_MAX = 1_024;

/** An immutable record of what is known about a member. */
export interface CensusEntry {
  readonly view: ViewMember;
  /**
   * The present loss; absent while the member accepts as much traffic as
   * before.
   */
  readonly loss?: Loss;
  /**
   * The history of losses; absent if the member was never lost, or has left
   * since.
   */
  readonly flaps?: Flaps;
  /**
   * When it failed or became unreachable; absent if it has not, or was draining
   * then.
   */
  readonly failedMs?: number;
}

interface Loss {
  /** When the member was lost, on the caller's clock. */
  readonly atMs: number;
  readonly before: CensusEntry;
}

interface Flaps {
  /** The latest losses, at most `viewFlapFailures` of them. */
  readonly losses: readonly {
    readonly atMs: number;
    /** Whether the member stayed alive, and only a check failed. */
    readonly isByCheck: boolean;
  }[];
  /** How long it must stay healthy before it returns; 0 if it does not flap. */
  readonly waitMs: number;
  /** When it became healthy again; `Infinity` while it is lost. */
  readonly healthySinceMs: number;
  /**
   * The member as it was at its last loss. Views show this while they keep it
   * out.
   */
  readonly lost: ViewMember;
}

/**
 * A member's name with its new entry, which is `undefined` if the node has
 * forgotten the member.
 */
export type CensusChange = readonly [
  name: string,
  entry: CensusEntry | undefined,
  /** Whether the member is new, or its tags may have changed. */
  hasNewTags: boolean,
];

/**
 * All members of the cluster as this agent sees them, and the rules for showing
 * them.
 */
export class Census {
  readonly #entries = new Map<string, CensusEntry>();
  #forgotten: readonly ViewMember[] = [];

  /**
   * Starts with no members.
   *
   * @param wallMs converts an instant of the caller's clock to the wall clock
   */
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

  /**
   * How many members have not failed, including this one and those that have
   * left.
   */
  get metCount(): number {
    return this.#entries.values()
      .reduce((sum, { view }) => sum + Number(view.status !== "failed"), 0);
  }

  /**
   * Counts the members that failed in a period and have not returned (`lost`),
   * and these together with the live members (`total`).
   *
   * @param fromMs earlier failures are not counted at all
   * @param toMs members that failed later count as live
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

/**
 * The new entry of a member that has changed.
 *
 * @param known the previous entry; `undefined` for a new member
 */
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

/**
 * The new value of `ViewMember.stoppedMs` for a member that has changed from
 * `before` to `after`.
 */
function stoppedMsOf(
  before: ViewMember,
  after: ViewMember,
  nowMs: number,
): number | undefined {
  const hasNoWeight = after.service.weight === 0;
  const hasLostWeight = hasNoWeight && before.service.weight > 0;
  if (acceptsLessTraffic(before, after) || hasLostWeight) return nowMs;
  const works = !hasNoWeight && acceptsTraffic(after) &&
    after.service.checks.keys().every((name) => acceptsTraffic(after, name));
  return works ? undefined : before.stoppedMs;
}

/**
 * Whether a member is alive, reachable and not draining, whatever its checks
 * say.
 */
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

/**
 * Whether a member accepts less traffic than before without having announced
 * it.
 */
function isLoss(before: ViewMember, after: ViewMember): boolean {
  const isAnnounced = after.service.isDraining || isLeaving(after);
  return !isAnnounced && acceptsLessTraffic(before, after);
}

function isLeaving({ status }: ViewMember): boolean {
  return status === "leaving" || status === "left";
}

/**
 * Whether a member has stopped accepting traffic for at least one of its
 * services.
 */
export function acceptsLessTraffic(
  before: ViewMember,
  after: ViewMember,
): boolean {
  if (!acceptsTraffic(before)) return false;
  return !acceptsTraffic(after) ||
    after.service.checks.keys().some((name) =>
      acceptsTraffic(before, name) && !acceptsTraffic(after, name)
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
  // A loss that began as unreachability has not been counted as a flap yet.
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
  // A member that was flapping recently flaps again after a single loss.
  const wasFlapping = flaps !== undefined &&
    stableAtMs(flaps) > nowMs - viewFlapWindowMs;
  const isFlapping = wasFlapping || losses.length === viewFlapFailures;
  const waitMs = isFlapping ? nextWaitMs(flaps, rules, nowMs) : 0;
  const lost = lostView(view, { losses, waitMs }, flaps, rules);
  return { losses, waitMs, healthySinceMs: Infinity, lost };
}

/**
 * The wait after a further loss. It doubles if the member had returned after
 * the previous wait.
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
 * How views show a lost member, with the reason if it flaps. The object is
 * reused while nothing visible changes, because lists compare members by
 * identity.
 */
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

/**
 * When a member no longer counts as flapping: `Infinity` while it is lost, and
 * `-Infinity` if it does not flap.
 */
export function stableAtMs({ waitMs, healthySinceMs }: Flaps): number {
  return waitMs === 0 ? -Infinity : healthySinceMs + waitMs;
}

function spanText(ms: number): string {
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1_000} s`;
}
