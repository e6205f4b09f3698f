/**
 * All views of one agent, as a state machine without I/O or timers.
 * `view_driver.ts` feeds it.
 *
 *     member changes, probe results, time ──▶ member states ──▶ one stable list per selection
 *
 * The engine maintains the inputs of the traffic policy (`traffic.ts`). It also implements the
 * policy's last point: an isolated agent, which receives no message from any member, keeps its
 * servers.
 *
 *     cold ──has joined the cluster──▶ following ──a member fails, no messages arrive──▶ isolated
 *                                          ▲                                                │
 *                                          └─────────────── a message arrives ──────────────┘
 *
 * While the agent is cold, the lists are empty and marked as held. While it is isolated (`alone` in
 * the API), it ignores failures, until some ports respond and others do not. In both phases no
 * outage expires. The cold phase ends after the first probes, so that the first lists have no
 * servers that died while the agent was down.
 *
 * After each call, the driver must read what the lists publish, and read `nextDeadlineMs` and
 * `nextProbeMs` again.
 */

import type { Timed } from "../kit/engine.ts";
import type { Selector } from "../selection/selection.ts";
import { MemberStates, newOutage } from "./member_states.ts";
import {
  PORT_PROBE_TIMEOUT_MS,
  type PortProbe,
  PortProbeScheduler,
  type PortReplies,
} from "./port_probes.ts";
import {
  isAgentDown,
  observedOutageOf,
  type PortState,
  portStateOf,
  roleOfMember,
  type ViewMember,
} from "./member.ts";
import type { Held } from "./published.ts";
import type { ViewSettings } from "./settings.ts";
import { StableList } from "./stable_list.ts";
import {
  evict,
  evictDisplaced,
  evictExpired,
  evictOlderOutages,
  markExpired,
} from "./eviction.ts";

/** In a cluster of two, neither member can tell which of them is isolated. */
const ISOLATION_MEMBERS_MIN = 3;

export interface ViewEngineOptions {
  readonly rules: ViewSettings;
  readonly startedMs: number;
  /** Converts an instant of the caller's clock to the wall clock. */
  wallMs(nowMs: number): number;
  /** Whether a member that the node has just forgotten was removed by an operator. */
  isPruned?(name: string): boolean;
  /** What the cluster says about a restored member that the node does not list. */
  departureOf?(name: string): "left" | "pruned" | undefined;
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
  readonly memberStates: MemberStates;
  readonly #startedMs: number;
  readonly #lists = new Set<StableList>();
  /** The ports that are probed for each list. */
  readonly #ports = new Map<StableList, readonly string[]>();
  readonly #probes: PortProbeScheduler;
  #isSilent = false;
  /** Whether this isolation began with all members failing at once. Their ports are not probed. */
  #isSudden = false;
  /** When the last member failed in this isolation. The hold of the ignored failures begins then. */
  #lastFailureMs = 0;
  /** Whether a port probe has failed in this isolation. */
  #hasFailedProbe = false;
  /** Why nothing is published yet; `undefined` once the agent has joined the cluster. */
  #cold: Held | undefined;
  /** When the expected number of members was reached. */
  #expectReachedMs: number | undefined;
  #openMs = Infinity;
  readonly #isPruned: (name: string) => boolean;
  readonly #departureOf: ViewEngineOptions["departureOf"];
  /**
   * Until this time, no restored member is evicted, whether or not a list needs
   * it.
   */
  #restoredUntilMs: number | undefined;

