/**
 * The member list of one view. It selects members from `MemberStates`, applies the traffic policy
 * (`judged_members.ts`), and decides when subscribers see a change.
 *
 * How soon a change is published, with the names of the `views.*` settings:
 *
 * | Change to a member                          | Published                           |
 * | ------------------------------------------- | ----------------------------------- |
 * | outage begins, is forgotten or deselected   | immediately                         |
 * | is evicted, or its outage expires           | immediately                         |
 * | its port stops responding                   | immediately if the list retains it, |
 * |                                             | else like a join                    |
 * | joins, returns, has new tags or address     | after `wait_min` without a change,  |
 * |                                             | but after `wait_max` at most        |
 * | returns, but flaps (`flaps.ts`)             | after it has stayed healthy         |
 *
 * A list is **cold** until the agent has joined the cluster: it is empty, and `held` gives the
 * reason. It is **held** while it shows unhealthy members as healthy (`shown.ts`). The hold is
 * derived from the member states and not stored in the list, so a view that is opened during an
 * incident agrees with older views.
 *
 * Operators need the actual state, especially during an incident. So the list also publishes
 * `current`.
 */

import type { Selector } from "../kit/selection.ts";
import type { Census, CensusEntry } from "./census.ts";
import { waitsUntilMs } from "./flaps.ts";
import { JudgedMembers, type Judgement } from "./judged_members.ts";
import {
  acceptsLessTraffic,
  countsAsAnswering,
  isLost,
  portStateOf,
  seenStopOf,
  type ViewMember,
} from "./member.ts";
import {
  byName,
  type Held,
  type ListReader,
  type Published,
  type TrafficStatus,
} from "./published.ts";
import { isHeld, judgedMember, looksSame, shownMember } from "./shown.ts";
import { addressOwnersOf } from "./stopped.ts";
import {
  isKept,
  offerAt,
  type Traffic,
  trafficByRole,
  trafficOf,
} from "./traffic.ts";
import {
  ALONE_REASON,
  keptReason,
  keptText,
  shrinkHoldOf,
} from "./traffic_text.ts";

const LIST_NAMES = ["members", "current", "kept", "forgotten"] as const;
type Content = Omit<Published, "index">;

/** A selected member. */
interface Entry extends CensusEntry {
  readonly isForgotten?: true;
}

const EMPTY: Content = {
  members: [],
  current: [],
  kept: [],
  keptText: "",
  forgotten: [],
  held: undefined,
};

export class StableList {
  readonly #census: Census;
  readonly #selector: Selector;
  readonly #epoch: string;
  /** The selected members, known or forgotten. */
  readonly #selected = new JudgedMembers();
  /** The last published entry, if any, of each member that has changed since. */
  readonly #unpublished = new Map<string, Entry | undefined>();
  /** The names of the members that were retained in the last publication. */
  #keptNames: ReadonlySet<string> = new Set();
  #cold: Held | undefined;
  #published: Published = { ...EMPTY, index: "" };
  #version = 0;
  /** When the oldest unpublished change happened. */
  #changedMs: number | undefined;
  #dueMs = Infinity;
  /** When the next flapping member may return. */
  #returnMs = Infinity;

  /** Builds the list from member states that are already up to date. */
  constructor(
    census: Census,
    selector: Selector,
    epoch: string,
    cold: Held | undefined,
    nowMs: number,
  ) {
    this.#census = census;
    this.#selector = selector;
    this.#epoch = epoch;
    this.#cold = cold;
    for (const member of census.all()) {
      if (selector.hasNameAndTags(member)) {
        this.#selected.set(this.#entryOf(member.name));
      }
    }
    this.publish(nowMs);
  }

  /** What subscribers see now. Each change makes a new value. */
  get published(): Published {
    return this.#published;
  }

  /** Whether the selection has a member, in any status. */
  selects(name: string): boolean {
    return this.#selected.get(name) !== undefined;
  }

  /** Whether the whole list, or the list of its role, retains an unhealthy member. */
  keeps(name: string): boolean {
    return this.#keptNames.has(name);
  }

  /** Implements `LiveView.trafficStatusOf`. */
  trafficStatusOf(
    name: string,
    nowMs: number,
    reader?: ListReader,
  ): TrafficStatus | undefined {
    const members = this.#selected.entries.map((entry) =>
      judgedMember(entry, nowMs)
    );
    const traffic = reader === undefined ? trafficByRole(members) : trafficOf(
      members,
      reader.port === undefined ? undefined : offerAt(reader.port),
    );
    const own = traffic.find(({ member }) => member.name === name);
    return own && statusOf(own, this.#entryOf(name), this.#census, nowMs);
  }

