/**
 * Tracks the state of every member for the views of one agent.
 *
 * The node's member table has only the current status and tags. The traffic policy (`traffic.ts`)
 * also needs history, so this file adds three records to each member:
 *
 * - `Outage`: when the member stopped accepting traffic, and whether its ports still respond. A
 *   server list can retain an unhealthy member only while it has this record. An outage expires
 *   after `views.hold`; `eviction.ts` decides when it is deleted.
 * - `FailureRecord`: the member's recent failures, for flap damping (`flaps.ts`).
 * - Its last recovery, from which a list infers that it just had no healthy server.
 *
 * A member is "known" while it is in the node's member table. A "forgotten" member is no longer in
 * that table, but is still tracked here because a server list may need it.
 */

import { Deadlines, type Timer } from "../kit/deadlines.ts";
import { type FailureRecord, recordAfter } from "./flaps.ts";
import {
  acceptsLessTraffic,
  acceptsTraffic,
  GRACE_MS,
  isAgentDown,
  observedOutageOf,
  type Outage,
  type ViewMember,
} from "./member.ts";
import type { ViewSettings } from "./settings.ts";

/** The maximum number of forgotten members. Beyond this, the oldest are dropped. */
export const FORGOTTEN_MAX = 1_024;

/** The immutable state of one member, with its failure history. */
export interface MemberStateEntry extends FailureRecord {
  /**
   * The member as the node reports it, if it failed while this agent was isolated. The views ignore
   * that failure, so `view` still holds the state from before it.
   */
  readonly ignoredFailure?: ViewMember;
  readonly recovery?: ViewMember["recovery"];
}

export class MemberStates {
  readonly #entries = new Map<string, MemberStateEntry>();
  readonly #counts = { none: 0, alive: 0, leaving: 0, left: 0, failed: 0 };
  readonly #forgotten = new Map<string, ViewMember>();
  readonly #inOutage = new Map<string, MemberInOutage>();
  /** The start times of the outages that have not expired, earliest first. */
  readonly #outageStarts = new Deadlines<string>();
  /** The entries of `#outageStarts`, by member name. */
  readonly #outageStartOf = new Map<string, Timer<string>>();
  /** The known members that an operator has released from the server lists, until they recover. */
  readonly #released = new Set<string>();
  /** Maps the name of each changed member to whether it is new or its tags may have changed. */
  #changes = new Map<string, boolean>();
  /** When this agent became isolated and began to ignore failures; `undefined` if it is not. */
  isolatedSinceMs: number | undefined;

  /**
   * Starts with no members.
   *
   * @param wallMs converts an instant of the caller's clock to the wall clock
   */
  constructor(
    readonly rules: ViewSettings,
    readonly wallMs: (nowMs: number) => number,
  ) {}

  /** The members in the node's member table, by name. */
  get entries(): ReadonlyMap<string, MemberStateEntry> {
    return this.#entries;
  }

  /**
   * Members that are not in the node's member table, but that a server list may need: they were
   * reaped, or only the file of `server_store.ts` has them.
   */
  get forgotten(): ReadonlyMap<string, ViewMember> {
    return this.#forgotten;
  }