  constructor(
    { rules, startedMs, wallMs, isPruned, departureOf, phase = 0 }:
      ViewEngineOptions,
  ) {
    this.memberStates = new MemberStates(rules, wallMs);
    this.#probes = new PortProbeScheduler(
      () => this.memberStates.entries.size,
      phase,
    );
    this.#startedMs = startedMs;
    this.#isPruned = isPruned ?? (() => false);
    this.#departureOf = departureOf;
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
    for (const member of members) this.memberStates.forget(member);
    this.#restoredUntilMs = this.#startedMs +
      this.memberStates.rules.viewHoldMs;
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
    const { memberStates } = this;
    const changes = [...changed];
    const isFirst = memberStates.entries.size === 0;
    if (
      memberStates.isolatedSinceMs === undefined && this.#isCutOffBy(changes)
    ) {
      memberStates.isolatedSinceMs = nowMs;
      this.#isSudden = !this.#isSilent;
    }
    const forcedOut: string[] = [];
    const retagged: (readonly [ViewMember, untilMs: number])[] = [];
    const flapping: ViewMember[] = [];
    for (const [name, member] of changes) {
      const known = memberStates.entries.get(name);
      if (member === undefined) {
        if (known === undefined) continue;
        const { view } = known.ignoredFailure
          ? memberStates.apply(
            known.ignoredFailure,
            memberStates.isolatedSinceMs ?? nowMs,
          )
          : known;
        memberStates.forget(view);
        // A restored member that is forced to leave is removed at once.
        const isForced = view.isRestored && this.#departureOf?.(name);
        if (isForced || this.#isPruned(name)) forcedOut.push(name);
        continue;
      }
      if (known && this.#shouldIgnoreFailure(known.view, member)) {
        if (!known.ignoredFailure) this.#lastFailureMs = nowMs;
        memberStates.setEntry({ ...known, ignoredFailure: member });
        continue;
      }
      // A member that we saw fail cannot leave by itself, so an operator has forced it out.
      const before = known?.ignoredFailure ?? known?.view;
      const hadFailed = before?.status === "failed" && !before.isRestored;
      if (member.status === "left" && hadFailed) forcedOut.push(name);
      if (known && roleOfMember(known.view) !== roleOfMember(member)) {
        retagged.push([
          known.view,
          observedOutageOf(known.view)?.atMs ?? nowMs,
        ]);
      }
      const { failedState } = memberStates.apply(member, nowMs).flaps ?? {};
      if (
        failedState?.flapping !== known?.flaps?.failedState.flapping &&
        failedState?.flapping
      ) {
        flapping.push(failedState);
      }
    }
    this.#endIsolationIfReconnected(nowMs);
    evictOlderOutages(memberStates, retagged);
    evictDisplaced(memberStates);
    this.evict(forcedOut, nowMs);
    if (this.#cold === undefined || changes.length === 0) return flapping;
    this.#scheduleOpening(nowMs);
    // If enough members are known in the very first call, there is no reason to
    // wait for more.
    if (isFirst && this.#expectReachedMs !== undefined) this.#openLists(nowMs);
    return flapping;
  }

  /** Applies what the cluster says about the servers of the previous run. */
  #followDepartures(): void {
    const { memberStates } = this;
    for (const member of [...memberStates.forgotten.values()]) {
      const departure = member.isRestored && this.#departureOf?.(member.name);
      if (departure === "pruned") evict(memberStates, [member]);
      else if (departure === "left" && member.status === "failed") {
        memberStates.forget({ ...member, status: "left" });
      }
    }
  }

  // --- Isolation ------------------------------------------------------------------

  /** Whether the driver must keep calling `handleSilence`, even if no member changes. */
  get isIsolated(): boolean {
    return this.#isSilent || this.memberStates.isolatedSinceMs !== undefined;
  }

  /**
   * Records the node's `hearsNobody`; `handleMembers` and `handleTimeout` act on it. This call cannot
   * end an isolation, because the silence also ends with the last failure, which is passed after it.
   */
  handleSilence(isSilent: boolean): void {
    this.#isSilent = isSilent && this.#detectsIsolation;
  }

  get #detectsIsolation(): boolean {
    return this.memberStates.rules.viewAlonePercent < 100;
  }

  /** Whether members fail in these changes while the agent has contact with no other member. */
  #isCutOffBy(changes: readonly MemberChange[]): boolean {
    const { memberStates } = this;
    const failures =
      changes.filter(([name, member]) =>
        member?.status === "failed" &&
        memberStates.entries.get(name)?.view.status === "alive"
      ).length;
    if (failures === 0 || !this.#detectsIsolation) return false;
    const alive = memberStates.count("alive");
    return alive >= ISOLATION_MEMBERS_MIN &&
      (this.#isSilent || alive - failures === 1);
  }

  #shouldIgnoreFailure(before: ViewMember, after: ViewMember): boolean {
    return this.memberStates.isolatedSinceMs !== undefined &&
      !isAgentDown(before) &&
      !before.service.isDraining && after.status === "failed";
  }

