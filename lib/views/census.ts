/**
 * The census: the members as an agent's views know them. It adds to each member
 * when it stopped working (`Stop`) and how often it was lost (`flaps.ts`), and it
 * remembers stopped members that the node has forgotten.
 */

import { Deadlines, type Timer } from "../kit/deadlines.ts";
import { type LossRecord, recordAfter } from "./flaps.ts";
import {
  acceptsLessTraffic,
  acceptsTraffic,
  isLost,
  seenStopOf,
  type Stop,
  type ViewMember,
} from "./member.ts";
import type { ViewSettings } from "./settings.ts";

/** The most forgotten members. Beyond this, the oldest are dropped. */
export const FORGOTTEN_MAX = 1_024;

/** An immutable record of what is known about a member. */
export interface CensusEntry extends LossRecord {
  /**
   * The member as the node reports it, if it has failed while this agent heard
   * nobody. `view` is then the member before that failure.
   */
  readonly unbelieved?: ViewMember;
}

export class Census {
  readonly #entries = new Map<string, CensusEntry>();
  readonly #forgotten = new Map<string, ViewMember>();
  readonly #stopped = new Map<string, StoppedMember>();
  /** When each member stopped that is not overdue. */
  readonly #stopTimes = new Deadlines<string>();
  /** The entries of `#stopTimes`, by name. */
  readonly #stopTimeOf = new Map<string, Timer<string>>();
  /** The known members that an operator has released, until they work again. */
  readonly #released = new Set<string>();
  /** For each member that has changed, whether it is new or may have other tags. */
  #changes = new Map<string, boolean>();
  /** Since when this agent has not believed failures; `undefined` while it does. */
  aloneSinceMs: number | undefined;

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
   * Members that the node no longer knows, but that a list may need: they were
   * reaped, or known before the agent restarted.
   */
  get forgotten(): ReadonlyMap<string, ViewMember> {
    return this.#forgotten;
  }