  /** The known and forgotten members that are in an outage. */
  get inOutage(): MemberInOutage[] {
    return [...this.#inOutage.values()];
  }

  /** When the next outage expires; `Infinity` if none will. */
  get nextExpiryMs(): number {
    return (this.#outageStarts.nextMs() ?? Infinity) + this.rules.viewHoldMs;
  }

  /** Whether any member has an expired outage. */
  get isAnyExpired(): boolean {
    return this.#inOutage.size > this.#outageStarts.size;
  }

  /** A known or forgotten member. */
  member(name: string): ViewMember | undefined {
    return this.#entries.get(name)?.view ?? this.#forgotten.get(name);
  }

  /** The known members, followed by the forgotten members. */
  all(): ViewMember[] {
    return [...this.#entries.values()].map(({ view }) => view)
      .concat([...this.#forgotten.values()]);
  }

  /**
   * Counts the known members with one of these statuses, except restored members. Ignored failures
   * count as `failed`.
   */
  count(...statuses: ViewMember["status"][]): number {
    return statuses.reduce((sum, status) => sum + this.#counts[status], 0);
  }

  #addToCount(entry: MemberStateEntry | undefined, step: 1 | -1): void {
    if (entry === undefined || entry.view.isRestored) return;
    this.#counts[(entry.ignoredFailure ?? entry.view).status] += step;
  }

  /** Records the new state of a known member, and updates its outage and failure history. */
  apply(member: ViewMember, nowMs: number): MemberStateEntry {
    const forgotten = this.#forgotten.get(member.name);
    const known = this.#entries.get(member.name) ??
      (forgotten && { view: forgotten });
    const observed = known &&
      outageAfter(known.view, member, this.rules, nowMs);
    if (observed !== undefined || isFullyServing(member)) {
      this.#released.delete(member.name);
    }
    // A live member with a critical check gets a record even if this agent has not seen it fail,
    // so that its ports are probed, and the traffic policy can use it as a last resort. A release
    // must prevent that.
    const isUnseen = isCritical(member) && !isAgentDown(member) &&
      !this.#released.has(member.name);
    const outage: Outage | undefined = observed ??
      (isUnseen
        ? { ...newOutage(this.rules, nowMs), isUnseen, isExpired: true }
        : undefined);
    const isPending = member.status === "alive" &&
      member.service.checks.values().some(({ isPending }) => isPending);
    // Views open on demand, so a member that is new here may have joined long ago.
    const firstMs = known
      ? nowMs
      : nowMs - (this.wallMs(nowMs) - member.sinceMs);
    const timed = isPending
      ? { ...member, pendingSinceMs: known?.view.pendingSinceMs ?? firstMs }
      : member;
    const view = outage === undefined ? timed : { ...timed, outage };
    const entry = {
      ...recordAfter(known ?? { view }, view, this.rules, nowMs),
      recovery: this.#recoveryAfter(known, member, firstMs),
    };
    this.setEntry(entry);
    return entry;
  }

  /** Records a change for the better, if a critical server may keep its traffic after it. */
  #recoveryAfter(
    known: MemberStateEntry | undefined,
    member: ViewMember,
    atMs: number,
  ) {
    const before: ViewMember = known?.view ?? { ...member, status: "none" };
    // A side service must not hide that the main service has just recovered.
    const isSide = acceptsTraffic(before) && graceEndMs(known) > atMs;
    const isBetter = before.service.weight === 0 ||
      acceptsLessTraffic(member, before) && !isSide;
    // A restored member may have been healthy all the time.
    const isNeeded = isBetter && !before.isRestored &&
      this.#inOutage.values().some((each) =>
        each.name !== member.name && isCritical(each)
      );
    return isNeeded ? { atMs, before } : known?.recovery;
  }

  setEntry(entry: MemberStateEntry): void {
    const { name, tags } = entry.view;
    const before = this.#entries.get(name);
    this.#addToCount(before, -1);
    this.#addToCount(entry, 1);
    this.#forgotten.delete(name);
    this.#entries.set(name, entry);
    this.#changed(name, before?.view.tags !== tags);
  }

  /**
   * Records that a member is not in the node's member table. It is tracked further only if it is in
   * an outage and this agent saw it healthy before.
   */
  forget(member: ViewMember): void {
    const { name } = member;
    this.#addToCount(this.#entries.get(name), -1);
    this.#entries.delete(name);
    this.#released.delete(name);
    if (observedOutageOf(member) === undefined) this.#forgotten.delete(name);
    else this.#forgotten.set(name, member);
    this.#changed(name, true);
    if (this.#forgotten.size <= FORGOTTEN_MAX) return;
    const [oldest] = this.#forgotten.values();
    if (oldest !== undefined) this.setOutage(oldest.name, undefined);
  }

  /** Prevents a new outage record for an unhealthy known member until it has recovered. */
  markReleased(name: string): void {
    const member = this.#entries.get(name)?.view;
    if (member && !isFullyServing(member)) this.#released.add(name);
  }

  /**
   * Replaces a member's outage record, if it has one. Passing `undefined` evicts the member, so
   * that no server list retains it.
   */
  setOutage(name: string, outage: Outage | undefined): void {
    const member = this.member(name);
    if (member?.outage === undefined) return;
    const entry = this.#entries.get(name);
    const view = { ...member, outage };
    if (entry === undefined) this.forget(view);
    else this.setEntry({ ...entry, view });
  }

  /**
   * Returns the names of the members that have changed since the last call, each with whether it is
   * new or its tags may have changed.
   */
  takeChanges(): ReadonlyMap<string, boolean> {
    const changes = this.#changes;
    this.#changes = new Map();
    return changes;
  }

  #changed(name: string, hasNewTags: boolean): void {
    this.#changes.set(name, hasNewTags || this.#changes.get(name) === true);
    const member = this.member(name);
    if (member?.outage === undefined) this.#inOutage.delete(name);
    else this.#inOutage.set(name, member as MemberInOutage);
    this.#outageStartOf.get(name)?.close();
    if (member?.outage?.isExpired === false) {
      this.#outageStartOf.set(
        name,
        this.#outageStarts.add(member.outage.atMs, name),
      );
    } else this.#outageStartOf.delete(name);
  }
}

/** Until when the traffic policy gets a member's last recovery. */
export function graceEndMs(entry: MemberStateEntry | undefined): number {
  return (entry?.recovery?.atMs ?? -Infinity) + GRACE_MS;
}

export interface MemberInOutage extends ViewMember {
  readonly outage: Outage;
}

/**
 * Computes a member's outage record after its state has changed from `before` to `after`.
 *
 * @returns a new record if an outage starts, the existing record (possibly with its port states
 *   reset) if the outage continues, and otherwise `undefined`
 */
function outageAfter(
  before: ViewMember,
  after: ViewMember,
  rules: ViewSettings,
  nowMs: number,
): Outage | undefined {
  const hasWeight = after.service.weight > 0;
  // An outage starts when a member that was serving stops accepting traffic for any of its
  // services. Its start time decides how long lists retain the member, so further changes to a
  // member that already accepts no traffic must not restart it.
  const startsOutage = before.service.weight > 0 && acceptsTraffic(before) &&
    (!hasWeight || acceptsLessTraffic(before, after));
  if (startsOutage) return newOutage(rules, nowMs);
  // A full recovery ends the outage. An unhealthy member without a record was evicted or never seen
  // healthy, and must not gain a priority tier from this change.
  if (isFullyServing(after) || before.outage === undefined) return undefined;
  // A member that was never seen healthy can get traffic only while its agent is up.
  if (before.outage.isUnseen && isAgentDown(after)) return undefined;
  // The outage continues. Earlier probe results are stale if the agent is back or the ports have
  // changed. They must be reset, because a `broken` port is never probed again.
  const isBack = isAgentDown(before) && !isAgentDown(after);
  const hasMoved = portsText(before) !== portsText(after);
  return isBack || hasMoved
    ? { ...before.outage, port: "unprobed", otherPorts: undefined }
    : before.outage;
}

export function newOutage(rules: ViewSettings, atMs: number): Outage {
  return { atMs, isExpired: false, port: "unprobed", rules };
}

function isCritical({ service }: ViewMember): boolean {
  return service.checks.values().some(({ state }) => state === "critical");
}

/** Whether a member has a positive weight and accepts traffic for all its services. */
function isFullyServing(member: ViewMember): boolean {
  const { weight, checks } = member.service;
  return weight > 0 && acceptsTraffic(member) &&
    checks.keys().every((name) => acceptsTraffic(member, name));
}

function portsText({ service: { port, ports } }: ViewMember): string {
  return [port, ...[...ports.values()].sort()].join();
}