  /** The members whose failures are ignored, as the node reports them. */
  get #ignoredFailures(): ViewMember[] {
    if (this.memberStates.isolatedSinceMs === undefined) return [];
    return [...this.memberStates.entries.values()]
      .flatMap(({ ignoredFailure }) => ignoredFailure ?? []);
  }

  /**
   * If all ports respond, the lists are right, and if none does, our own network may have failed.
   * Only a response after a failed probe is a reason to believe the failures, and let the ports decide.
   */
  #reviewIsolation(probed: PortState, nowMs: number): void {
    const { memberStates } = this;
    if (probed !== "answers" && !this.#hasFailedProbe) {
      this.#hasFailedProbe = true;
      // Probe all ports now, because the backoff may have grown to hours.
      for (const { name } of this.#unhealthy) {
        this.#probes.follow(name, undefined, [], nowMs);
      }
    } else if (probed === "answers" && this.#hasFailedProbe) {
      for (const member of this.#ignoredFailures) {
        memberStates.apply(member, this.#lastFailureMs);
      }
    } else return;
    this.#planAllProbes(nowMs);
  }

  #endIsolationIfReconnected(nowMs: number): void {
    const { memberStates } = this;
    if (memberStates.isolatedSinceMs === undefined) return;
    const isIsolated = this.#isSilent || memberStates.count("alive") <= 1;
    if (isIsolated && this.#detectsIsolation) return;
    const failures = this.#ignoredFailures;
    // Agents that have stopped together will return one by one, so their hold begins only now.
    const failedMs = this.#isSudden ? nowMs : this.#lastFailureMs;
    memberStates.isolatedSinceMs = undefined;
    for (const member of failures) {
      const { outage } = memberStates.apply(member, failedMs).view;
      // No port has responded since, so a later response may come from another machine.
      const isProbed = this.#portsOf(member.name).length > 0;
      if (outage && this.#hasFailedProbe && isProbed) {
        memberStates.setOutage(member.name, { ...outage, port: "broken" });
      }
    }
    this.#planAllProbes(nowMs);
    this.#isSudden = this.#hasFailedProbe = false;
    markExpired(memberStates, nowMs);
  }

  // --- Port probes ----------------------------------------------------------------

  get #isFollowing(): boolean {
    return this.#cold === undefined && !this.isIsolated;
  }

  get #isProbing(): boolean {
    return (this.#cold === undefined || this.#openMs < Infinity) &&
      !this.#isSilent && !this.#isSudden;
  }

  /** When `takeProbes` next returns a probe; `Infinity` if none is scheduled. */
  get nextProbeMs(): number {
    return this.#isProbing ? this.#probes.nextMs : Infinity;
  }

  /** Whether any port is still waiting for the result of its first probe. */
  get isAnyUnprobed(): boolean {
    return this.#isProbing && this.#probes.isAnyUnprobed;
  }

  /** The probes to start now. Pass each to `handleProbeResults` when it has ended. */
  takeProbes(nowMs: number): readonly PortProbe[] {
    return this.#isProbing ? this.#probes.take(nowMs) : [];
  }

  handleProbeResults(
    ended: readonly (readonly [PortProbe, PortReplies])[],
    nowMs: number,
  ): void {
    const isIgnoring = this.#ignoredFailures.length > 0;
    for (const [probe, replies] of ended) {
      const state = this.#probes.end(
        probe,
        this.#isProbing ? replies : { service: "unknown" },
        nowMs,
      );
      // Without `gossip`, the member is alive, which in an isolation is only this agent.
      if (isIgnoring && probe.gossip !== undefined) {
        if (state !== undefined) this.#reviewIsolation(state, nowMs);
        continue;
      }
      const member = this.memberStates.member(probe.name);
      if (member?.outage === undefined || state === undefined) continue;
      if (state === portStateOf(member, probe.port)) continue;
      const { outage, service } = member;
      this.memberStates.setOutage(
        probe.name,
        probe.port === undefined || probe.port === service.port
          ? { ...outage, port: state }
          : {
            ...outage,
            otherPorts: new Map(outage.otherPorts).set(probe.port, state),
          },
      );
    }
    this.#update(nowMs);
  }

  /** Sets the ports that are probed for a list, as in `OpenViewOptions.ports`. */
  usePorts(list: StableList, ports: readonly string[], nowMs: number): void {
    if (ports.length === 0) this.#ports.delete(list);
    else this.#ports.set(list, ports);
    for (const { name } of this.#unhealthy) {
      if (list.selects(name)) this.#planProbes(name, nowMs);
    }
  }

  get #unhealthy(): ViewMember[] {
    return [...this.memberStates.inOutage, ...this.#ignoredFailures];
  }

  #planAllProbes(nowMs: number): void {
    for (const { name } of this.#unhealthy) this.#planProbes(name, nowMs);
  }

  /** Probes a member only on the ports of the lists that select it. */
  #planProbes(name: string, nowMs: number): void {
    const member = this.memberStates.rules.viewPortProbes
      ? this.#memberToProbe(name)
      : undefined;
    const ports = member?.outage === undefined ? [] : this.#portsOf(name);
    this.#probes.follow(name, member, ports, nowMs);
  }

  #portsOf(name: string): string[] {
    const used = new Set<string>();
    this.#ports.forEach((ports, list) => {
      if (list.selects(name)) { for (const port of ports) used.add(port); }
    });
    return [...used];
  }

  /** Only members in an outage are probed, so an ignored failure is given one. */
  #memberToProbe(name: string): ViewMember | undefined {
    const { entries, isolatedSinceMs: atMs, rules } = this.memberStates;
    const failure = entries.get(name)?.ignoredFailure;
    if (failure === undefined || atMs === undefined) {
      return this.memberStates.member(name);
    }
    return { ...failure, outage: newOutage(rules, atMs) };
  }

  // --- Operators ------------------------------------------------------------------

  /** Evicts members that an operator has removed. They need not be in the node's member table. */
  evict(names: readonly string[], nowMs: number): void {
    evict(
      this.memberStates,
      names.flatMap((name) => this.memberStates.member(name) ?? []),
    );
    this.#update(nowMs);
  }

  /**
   * Implements `LiveView.release`.
   *
   * @returns the names of the members that lists could have retained until now
   */
  release(list: StableList, nowMs: number): string[] {
    const { memberStates } = this;
    const names = memberStates.all().map(({ name }) => name).filter((name) =>
      list.selects(name)
    );
    for (const name of names) {
      const known = memberStates.entries.get(name);
      const entry = known?.ignoredFailure
        ? memberStates.apply(known.ignoredFailure, nowMs)
        : known;
      memberStates.markReleased(name);
      if (entry?.flaps === undefined) continue;
      memberStates.setEntry({
        ...entry,
        flaps: { ...entry.flaps, isWaitWaived: true },
      });
    }
    const inOutage = names.filter((name) => memberStates.member(name)?.outage);
    this.evict(inOutage, nowMs);
    list.open(nowMs);
    for (const each of this.#lists) each.publish(nowMs);
    return inOutage;
  }

  /** Call this after the settings have changed, and then call `handleTimeout`. */
  rulesChanged(nowMs: number): void {
    const { memberStates } = this;
    for (const { name, outage } of memberStates.inOutage) {
      const isExpired = outage.isUnseen ||
        nowMs >= outage.atMs + memberStates.rules.viewHoldMs;
      memberStates.setOutage(name, { ...outage, isExpired });
    }
    this.#update(nowMs);
    if (this.#cold !== undefined) this.#scheduleOpening(nowMs);
  }

  // --- Lists and time -------------------------------------------------------------

  /** Propagates the changed member states to the lists and the probe scheduler. */
  #update(nowMs: number): void {
    const changes = this.memberStates.takeChanges();
    for (const list of this.#lists) list.update(changes, nowMs);
    for (const name of changes.keys()) this.#planProbes(name, nowMs);
  }

  /**
   * Schedules the end of the cold phase. Once enough members are known, it ends after a quiet
   * period, because more members may be about to join.
   */
  #scheduleOpening(nowMs: number): void {
    const { rules } = this.memberStates;
    const metCount = this.memberStates.count("alive", "leaving", "left");
    // After `viewHoldMs` any other member is enough. An agent that has seen no other member stays
    // cold, however long it waits.
    this.#openMs = metCount > 1 ? this.#startedMs + rules.viewHoldMs : Infinity;
    if (metCount < rules.expect) {
      this.#expectReachedMs = undefined;
      return;
    }
    this.#expectReachedMs ??= nowMs;
    this.#openMs = Math.min(
      this.#openMs,
      nowMs + rules.viewWaitMinMs,
      this.#expectReachedMs + rules.viewWaitMaxMs,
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
    this.#endIsolationIfReconnected(nowMs);
    this.#followDepartures();
    if (nowMs >= this.#coldUntilMs) {
      this.#update(nowMs);
      this.#openLists(nowMs);
    }
    if (nowMs >= (this.#restoredUntilMs ?? Infinity)) {
      this.#restoredUntilMs = undefined;
    }
    if (this.memberStates.isolatedSinceMs === undefined) {
      markExpired(this.memberStates, nowMs);
    }
    this.#update(nowMs);
    for (const list of this.#lists) list.handleTimeout(nowMs);
    if (!this.#isFollowing || this.#restoredUntilMs !== undefined) return;
    evictExpired(
      this.memberStates,
      (name) => this.#lists.values().some((list) => list.retains(name)),
    );
    this.#update(nowMs);
  }

  /** When the lists open; `Infinity` if they are open, or no time is set. */
  get #coldUntilMs(): number {
    if (this.#cold === undefined) return Infinity;
    return this.#openMs + (this.isAnyUnprobed ? PORT_PROBE_TIMEOUT_MS : 0);
  }

  #openLists(nowMs: number): void {
    this.#cold = undefined;
    for (const list of this.#lists) list.open(nowMs);
  }

  nextDeadlineMs(): number | undefined {
    let nextMs = Math.min(
      this.#coldUntilMs,
      this.#restoredUntilMs ?? Infinity,
      this.memberStates.isolatedSinceMs === undefined
        ? this.memberStates.nextExpiryMs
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
    const list = new StableList(
      this.memberStates,
      selector,
      epoch,
      cold,
      nowMs,
    );
    this.#lists.add(list);
    this.usePorts(list, [""], nowMs);
    return list;
  }

  close(list: StableList, nowMs: number): void {
    this.#lists.delete(list);
    this.usePorts(list, [], nowMs);
  }
}
