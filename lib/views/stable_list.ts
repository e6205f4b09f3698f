/**
 * The stabilised list of one view.
 *
 * Programs act on this list: they route requests, write configuration files and
 * raise alarms. A list that is wrong for a moment makes them do harm, and the
 * usual reason for a wrong list is that the agent itself was cut off, or has
 * just started. So the list does not always follow the members:
 *
 *                 the cluster was met              too many members are lost
 *        cold ───────────────────────────▶ open ───────────────────────────▶ held
 *          │                               ▲  ▲                               │
 *          └───────────────────────────────┘  └───────────────────────────────┘
 *            `hold` passed, or released         enough of them return,
 *                                               `hold` passed, or released
 *
 * - **cold**: the agent has started and has not met the cluster. The list is
 *   empty and says so.
 * - **open**: all changes are published.
 * - **held**: losses are held back, so the lost members are shown as they were.
 *   All other changes are published.
 *
 * Neither cold nor held times out if that would leave an empty list. A list
 * stays cold while the agent has met no other member. It stays held while none
 * of its members works, or while the agent has lost all other members.
 *
 * People who look at the cluster need the real state, above all in an incident.
 * So the list also publishes `current`, which is never held back.
 *
 * How soon a change is published, with the names of the settings `views.*`:
 *
 * | Change                                      | Published                          |
 * | ------------------------------------------- | ---------------------------------- |
 * | leaves, drains, is forgotten or deselected  | immediately                        |
 * | is lost: fails, is unreachable or critical  | immediately, unless held back      |
 * | joins, returns, has new tags or address     | after `wait_min` without a change, |
 * |                                             | but after `wait_max` at most       |
 * | returns, but flaps (`census.ts`)            | after it has stayed healthy        |
 *
 * Too many members are lost if one of two shares exceeds its limit
 * (`guard.ts`). Members that leave or drain count in neither.
 *
 *     shrink:  losses of this view within `shrink_window`
 *              / (these losses + members of this view that accept traffic);
 *              also computed within each role
 *     alone:   members of the cluster that failed within `hold`
 *              / (these failures + live members of the cluster)
 *
 * The first share detects a group of members that vanishes at once. The second
 * also detects the slow case: an agent that is cut off declares the others dead
 * one by one, over minutes.
 *
 * These rules give two guarantees:
 *
 * 1. When losses are published, at most `shrink_percent` of the members that
 *    were live in any list of the last `shrink_window` are lost. Members that
 *    left or drained are not counted.
 * 2. A loss is published at most `hold` after it was noticed, unless the list
 *    would be empty. This overrides rule 1, whose percentage then counts from
 *    the remaining members.
 *
 * So in a network partition, an agent on the larger side publishes the failures
 * of the others, and an agent on the smaller side publishes at most the first
 * half. `traffic.ts` decides which listed members get traffic.
 */

import { defined } from "../kit/assert.ts";
import type { Census, CensusChange, CensusEntry } from "./census.ts";
import { Guards } from "./guard.ts";
import { acceptsTraffic, type ViewMember } from "./member.ts";
import {
  byName,
  type Held,
  type ListReader,
  type Published,
  type TrafficStatus,
} from "./published.ts";
import {
  isKeptByFloor,
  isKnownToWork,
  offerAt,
  trafficByRole,
  trafficOf,
} from "./traffic.ts";
import {
  hasDeparted,
  isFailing,
  keepFlappingOut,
  type ListItem,
  trafficStatusIn,
} from "./list_item.ts";
import type { Selector } from "../kit/selection.ts";

const LIST_NAMES = ["members", "current", "lastServers", "forgotten"] as const;
type Lists = Pick<Published, typeof LIST_NAMES[number]>;

