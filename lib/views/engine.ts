/**
 * All views of one agent, as a state machine without I/O or timers.
 * `view_driver.ts` feeds it.
 *
 *     changed members, time ──▶ engine ──▶ one stable list for each selection
 *
 * The engine keeps the census of all members, which the lists share. It also
 * decides when a starting agent has met enough of the cluster to publish its
 * lists.
 *
 * After each call, the driver must read what the lists publish, and ask for
 * `nextDeadlineMs` again.
 */

import { Census, type CensusChange, entryAfter } from "./census.ts";
import type { ViewMember } from "./member.ts";
import type { Held } from "./published.ts";
import type { ViewSettings } from "./settings.ts";
import type { Timed } from "../kit/engine.ts";
import type { Selector } from "../kit/selection.ts";
import { StableList } from "./stable_list.ts";
import { displacedBy, giveUp, neededByRoles } from "./stopped.ts";

export interface ViewEngineOptions {
  readonly rules: ViewSettings;
  readonly startedMs: number;
  /** Converts an instant of the caller's clock to the wall clock. */
  wallMs(nowMs: number): number;
  /** Whether a member that the node has just forgotten was removed by an operator. */
  isPruned?(name: string): boolean;
}

/**
 * A member that has changed, or `undefined` with the name of a member that the
 * node has forgotten.
 */
export type MemberChange = readonly [
  name: string,
  member: ViewMember | undefined,
];

export class ViewEngine implements Timed {
  readonly census: Census;
  readonly #startedMs: number;
  readonly #lists = new Set<StableList>();
  /**
   * Why nothing is published yet; `undefined` once the agent has met the
   * cluster.
   */
  #cold: Held | undefined;
  /** Since when the expected number of members has been known. */
  #metMs: number | undefined;
  #openMs = Infinity;
  readonly #isPruned: (name: string) => boolean;
  /**
   * Until this time, all members of the previous run are remembered, whether or
   * not a list needs them.
   */
  #restoredUntilMs: number | undefined;

