/**
 * All views of one agent, as a state machine without I/O or timers.
 * `view_driver.ts` feeds it.
 *
 *     member changes, probe results, time ──▶ member states ──▶ one stable list per selection
 *
 * The engine maintains the inputs of the traffic policy (`traffic.ts`). It also implements the
 * policy's last point: an isolated agent, which receives no message from any member, changes no
 * server list.
 *
 *     cold ──has joined the cluster──▶ following ──a member fails, no messages arrive──▶ isolated
 *                                          ▲                                                │
 *                                          └─────────────── a message arrives ──────────────┘
 *
 * While the agent is cold, the lists are empty and marked as held. While it is isolated (`alone` in
 * the API), it ignores failures. In both phases it neither probes ports nor evicts members.
 *
 * After each call, the driver must read what the lists publish, and read `nextDeadlineMs` and
 * `nextDialMs` again.
 */

import type { Timed } from "../kit/engine.ts";
import type { Selector } from "../kit/selection.ts";
import { Census } from "./census.ts";
import { type Dial, Dials, type Replies } from "./dials.ts";
import {
  isLost,
  portStateOf,
  roleOfMember,
  seenStopOf,
  type ViewMember,
} from "./member.ts";
import type { Held } from "./published.ts";
import type { ViewSettings } from "./settings.ts";
import { StableList } from "./stable_list.ts";
import {
  giveUp,
  giveUpDisplaced,
  giveUpOutlived,
  giveUpOverdue,
  markOverdue,
} from "./stopped.ts";

/** In a cluster of two, neither member can tell which of them is isolated. */
const ALONE_MEMBERS_MIN = 3;

export interface ViewEngineOptions {
  readonly rules: ViewSettings;
  readonly startedMs: number;
  /** Converts an instant of the caller's clock to the wall clock. */
  wallMs(nowMs: number): number;
  /** Whether a member that the node has just forgotten was removed by an operator. */
  isPruned?(name: string): boolean;
  /** From 0 to 1. It differs between agents, so that they do not probe at the same moment. */
  readonly phase?: number;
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
  /** The ports that are probed for each list. */
  readonly #ports = new Map<StableList, readonly string[]>();
  readonly #dials: Dials;
  #isSilent = false;
  /** Why nothing is published yet; `undefined` once the agent has joined the cluster. */
  #cold: Held | undefined;
  /** When the expected number of members was reached. */
  #metMs: number | undefined;
  #openMs = Infinity;
  readonly #isPruned: (name: string) => boolean;
  /**
   * Until this time, all members of the previous run are remembered, whether or
   * not a list needs them.
   */
  #restoredUntilMs: number | undefined;

  constructor(
    { rules, startedMs, wallMs, isPruned, phase = 0 }: ViewEngineOptions,
  ) {
    this.census = new Census(rules, wallMs);
    this.#dials = new Dials(() => this.census.entries.size, phase);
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
    for (const member of members) this.census.forget(member);
    this.#restoredUntilMs = this.#startedMs + this.census.rules.viewHoldMs;
  }

