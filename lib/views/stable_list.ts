/**
 * The list of one view, stabilised.
 *
 * Programs act on this list: they route requests, write configuration files and
 * raise alarms. A list that is wrong for a moment makes them do harm, and the usual
 * reason for a wrong list is that the agent itself was cut off, or has just
 * started. So the list does not always follow the members:
 *
 *                 the cluster was met              too many members are lost
 *        cold ───────────────────────────▶ open ───────────────────────────▶ held
 *          │                               ▲  ▲                               │
 *          └───────────────────────────────┘  └───────────────────────────────┘
 *            `hold` passed, or released         enough of them return,
 *                                               `hold` passed, or released
 *
 * Time alone ends neither state if nothing would be left: a list stays cold while the agent has
 * met no other member, and held while no member of it works or the agent has lost all others.
 *
 * - **cold**: the agent has started and not met the cluster. The list is empty and
 *   says so.
 * - **open**: all changes are published.
 * - **held**: losses are held back, so these members stay as they were. All other
 *   changes are published.
 *
 * People who look at the cluster need the opposite: what is known now, above all in an
 * incident. So a list that is cold or held has the members as they are beside it.
 *
 * How soon a change is published, with the names of the settings `views.*`:
 *
 * | Change                                      | Published                         |
 * | ------------------------------------------- | --------------------------------- |
 * | leaves, drains, is forgotten or deselected  | immediately                       |
 * | is lost: fails, is unreachable or critical  | immediately, unless held back     |
 * | joins, returns, has new tags or address     | after a quiet moment, `wait_min`, |
 * |                                             | but after `wait_max` at most      |
 * | returns, but flaps (`census.ts`)            | when it has been healthy for a while |
 *
 * Too many members are lost if a share is exceeded. Members that leave or drain count
 * nowhere.
 *
 *     shrink:  losses of this view within `shrink_window`
 *              / (those + members of this view that take work);
 *              also among the members of each role
 *     alone:   failures of all members of the cluster, within `hold`
 *
 * The first guard sees a group of members vanish. The second one also sees the slow
 * case: an agent without any contact finds the others dead one by one, for minutes.
 *
 * What follows from these rules:
 *
 * 1. When losses are published, all but `shrink_percent` of the members that
 *    were live in any list of the last `shrink_window` are still live, not
 *    counting those that left or drained.
 * 2. A loss is published at most `hold` after it was noticed, unless nothing
 *    would be left. This may break rule 1. The members that are left are then the new whole.
 *
 * So in a cut, an agent on the larger side publishes the failures of the others, and one on the
 * smaller side the first half at most. `traffic.ts` decides who of them gets traffic.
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
  /** The forgotten members of the census at the last look, and those that are selected. */
  #forgotten: Record<"all" | "selected", readonly ViewMember[]> = {
    all: [],
    selected: [],
  };
  #cold: Held | undefined;
  readonly #guards: Guards;
  #published: Published;
  #version = 1;
  /** The first change that is not published yet, ms. */
  #changedMs: number | undefined;
  #dueMs = Infinity;
  /** When a member that flaps may return, ms. */
  #returnMs = Infinity;
  /** When the list was last released, ms. Members that flapped until then are forgiven. */
  #releasedMs = -Infinity;

  /** @param census already up to date */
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

  /** As `LiveView.trafficStatusOf`. */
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

  /** The names of the selected members that the floor of some list may keep. */
  get stoppedNames(): string[] {
    return this.#all().filter(({ stoppedMs }) => stoppedMs !== undefined)
      .map(({ name }) => name);
  }

  /** The selected members as readers see them, in any status, and then the forgotten ones. */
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

  /** When `handleTimeout` has work, ms; `Infinity` if nothing is pending. */
  get nextDeadlineMs(): number {
    return Math.min(this.#dueMs, this.#returnMs, this.#guards.endMs);
  }

  handleTimeout(nowMs: number): void {
    if (nowMs >= this.nextDeadlineMs) this.#publish(nowMs);
  }

  /** Takes changes of the census, also of members that are not selected. */
  update(changes: readonly CensusChange[], nowMs: number): void {
    // Members outside of the selection can end a hold, and can replace forgotten ones.
    let hasChanged = this.#guards.isHeldWithoutEnd ||
      this.#forgotten.all !== this.#census.forgotten;
    let isUrgent = false;
    for (const [name, entry, hasNewTags] of changes) {
      const item = this.#items.get(name);
      // Comparing again is too much work when hundreds fail, and views are many.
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
   * Publishes the members as they are. Losses that were held back are then accepted, and
   * members that flap are forgiven.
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
   * Repeats the losses of the last `viewHoldMs`, so that a view opened during an
   * incident shows what it would show if it had been open before.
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
    // A list that is as before stays the same array, so that readers can compare quickly.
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
    // The usual case, which saves a second decision about thousands of members.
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

  /** Updates what readers see of each member. @returns why losses are held back, if any are */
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

  /** Members in the order of the list, without those of other statuses. */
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

/** By the members without a note. A list stays the same as long as its members do. */
const flaggedCopies = new WeakMap<ViewMember, ViewMember>();

/** A member with a note if readers do the opposite of what it says. */
function withTrafficFlag(member: ViewMember, getsTraffic: boolean): ViewMember {
  if (getsTraffic === acceptsTraffic(member)) return member;
  const known = flaggedCopies.get(member) ?? { ...member, getsTraffic };
  flaggedCopies.set(member, known);
  return known;
}