  /**
   * When `handleTimeout` must be called next; `Infinity` if nothing is pending.
   */
  get nextDeadlineMs(): number {
    return Math.min(this.#dueMs, this.#returnMs);
  }

  handleTimeout(nowMs: number): void {
    if (nowMs >= this.nextDeadlineMs) this.publish(nowMs);
  }

  /**
   * Applies the result of `MemberStates.takeChanges`. It may include members outside of the
   * selection.
   */
  update(changes: ReadonlyMap<string, boolean>, nowMs: number): void {
    let hasChanged = false;
    let isUrgent = false;
    for (const [name, hasNewTags] of changes) {
      const member = this.#census.member(name);
      const published: Entry | undefined =
        (this.#unpublished.has(name) ? this.#unpublished : this.#selected).get(
          name,
        );
      // Match the selection again only if tags changed: with many views and
      // hundreds of failures, matching is expensive.
      const isSelected = member !== undefined &&
        (hasNewTags
          ? this.#selector.hasNameAndTags(member)
          : this.selects(name));
      if (!isSelected && !this.#selected.delete(name)) continue;
      if (isSelected) this.#selected.set(this.#entryOf(name));
      this.#unpublished.set(name, published);
      hasChanged = true;
      isUrgent ||= published !== undefined &&
        (!isSelected ||
          !published.isForgotten && !this.#census.entries.has(name) ||
          isWorse(
            published.unbelieved ?? published.view,
            this.#entryOf(name),
          ) ||
          this.keeps(name) &&
            hasLostPort(published.view, member as ViewMember));
    }
    if (isUrgent) this.publish(nowMs);
    else if (hasChanged) this.#schedule(nowMs);
  }

  /** Restarts the quiet period of a pending publication, if there is one. */
  postpone(nowMs: number): void {
    if (this.#changedMs !== undefined) this.#schedule(nowMs);
  }

  /** Ends the cold phase. */
  open(nowMs: number): void {
    if (this.#cold === undefined) return;
    this.#cold = undefined;
    this.publish(nowMs);
  }

  #schedule(nowMs: number): void {
    const { viewWaitMinMs, viewWaitMaxMs } = this.#census.rules;
    this.#changedMs ??= nowMs;
    this.#dueMs = Math.min(
      nowMs + viewWaitMinMs,
      this.#changedMs + viewWaitMaxMs,
    );
  }

  #entryOf(name: string): Entry {
    const { entries, forgotten } = this.#census;
    return entries.get(name) ??
      { view: forgotten.get(name) as ViewMember, isForgotten: true };
  }

  /** Publishes all changes now. */
  publish(nowMs: number): void {
    const judgement = this.#selected.judge(nowMs);
    this.#unpublished.clear();
    this.#changedMs = undefined;
    this.#dueMs = Infinity;
    this.#returnMs = judgement.returnMs;
    const last = this.#published;
    const next = { ...this.#contentOf(judgement, nowMs) };
    // An unchanged list keeps its array, so that subscribers can compare by identity.
    for (const name of LIST_NAMES) {
      if (isSameList(next[name], last[name])) next[name] = last[name];
    }
    if (isSameList(next.current, next.members, looksSame)) {
      next.current = next.members;
    }
    const looksUnchanged = this.#version > 0 && next.held === last.held &&
      (["members", "current", "kept"] as const).every((name) =>
        isSameList(next[name], last[name], looksSame)
      );
    const isUnchanged = looksUnchanged && next.keptText === last.keptText &&
      LIST_NAMES.every((name) => next[name] === last[name]);
    if (isUnchanged) return;
    if (!looksUnchanged) this.#version++;
    this.#published = { ...next, index: `${this.#epoch}-${this.#version}` };
  }

  #contentOf({ all, keptByWhole }: Judgement, nowMs: number): Content {
    const { forgotten, wallMs } = this.#census;
    const isKnown = ({ name }: ViewMember) =>
      forgotten.size === 0 || !forgotten.has(name);
    const current = this.#listOf(
      all.map(({ current }) => current).filter(isKnown),
    );
    if (this.#cold !== undefined) {
      return { ...EMPTY, current, held: this.#cold };
    }

    const keptByRole = all.filter(({ traffic }) => isKept(traffic));
    const kept = new Map(keptByWhole);
    for (const { traffic } of keptByRole) {
      kept.set(traffic.member.name, traffic);
    }
    this.#keptNames = new Set(kept.keys());
    const keptInOrder = [...kept.values()]
      .sort((a, b) => byName(a.member, b.member));
    const hasHealthy = all.some(({ traffic }) => traffic.grade === "A");
    const held = new Set(
      keptByRole.filter(({ traffic }) => isHeld(traffic, hasHealthy)),
    );
    const shown = all.map((each) =>
      held.size > 0 && held.has(each)
        ? shownMember(each.entry, each.traffic, { isShownHealthy: true, nowMs })
        : each.shown
    );
    const hasKept = keptByWhole.size > 0 && this.#selector.hasStatus("alive");
    const isKeptByWhole = ({ name }: ViewMember) =>
      hasKept && keptByWhole.has(name);
    const isMember = (each: ViewMember) =>
      isKnown(each) || each.isHeld || isKeptByWhole(each);
    const isAlone = all.some(({ entry }) => entry.unbelieved !== undefined);
    return {
      members: this.#listOf(shown.filter(isMember)),
      current,
      kept: shown.filter(isKeptByWhole),
      keptText: isAlone ? ALONE_TEXT : keptText(keptInOrder, wallMs),
      forgotten: shown.filter((each) => !isMember(each)),
      held: this.#heldOf(isAlone, [...held].map(({ traffic }) => traffic)),
    };
  }

  /** Describes the hold. The same object is returned while the hold is unchanged. */
  #heldOf(isAlone: boolean, held: readonly Traffic[]): Held | undefined {
    if (!isAlone && held.length === 0) return undefined;
    const { wallMs, aloneSinceMs = 0 } = this.#census;
    const last = this.#published.held;
    const next: Held = isAlone
      ? {
        by: "alone",
        sinceMs: wallMs(aloneSinceMs),
        untilMs: undefined,
        text: ALONE_TEXT,
      }
      : shrinkHoldOf(held, wallMs);
    if (last === undefined || last.by === "cold") return next;
    const isSame = next.text === last.text && next.untilMs === last.untilMs;
    return isSame ? last : { ...next, sinceMs: last.sinceMs };
  }