  /**
   * Takes all members in the first call, and the changed members in later
   * calls.
   *
   * @returns the members that have begun to flap, or must now be excluded for longer
   */
  handleMembers(
    changed: Iterable<MemberChange>,
    nowMs: number,
  ): readonly ViewMember[] {
    const { census } = this;
    const changes = [...changed];
    const isFirst = census.entries.size === 0;
    if (this.#isCutOffBy(changes)) census.aloneSinceMs ??= nowMs;
    const forcedOut: string[] = [];
    const retagged: (readonly [ViewMember, untilMs: number])[] = [];
    const flapping: ViewMember[] = [];
    for (const [name, member] of changes) {
      const known = census.entries.get(name);
      if (member === undefined) {
        if (known === undefined) continue;
        const { view } = known.unbelieved
          ? census.apply(known.unbelieved, census.aloneSinceMs ?? nowMs)
          : known;
        census.forget(view);
        if (this.#isPruned(name)) forcedOut.push(name);
        continue;
      }
      if (known && this.#isUnbelievable(known.view, member)) {
        census.setEntry({ ...known, unbelieved: member });
        continue;
      }
      // A failed member cannot leave by itself, so an operator has forced it out.
      const before = known?.unbelieved ?? known?.view;
      if (member.status === "left" && before?.status === "failed") {
        forcedOut.push(name);
      }
      if (known && roleOfMember(known.view) !== roleOfMember(member)) {
        retagged.push([known.view, seenStopOf(known.view)?.atMs ?? nowMs]);
      }
      const { lost } = census.apply(member, nowMs).flaps ?? {};
      if (lost?.flapping !== known?.flaps?.lost.flapping && lost?.flapping) {
        flapping.push(lost);
      }
    }
    this.#endAloneIfHeard(nowMs);
    giveUpOutlived(census, retagged);
    giveUpDisplaced(census);
    this.giveUp(forcedOut, nowMs);
    if (this.#cold === undefined || changes.length === 0) return flapping;
    this.#scheduleOpening(nowMs);
    // If enough members are known in the very first call, there is no reason to
    // wait for more.
    if (isFirst && this.#metMs !== undefined) this.#openLists(nowMs);
    return flapping;
  }

  // --- Isolation ------------------------------------------------------------------

  /** Whether the driver must keep calling `handleSilence`, even if no member changes. */
  get hearsNobody(): boolean {
    return this.#isSilent || this.census.aloneSinceMs !== undefined;
  }

  /** Records whether the node has received no message from any member for a while. */
  handleSilence(isSilent: boolean, nowMs: number): void {
    this.#isSilent = isSilent && this.#mayBeAlone;
    this.#endAloneIfHeard(nowMs);
    this.#update(nowMs);
  }

  get #mayBeAlone(): boolean {
    return this.census.rules.viewAlonePercent < 100;
  }

  /** Whether members fail in these changes while the agent has contact with no other member. */
  #isCutOffBy(changes: readonly MemberChange[]): boolean {
    const { census } = this;
    const failures =
      changes.filter(([name, member]) =>
        member?.status === "failed" &&
        census.entries.get(name)?.view.status === "alive"
      ).length;
    if (failures === 0 || !this.#mayBeAlone) return false;
    const alive = census.count("alive");
    return alive >= ALONE_MEMBERS_MIN &&
      (this.#isSilent || alive - failures === 1);
  }

  #isUnbelievable(before: ViewMember, after: ViewMember): boolean {
    return this.census.aloneSinceMs !== undefined && !isLost(before) &&
      !before.service.isDraining && after.status === "failed";
  }

  #endAloneIfHeard(nowMs: number): void {
    const { census } = this;
    if (census.aloneSinceMs === undefined) return;
    const isAlone = this.#isSilent || census.count("alive") <= 1;
    if (isAlone && this.#mayBeAlone) return;
    census.aloneSinceMs = undefined;
    markOverdue(census, nowMs);
    for (const { unbelieved } of census.entries.values()) {
      if (unbelieved !== undefined) census.apply(unbelieved, nowMs);
    }
  }

  // --- Port probes ----------------------------------------------------------------

  get #isFollowing(): boolean {
    return this.#cold === undefined && !this.hearsNobody;
  }

  /** When `takeProbes` next returns a probe; `Infinity` if none is scheduled. */
  get nextDialMs(): number {
    return this.#isFollowing ? this.#dials.nextMs : Infinity;
  }

  /** Whether any port is still waiting for the result of its first probe. */
  get isAnyUntried(): boolean {
    return this.#isFollowing && this.#dials.isAnyUntried;
  }

  /** The probes to start now. Pass each to `handleProbeResults` when it has ended. */
  takeDials(nowMs: number): readonly Dial[] {
    return this.#isFollowing ? this.#dials.take(nowMs) : [];
  }

  handleDials(
    ended: readonly (readonly [Dial, Replies])[],
    nowMs: number,
  ): void {
    for (const [dial, replies] of ended) {
      const state = this.#dials.end(
        dial,
        this.#isFollowing ? replies : { service: "unknown" },
        nowMs,
      );
      const member = this.census.member(dial.name);
      if (member?.stop === undefined || state === undefined) continue;
      if (state === portStateOf(member, dial.port)) continue;
      const { stop, service } = member;
      this.census.setStop(
        dial.name,
        dial.port === undefined || dial.port === service.port
          ? { ...stop, port: state }
          : {
            ...stop,
            otherPorts: new Map(stop.otherPorts).set(dial.port, state),
          },
      );
    }
    this.#update(nowMs);
  }

  /** Sets the ports that are probed for a list, as in `OpenOptions.ports`. */
  usePorts(list: StableList, ports: readonly string[], nowMs: number): void {
    if (ports.length === 0) this.#ports.delete(list);
    else this.#ports.set(list, ports);
    for (const { name } of this.census.stopped) this.#planDials(name, nowMs);
  }

  /** Probes a member only on the ports of the lists that select it. */
  #planDials(name: string, nowMs: number): void {
    const { census } = this;
    const member = census.rules.viewPortProbes
      ? census.member(name)
      : undefined;
    const ports = member?.stop === undefined
      ? []
      : [...this.#ports].flatMap(([list, ports]) =>
        list.selects(name) ? ports : []
      );
    this.#dials.follow(name, member, ports, nowMs);
  }