  constructor({ rules, startedMs, wallMs, isPruned }: ViewEngineOptions) {
    this.census = new Census(rules, wallMs);
    this.#startedMs = startedMs;
    this.#isPruned = isPruned ?? (() => false);
    this.#cold = {
      by: "cold",
      sinceMs: wallMs(startedMs),
      untilMs: undefined,
      text: `fewer than ${rules.expect} members were seen since the start`,
    };
  }

  /**
   * Adds the members of the agent's previous run. Call it before the first
   * `handleMembers`.
   */
  restore(members: readonly ViewMember[]): void {
    if (members.length === 0) return;
    this.census.remember(members);
    this.#restoredUntilMs = this.#startedMs + this.census.rules.viewHoldMs;
  }

  /**
   * Takes all members in the first call, and the changed members in later
   * calls.
   *
   * @returns the members that have begun to flap, or must now stay out for
   *   longer
   */
  handleMembers(
    changed: Iterable<MemberChange>,
    nowMs: number,
  ): readonly ViewMember[] {
    const { census } = this;
    const { entries, metCount, rules } = census;
    const forgotten = new Map(
      census.forgotten.map((view) => [view.name, { view }]),
    );
    const arrivals: ViewMember[] = [];
    const reaped: ViewMember[] = [];
    const forcedOut: string[] = [];
    const flapping: ViewMember[] = [];
    const changes: CensusChange[] = [];
    for (const [name, member] of changed) {
      const known = entries.get(name);
      if (member === undefined) {
        census.deleteEntry(name);
        if (known === undefined) continue;
        changes.push([name, undefined, true]);
        reaped.push(known.view);
        if (this.#isPruned(name)) forcedOut.push(name);
        continue;
      }
      const before = known?.view.status;
      if (member.status === "alive" && before !== "alive") {
        arrivals.push(member);
      }
      // A failed member cannot leave by itself, so an operator has forced it
      // out.
      if (member.status === "left" && before === "failed") forcedOut.push(name);
      const entry = entryAfter(
        known ?? forgotten.get(name),
        member,
        rules,
        nowMs,
      );
      census.setEntry(name, entry);
      const { lost } = entry.flaps ?? {};
      if (lost?.flapping !== known?.flaps?.lost.flapping && lost?.flapping) {
        flapping.push(lost);
      }
      changes.push([name, entry, known?.view.tags !== member.tags]);
    }
    if (changes.length === 0) return flapping;
    census.keepForgotten(({ name }) => !entries.has(name));
    census.remember(reaped);
    const givenUp = giveUp(census, [
      ...forcedOut,
      ...displacedBy(census, arrivals),
    ]);
    this.#update([...changes, ...givenUp], nowMs);
    if (this.#cold === undefined) return flapping;
    this.#scheduleOpening(nowMs);
    // If enough members are known in the very first call, there is no reason to
    // wait for more.
    if (metCount === 0 && this.#metMs !== undefined) this.#openLists(nowMs);
    return flapping;
  }

  /**
   * Stops keeping members that an operator has removed. The node may no longer
   * know them.
   */
  giveUp(names: readonly string[], nowMs: number): void {
    this.#update(giveUp(this.census, names), nowMs);
  }

  /** Implements `LiveView.release`. */
  release(list: StableList, nowMs: number): void {
    this.giveUp(list.stoppedNames, nowMs);
    list.release(nowMs);
  }

  #update(changes: readonly CensusChange[], nowMs: number): void {
    for (const list of this.#lists) list.update(changes, nowMs);
  }

  /** Drops the forgotten members that neither their role nor an open view needs. */
  #dropUnneeded(nowMs: number): void {
    const { census } = this;
    const before = census.forgotten;
    const isWaiting = this.#restoredUntilMs !== undefined ||
      this.#cold !== undefined;
    if (before.length === 0 || isWaiting) return;
    const needed = new Set(neededByRoles(census));
    for (const { published } of this.#lists) {
      for (const { name } of published.lastServers) needed.add(name);
    }
    census.keepForgotten(({ name }) => needed.has(name));
    if (census.forgotten !== before) this.#update([], nowMs);
  }

  /** Call this after the rules have changed, and then call `handleTimeout`. */
  rulesChanged(nowMs: number): void {
    if (this.#cold !== undefined) this.#scheduleOpening(nowMs);
  }

  /**
   * Sets the time at which the cold lists open. With enough members that is
   * after a quiet moment, because more may be about to join.
   */
  #scheduleOpening(nowMs: number): void {
    const { rules, metCount } = this.census;
    // After `viewHoldMs` any other member is enough. An agent that has met none
    // stays cold, however long it waits.
    this.#openMs = metCount > 1 ? this.#startedMs + rules.viewHoldMs : Infinity;
    if (metCount < rules.expect) {
      this.#metMs = undefined;
      return;
    }
    this.#metMs ??= nowMs;
    this.#openMs = Math.min(
      this.#openMs,
      nowMs + rules.viewWaitMinMs,
      this.#metMs + rules.viewWaitMaxMs,
    );
  }

  handleTimeout(nowMs: number): void {
    if (this.#cold !== undefined && nowMs >= this.#openMs) {
      this.#openLists(nowMs);
    }
    for (const list of this.#lists) list.handleTimeout(nowMs);
    if (nowMs >= (this.#restoredUntilMs ?? Infinity)) {
      this.#restoredUntilMs = undefined;
    }
    this.#dropUnneeded(nowMs);
  }

  #openLists(nowMs: number): void {
    this.#cold = undefined;
    for (const list of this.#lists) list.open(nowMs);
  }

  nextDeadlineMs(): number | undefined {
    let nextMs = Math.min(
      this.#cold === undefined ? Infinity : this.#openMs,
      this.#restoredUntilMs ?? Infinity,
    );
    for (const list of this.#lists) {
      nextMs = Math.min(nextMs, list.nextDeadlineMs);
    }
    return nextMs === Infinity ? undefined : nextMs;
  }

  /**
   * Opens a list for a selection.
   *
   * @param epoch the first part of each index of the list; it must differ for
   *   each call
   */
  open(selector: Selector, epoch: string, nowMs: number): StableList {
    const cold = this.#cold;
    const list = new StableList(this.census, selector, epoch, cold, nowMs);
    this.#lists.add(list);
    return list;
  }

  close(list: StableList): void {
    this.#lists.delete(list);
  }
}