  /** Keeps the members whose status is selected. */
  #listOf(members: readonly ViewMember[]): ViewMember[] {
    return members.filter(({ status }) => this.#selector.hasStatus(status));
  }
}

/** It names no members, because `/readyz` shows it to unauthenticated clients. */
const ALONE_TEXT = `keeps all its servers ${ALONE_REASON}`;

/** Whether a member's outage has begun or expired, or it was evicted, since it was published. */
function isWorse(
  published: ViewMember,
  { view, unbelieved = view }: CensusEntry,
): boolean {
  const { status, stop } = unbelieved;
  if (acceptsLessTraffic(published, unbelieved)) return true;
  if (status !== "alive" && status !== published.status) return true;
  if (published.stop === undefined || published.stop === stop) return false;
  return stop === undefined
    ? published.tags === view.tags && isLost(published) === isLost(view)
    : stop.isOverdue && !published.stop.isOverdue;
}

/** Whether a port of a member has stopped answering since it was published. */
function hasLostPort(published: ViewMember, member: ViewMember): boolean {
  return [undefined, ...member.stop?.otherPorts?.keys() ?? []].some((port) =>
    countsAsAnswering(portStateOf(published, port)) &&
    !countsAsAnswering(portStateOf(member, port))
  );
}

function statusOf(
  traffic: Traffic,
  entry: CensusEntry,
  census: Census,
  nowMs: number,
): TrafficStatus {
  const { member, state } = traffic;
  const getsTraffic = state === "active";
  const isUnbelieved = entry.unbelieved !== undefined;
  const obstacle = isUnbelieved
    ? "gone"
    : state === "standby"
    ? state
    : traffic.obstacle;
  const kept = getsTraffic && isUnbelieved
    ? ALONE_REASON
    : isKept(traffic) && keptReason(traffic, census.wallMs);
  const returnsMs = waitsUntilMs(entry);
  const flapping = returnsMs > nowMs && entry.flaps?.lost.flapping;
  const addressOwner = addressOwnersOf([member], census).get(member);
  const isUnseen = obstacle === "check" && !entry.loss && !seenStopOf(member);
  const portAnswers = isLost(member) && traffic.port !== undefined &&
    portStateOf(member, traffic.port) === "answers";
  return {
    getsTraffic,
    ...(portAnswers && { portAnswers }),
    ...(obstacle !== undefined && { obstacle }),
    ...(isUnseen && { isUnseen }),
    ...(kept && { kept }),
    ...(addressOwner !== undefined && { addressOwner }),
    ...(flapping && { flapping }),
    ...(flapping && returnsMs < Infinity &&
      { returnsMs: census.wallMs(returnsMs) }),
  };
}

function isSameList(
  a: readonly ViewMember[],
  b: readonly ViewMember[],
  isSame: (a: ViewMember, b: ViewMember) => boolean = Object.is,
): boolean {
  return a.length === b.length &&
    a.every((member, i) => isSame(member, b[i] as ViewMember));
}