  // --- Operators ------------------------------------------------------------------

  /** Evicts members that an operator has removed. They need not be in the node's member table. */
  giveUp(names: readonly string[], nowMs: number): void {
    giveUp(
      this.census,
      names.flatMap((name) => this.census.member(name) ?? []),
    );
    this.#update(nowMs);
  }

  /**
   * Implements `LiveView.release`.
   *
   * @returns the names of the members that lists could have retained until now
   */
  release(list: StableList, nowMs: number): string[] {
    const { census } = this;
    const names = census.all().map(({ name }) => name).filter((name) =>
      list.selects(name)
    );
    for (const name of names) {
      const known = census.entries.get(name);
      const entry = known?.unbelieved
        ? census.apply(known.unbelieved, nowMs)
        : known;
      census.markReleased(name);
      if (entry?.flaps === undefined) continue;
      census.setEntry({
        ...entry,
        flaps: { ...entry.flaps, isForgiven: true },
      });
    }
    const stopped = names.filter((name) => census.member(name)?.stop);
    this.giveUp(stopped, nowMs);
    list.open(nowMs);
    for (const each of this.#lists) each.publish(nowMs);
    return stopped;
  }

  /** Call this after the settings have changed, and then call `handleTimeout`. */
  rulesChanged(nowMs: number): void {
    const { census } = this;
    for (const { name, stop } of census.stopped) {
      const isOverdue = stop.isUnseen ||
        nowMs >= stop.atMs + census.rules.viewHoldMs;
      census.setStop(name, { ...stop, isOverdue });
    }
    this.#update(nowMs);
    if (this.#cold !== undefined) this.#scheduleOpening(nowMs);
  }

  // --- Lists and time -------------------------------------------------------------

  /** Propagates the changed member states to the lists and the probe scheduler. */
  #update(nowMs: number): void {
    const changes = this.census.takeChanges();
    for (const list of this.#lists) list.update(changes, nowMs);
    for (const name of changes.keys()) this.#planDials(name, nowMs);
  }

  /**
   * Schedules the end of the cold phase. Once enough members are known, it ends after a quiet
   * period, because more members may be about to join.
   */
  #scheduleOpening(nowMs: number): void {
    const { rules } = this.census;
    const metCount = this.census.count("alive", "leaving", "left");
    // After `viewHoldMs` any other member is enough. An agent that has seen no other member stays
    // cold, however long it waits.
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

  /**
   * Restarts the quiet period, because more members are about to arrive. Otherwise a slow agent
   * would publish a list after each slice of a large push/pull, and its subscribers would delay the
   * next slice.
   */
  postpone(nowMs: number): void {
    for (const list of this.#lists) list.postpone(nowMs);
    if (this.#cold !== undefined) this.#scheduleOpening(nowMs);
  }

  handleTimeout(nowMs: number): void {
    if (this.#cold !== undefined && nowMs >= this.#openMs) {
      this.#openLists(nowMs);
    }
    if (nowMs >= (this.#restoredUntilMs ?? Infinity)) {
      this.#restoredUntilMs = undefined;
    }
    if (this.census.aloneSinceMs === undefined) markOverdue(this.census, nowMs);
    this.#update(nowMs);
    for (const list of this.#lists) list.handleTimeout(nowMs);
    if (!this.#isFollowing || this.#restoredUntilMs !== undefined) return;
    giveUpOverdue(
      this.census,
      (name) => this.#lists.values().some((list) => list.keeps(name)),
    );
    this.#update(nowMs);
  }

  #openLists(nowMs: number): void {
    this.#cold = undefined;
    for (const list of this.#lists) list.open(nowMs);
  }

  nextDeadlineMs(): number | undefined {
    let nextMs = Math.min(
      this.#cold === undefined ? Infinity : this.#openMs,
      this.#restoredUntilMs ?? Infinity,
      this.census.aloneSinceMs === undefined
        ? this.census.nextOverdueMs
        : Infinity,
    );
    for (const list of this.#lists) {
      nextMs = Math.min(nextMs, list.nextDeadlineMs);
    }
    return nextMs === Infinity ? undefined : nextMs;
  }

  /**
   * Opens a list for a selection. It uses the `port` tag, until `usePorts`.
   *
   * @param epoch the first part of each index of the list; it must differ for
   *   each call
   */
  open(selector: Selector, epoch: string, nowMs: number): StableList {
    const cold = this.#cold;
    const list = new StableList(this.census, selector, epoch, cold, nowMs);
    this.#lists.add(list);
    this.usePorts(list, [""], nowMs);
    return list;
  }

  close(list: StableList, nowMs: number): void {
    this.#lists.delete(list);
    this.usePorts(list, [], nowMs);
  }
}