export class StableList {
  readonly #census: Census;
  readonly #selector: Selector;
  readonly #epoch: string;
  readonly #items = new Map<string, ListItem>();
  /**
   * A cache: the census's forgotten members when we last read them, and the
   * selected ones among them.
   */
  #forgotten: Record<"all" | "selected", readonly ViewMember[]> = {
    all: [],
    selected: [],
  };
  #cold: Held | undefined;
  readonly #guards: Guards;
  #published: Published;
  #version = 1;
  /** When the oldest unpublished change happened. */
  #changedMs: number | undefined;
  #dueMs = Infinity;
  /** When the next flapping member may return. */
  #returnMs = Infinity;
  /** When the list was last released. Flaps up to that time no longer count. */
  #releasedMs = -Infinity;

  /** Builds the list from a census that is already up to date. */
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
    this.#guards = new Guards(census);
    this.#published = {
      index: `${epoch}-1`,
      members: [],
      current: [],
      lastServers: [],
      forgotten: [],
      held: undefined,
    };
    this.#replay(nowMs);
    this.#version = 1;
    this.#published = { ...this.#published, index: `${epoch}-1` };
  }

  /** What readers see now. Each change makes a new value. */
  get published(): Published {
    return this.#published;
  }

  /** Implements `LiveView.trafficStatusOf`. */
  trafficStatusOf(
    name: string,
    nowMs: number,
    reader?: ListReader,
  ): TrafficStatus | undefined {
    const item = this.#items.get(name);
    if (item === undefined) return undefined;
    const all = this.#all();
    const traffic = reader === undefined ? trafficByRole(all) : trafficOf(
      all,
      reader.port === undefined ? undefined : offerAt(reader.port),
    );
    const own = defined(
      traffic.find(({ member }) => member.name === name),
      "each item is in the list",
    );
    return trafficStatusIn(
      item,
      own,
      this.#guards.heldFor(item, nowMs),
      this.#census,
    );
  }

  /**
   * The names of the selected members that have stopped working, and so could
   * be kept as last servers.
   */
  get stoppedNames(): string[] {
    return this.#all().filter(({ stoppedMs }) => stoppedMs !== undefined)
      .map(({ name }) => name);
  }

  /**
   * The selected members in any status as readers see them, in the order of
   * `#items`, followed by the forgotten members.
   */
  #all(): ViewMember[] {
    const { forgotten } = this.#census;
    if (this.#forgotten.all !== forgotten) {
      const selected = forgotten.filter((view) => this.#selects({ view }));
      this.#forgotten = { all: forgotten, selected };
    }
    return [...this.#items.values()].map(({ shown, entry }) =>
      shown ?? entry.view
    ).concat(this.#forgotten.selected);
  }

  /**
   * When `handleTimeout` must be called next; `Infinity` if nothing is pending.
   */
  get nextDeadlineMs(): number {
    return Math.min(this.#dueMs, this.#returnMs, this.#guards.endMs);
  }

  handleTimeout(nowMs: number): void {
    if (nowMs >= this.nextDeadlineMs) this.#publish(nowMs);
  }

  /**
   * Applies changes of the census. They may include members outside of the
   * selection.
   */
  update(changes: readonly CensusChange[], nowMs: number): void {
    // Even a member outside of the selection can end a hold, or displace a
    // forgotten member.
    let hasChanged = this.#guards.isHeldWithoutEnd ||
      this.#forgotten.all !== this.#census.forgotten;
    let isUrgent = false;
    for (const [name, entry, hasNewTags] of changes) {
      const item = this.#items.get(name);
      // Match the selection again only if tags changed: with many views and
      // hundreds of failures, matching is expensive.
      const isSelected = entry !== undefined &&
        (hasNewTags ? this.#selects(entry) : item !== undefined);
      if (isSelected) {
        hasChanged = true;
        if (item === undefined) this.#items.set(name, { entry });
        else {
          item.entry = entry;
          isUrgent ||= hasDeparted(item);
        }
      } else if (item !== undefined) {
        hasChanged = true;
        isUrgent ||= item.shown !== undefined;
        this.#items.delete(name);
      }
    }
    if (isUrgent) this.#publish(nowMs);
    else if (hasChanged) this.#schedule(nowMs);
  }

  open(nowMs: number): void {
    if (this.#cold === undefined) return;
    this.#cold = undefined;
    this.#publish(nowMs);
  }

  /**
   * Publishes the members as they are. Losses that were held back are accepted,
   * and flapping members are let in.
   */
  release(nowMs: number): void {
    const { held } = this.#published;
    const isAnyKeptOut = [...this.#items.values()].some(({ isKeptOut }) =>
      isKeptOut
    );
    if (this.#cold === undefined && (held !== undefined || isAnyKeptOut)) {
      this.#releasedMs = nowMs;
      this.#guards.release(nowMs);
    }
    this.#cold = undefined;
    this.#publish(nowMs);
  }

  /**
   * Replays the losses of the last `viewHoldMs`, so that a view opened during
   * an incident shows what it would show if it had been open before.
   */
  #replay(nowMs: number): void {
    const { entries, rules: { viewHoldMs } } = this.#census;
    const fromMs = this.#cold === undefined ? nowMs - viewHoldMs : Infinity;
    const lost: CensusEntry[] = [];
    for (const [name, entry] of entries) {
      if (!this.#selects(entry)) continue;
      const { loss } = entry;
      const isRecent = loss !== undefined && loss.atMs > fromMs;
      this.#items.set(name, { entry: isRecent ? loss.before : entry });
      if (isRecent) lost.push(entry);
    }
    const losses = [...Map.groupBy(lost, ({ loss }) => loss?.atMs ?? nowMs)]
      .sort(([a], [b]) => a - b);
    this.#publish(losses[0]?.[0] ?? nowMs);
    for (const [atMs, together] of losses) {
      const changes = together.map((entry): CensusChange => [
        entry.view.name,
        entry,
        false,
      ]);
      this.update(changes, atMs);
    }
  }

  #selects(entry: CensusEntry): boolean {
    return this.#selector.hasNameAndTags(entry.view);
  }

  #schedule(nowMs: number): void {
    const { viewWaitMinMs, viewWaitMaxMs } = this.#census.rules;
    this.#changedMs ??= nowMs;
    this.#dueMs = Math.min(
      nowMs + viewWaitMinMs,
      this.#changedMs + viewWaitMaxMs,
    );
  }

  #publish(nowMs: number): void {
    this.#changedMs = undefined;
    this.#dueMs = Infinity;
    const items = [...this.#items.values()];
    const held = this.#cold ?? this.#update(items, nowMs);
    const last = this.#published;
    const lists = this.#listsOf(items);
    // An unchanged list keeps its array, so that readers can compare by
    // identity.
    const reused = (name: keyof Lists) =>
      isSameList(lists[name], last[name]) ? last[name] : lists[name];
    const members = reused("members");
    const next = {
      members,
      current: isSameList(lists.current, members) ? members : reused("current"),
      lastServers: reused("lastServers"),
      forgotten: reused("forgotten"),
    };
    const isSame = held === last.held &&
      LIST_NAMES.every((name) => isSameList(next[name], last[name]));
    if (isSame) return;
    const index = `${this.#epoch}-${++this.#version}`;
    this.#published = { index, ...next, held };
  }

  #listsOf(items: readonly ListItem[]): Lists {
    const all = this.#all();
    const traffic = trafficByRole(all);
    const getsTraffic = (i: number) => traffic[i]?.state === "active";
    const currentList = () =>
      this.#listOf(
        items.map(({ entry }, i) =>
          withTrafficFlag(entry.view, getsTraffic(i))
        ),
      );
    if (this.#cold !== undefined) {
      return {
        members: [],
        current: currentList(),
        lastServers: [],
        forgotten: [],
      };
    }
    const shown = all.map((member, i) =>
      withTrafficFlag(member, getsTraffic(i))
    );
    // Usually some server works. The floor then keeps none, and we skip a
    // second pass over thousands of members.
    const hasServer = traffic.some((each) =>
      each.port !== undefined && isKnownToWork(each)
    );
    const lastServers = hasServer || !this.#selector.hasStatus("alive")
      ? []
      : trafficOf(shown, offerAt("")).filter(isKeptByFloor).map(({ member }) =>
        member
      );
    const isLast = new Set(lastServers);
    const { kept = [], others = [] } = Object.groupBy(
      shown.slice(items.length),
      (member) => isLast.has(member) ? "kept" : "others",
    );
    const members = this.#listOf(shown.slice(0, items.length).concat(kept));
    const isCurrent = kept.length === 0 &&
      items.every(({ entry, shown }) => entry.view === shown);
    return {
      members,
      current: isCurrent ? members : currentList(),
      lastServers: lastServers.sort(byName),
      forgotten: others,
    };
  }

  /**
   * Updates what readers see of each member.
   *
   * @returns why losses are held back, if any are
   */
  #update(items: readonly ListItem[], nowMs: number): Held | undefined {
    this.#returnMs = keepFlappingOut(items, {
      percentMax: this.#census.rules.viewShrinkPercent,
      forgivenMs: this.#releasedMs,
      nowMs,
    });
    const held = this.#guards.evaluate(items, nowMs);
    for (const item of items) this.#show(item, nowMs);
    return held;
  }

  #show(item: ListItem, nowMs: number): void {
    const { entry: { view, loss, flaps }, shown, isKeptOut } = item;
    if (loss !== undefined && shown && this.#guards.heldFor(item, nowMs)) {
      const before = isFailing(item) ? shown : loss.before.view;
      item.shown = before.isHeld
        ? before
        : { ...before, isHeld: true, stoppedMs: view.stoppedMs };
      return;
    }
    if (isFailing(item)) item.lostMs = nowMs;
    else if (loss === undefined && !isKeptOut) item.lostMs = undefined;
    item.shown = isKeptOut && flaps !== undefined ? flaps.lost : view;
  }

  /** Keeps the members whose status is selected, and sorts them by name. */
  #listOf(members: readonly ViewMember[]): ViewMember[] {
    return members.filter(({ status }) => this.#selector.hasStatus(status))
      .sort(byName);
  }
}

function isSameList(
  a: readonly ViewMember[],
  b: readonly ViewMember[],
): boolean {
  return a.length === b.length && a.every((member, i) => member === b[i]);
}

/**
 * Caches the results of `withTrafficFlag`, because lists compare members by
 * identity.
 */
const flaggedCopies = new WeakMap<ViewMember, ViewMember>();

/**
 * Returns the member itself, or a copy with `getsTraffic` set if that differs
 * from what its own state suggests.
 */
function withTrafficFlag(member: ViewMember, getsTraffic: boolean): ViewMember {
  if (getsTraffic === acceptsTraffic(member)) return member;
  const known = flaggedCopies.get(member) ?? { ...member, getsTraffic };
  flaggedCopies.set(member, known);
  return known;
}