  /** The known and forgotten members that have a `stop`. */
  get stopped(): StoppedMember[] {
    return [...this.#stopped.values()];
  }

  /** When the next member becomes overdue; `Infinity` if none will. */
  get nextOverdueMs(): number {
    return (this.#stopTimes.nextMs() ?? Infinity) + this.rules.viewHoldMs;
  }

  /** Whether a member in `stopped` is overdue. */
  get isAnyOverdue(): boolean {
    return this.#stopped.size > this.#stopTimes.size;
  }

  /** A known or forgotten member. */
  member(name: string): ViewMember | undefined {
    return this.#entries.get(name)?.view ?? this.#forgotten.get(name);
  }

  /** The members that the node knows, followed by the forgotten members. */
  all(): ViewMember[] {
    return [...this.#entries.values()].map(({ view }) => view)
      .concat([...this.#forgotten.values()]);
  }

  /** How many members that the node knows have one of these statuses. */
  count(...statuses: ViewMember["status"][]): number {
    return this.#entries.values().reduce(
      (sum, { view, unbelieved = view }) =>
        sum + Number(statuses.includes(unbelieved.status)),
      0,
    );
  }

  /** Records the new state of a member that the node knows. */
  apply(member: ViewMember, nowMs: number): CensusEntry {
    const forgotten = this.#forgotten.get(member.name);
    const known = this.#entries.get(member.name) ??
      (forgotten && { view: forgotten });
    const seen = known && stopAfter(known.view, member, this.rules, nowMs);
    if (seen !== undefined || isWorking(member)) {
      this.#released.delete(member.name);
    }
    const stop = seen ??
      (this.#released.has(member.name)
        ? undefined
        : unseenStopOf(member, this.rules, nowMs));
    const view = stop === undefined ? member : { ...member, stop };
    const entry = known
      ? recordAfter(known, view, this.rules, nowMs)
      : { view };
    this.setEntry(entry);
    return entry;
  }

  setEntry(entry: CensusEntry): void {
    const { name, tags } = entry.view;
    const hasNewTags = this.#entries.get(name)?.view.tags !== tags;
    this.#forgotten.delete(name);
    this.#entries.set(name, entry);
    this.#changed(name, hasNewTags);
  }

  /** Takes a member that the node does not know. It is kept only if it was seen working. */
  forget(member: ViewMember): void {
    const { name } = member;
    this.#entries.delete(name);
    this.#released.delete(name);
    if (seenStopOf(member) === undefined) this.#forgotten.delete(name);
    else this.#forgotten.set(name, member);
    this.#changed(name, true);
    if (this.#forgotten.size <= FORGOTTEN_MAX) return;
    const [oldest] = this.#forgotten.values();
    if (oldest !== undefined) this.setStop(oldest.name, undefined);
  }

  /** Keeps a known member that is not healthy from getting a `stop` until it has worked again. */
  markReleased(name: string): void {
    const member = this.#entries.get(name)?.view;
    if (member && !isWorking(member)) this.#released.add(name);
  }

  /** Replaces the `stop` of a member. Without one, no list keeps the member. */
  setStop(name: string, stop: Stop | undefined): void {
    const member = this.member(name);
    if (member?.stop === undefined) return;
    const entry = this.#entries.get(name);
    const view = { ...member, stop };
    if (entry === undefined) this.forget(view);
    else this.setEntry({ ...entry, view });
  }

  /**
   * Returns the names of the members that have changed since the last call, each
   * with whether it is new or may have other tags.
   */
  takeChanges(): ReadonlyMap<string, boolean> {
    const changes = this.#changes;
    this.#changes = new Map();
    return changes;
  }

  #changed(name: string, hasNewTags: boolean): void {
    this.#changes.set(name, hasNewTags || this.#changes.get(name) === true);
    const member = this.member(name);
    if (member?.stop === undefined) this.#stopped.delete(name);
    else this.#stopped.set(name, member as StoppedMember);
    this.#stopTimeOf.get(name)?.close();
    if (member?.stop?.isOverdue === false) {
      this.#stopTimeOf.set(name, this.#stopTimes.add(member.stop.atMs, name));
    } else this.#stopTimeOf.delete(name);
  }
}

export interface StoppedMember extends ViewMember {
  readonly stop: Stop;
}

/** The `stop` of a member that has changed from `before` to `after`. */
function stopAfter(
  before: ViewMember,
  after: ViewMember,
  rules: ViewSettings,
  nowMs: number,
): Stop | undefined {
  const hasWeight = after.service.weight > 0;
  const hasStopped = before.service.weight > 0 && acceptsTraffic(before) &&
    (!hasWeight || acceptsLessTraffic(before, after));
  if (hasStopped) {
    return { atMs: nowMs, isOverdue: false, port: "unprobed", rules };
  }
  if (isWorking(after) || before.stop === undefined) return undefined;
  if (before.stop.isUnseen && isLost(after)) return undefined;
  const isBack = isLost(before) && !isLost(after);
  const hasMoved = portsText(before) !== portsText(after);
  return isBack || hasMoved
    ? { ...before.stop, port: "unprobed", otherPorts: undefined }
    : before.stop;
}

/** The `stop` of a live member with a critical check that has no other. */
function unseenStopOf(
  member: ViewMember,
  rules: ViewSettings,
  nowMs: number,
): Stop | undefined {
  const isCritical = member.service.checks.values()
    .some(({ state }) => state === "critical");
  return isCritical && !isLost(member)
    ? { atMs: nowMs, isUnseen: true, isOverdue: true, port: "unprobed", rules }
    : undefined;
}

/** Whether a member accepts traffic for all its services. */
function isWorking(member: ViewMember): boolean {
  const { weight, checks } = member.service;
  return weight > 0 && acceptsTraffic(member) &&
    checks.keys().every((name) => acceptsTraffic(member, name));
}

function portsText({ service: { port, ports } }: ViewMember): string {
  return [port, ...[...ports.values()].sort()].join();
}
