/**
 * What Serf adds to the full exchange of state: the three clocks, the status time of every
 * member, who has left, and recent user events.
 *
 * It implies intents: a member on the other side's left list left after its status time, and
 * every other one joined then. These are never gossiped on, because a member that misses one
 * learns it from its own push/pull.
 *
 * Times that are too far ahead to be right are refused (`lamport.ts`). Only the clocks of a
 * member that we have asked ourselves are always believed, so that we stay in step with it.
 *
 * Source: serf `delegate.go` (LocalState, MergeRemoteState).
 */

import { type Chore, KNOWN_MEMBER } from "../kit/chores.ts";
import {
  decodePushPull,
  encodePushPull,
  encodeSerfMessage,
  type LeaveIntent,
  type SerfPushPull,
} from "../wire/serf_messages.ts";
import type { NodeState } from "../wire/messages.ts";
import { WireError } from "../wire/wire_error.ts";
import type { SerfCore } from "./core.ts";
import { type LamportClock, nextLTime } from "./lamport.ts";
import { userMessage } from "./queues.ts";

/** Most members of one exchange that are asked whether they are leaving. */
const DOUBTS_MAX = 32;
/** Most forgotten members of one exchange that we tell the others of. */
const REMINDERS_MAX = 256;

export class PushPulls {
  readonly #core: SerfCore;

  constructor(core: SerfCore) {
    this.#core = core;
  }

  localState(): Uint8Array {
    const { clock, eventClock, queryClock } = this.#core;
    return encodePushPull({
      ltime: clock.time,
      statusLTimes: this.#core.roster.statusLTimes(),
      leftMembers: this.#core.roster.leftNames(),
      eventLTime: eventClock.time,
      events: this.#core.userEvents.groups(),
      queryLTime: queryClock.time,
    });
  }

  /**
   * Merges the state of the other side into ours.
   *
   * @param pastEndMs when the past of the other side has ended, see `past.ts`; called with
   * whether it lists us as a member that has not left
   * @param isReply whether we have asked for the state
   * @param states what the SWIM layer of the other side knows
   * @returns whether another member wrongly believes that we are leaving
   */
  *merge(
    body: Uint8Array,
    pastEndMs: (isMember: boolean) => number,
    isReply = false,
    states: readonly NodeState[] = [],
  ): Chore<boolean> {
    const remote = yield* this.#decode(body);
    if (remote === undefined) return false;
    this.#witnessClocks(remote, isReply);
    const doubts: LeaveIntent[] = [];
    const mustRefute = yield* this.#mergeMembers(remote, doubts);
    this.#remindOfPruned(remote, states);
    const { name } = this.#core;
    const isMember = remote.statusLTimes.has(name) &&
      !remote.leftMembers.includes(name);
    this.#mergeEvents(remote, pastEndMs(isMember));
    this.#core.userEvents.missed.exchanged(this.#core.nowMs);
    const { swim } = this.#core;
    for (const intent of doubts) {
      const { address } = swim.member(intent.node) ?? {};
      if (address === undefined) continue;
      swim.sendUserMessage(address, encodeSerfMessage(intent));
    }
    return mustRefute;
  }

  /**
   * @param endMs events that were sent before this time are old; `Infinity` for all those
   * before the clock of the other side, see `past.ts`
   */
  #mergeEvents({ events, eventLTime }: SerfPushPull, endMs: number): void {
    const { past } = this.#core.userEvents;
    const { eventClock, nowMs } = this.#core;
    const isFirst = endMs === Infinity;
    if (isFirst) {
      past.hasEnded(eventLTime);
      this.#ignoreBefore(eventLTime);
    }
    let oldBefore = 0n;
    for (const group of events) {
      if (group === undefined) continue;
      const { ltime } = group;
      for (const { name, payload, previous, ageMs } of group.events) {
        // Checked for each event, because the previous one may have wrapped the clock.
        const what = "an event";
        if (this.#core.refusesTime(eventClock, ltime, what)) continue;
        const sentMs = past.sentMs({ ltime, ageMs }, nowMs);
        if (isFirst || sentMs >= endMs) {
          const received = { ltime, name, payload, coalesce: false, previous };
          this.#core.userEvents.handle(received, sentMs);
        } else if (ltime >= oldBefore) oldBefore = nextLTime(ltime);
      }
    }
    // Events with a lower time than an old one are old as well, but not those to come: a
    // stranger may list any time.
    const { time } = eventClock;
    this.#ignoreBefore(oldBefore < time ? oldBefore : time);
  }

  #ignoreBefore(ltime: bigint): void {
    if (this.#core.eventClock.isFarAhead(ltime)) return;
    this.#core.userEvents.seen.ignoreBefore(ltime);
  }

  /** @returns `undefined` if the state cannot be decoded, which is logged */
  *#decode(body: Uint8Array): Chore<SerfPushPull | undefined> {
    try {
      return yield* decodePushPull(body);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#core.refuse("ERR", error.detail);
      return undefined;
    }
  }

  /** A clock shows the next time, so the other side has seen the one before. */
  #witnessClocks(remote: SerfPushPull, isReply: boolean): void {
    const core = this.#core;
    const shown: [LamportClock, bigint][] = [
      [core.clock, remote.ltime],
      [core.eventClock, remote.eventLTime],
      [core.queryClock, remote.queryLTime],
    ];
    for (const [clock, time] of shown) {
      if (time === 0n) continue;
      const seen = time - 1n;
      if (!isReply && core.refusesTime(clock, seen, "a clock")) continue;
      clock.witness(seen);
    }
  }

  /** The other side may have missed that members were forgotten on request. */
  #remindOfPruned(
    { statusLTimes }: SerfPushPull,
    states: readonly NodeState[],
  ): void {
    const { queues, roster: { pruned } } = this.#core;
    if (pruned.size === 0) return;
    let left = REMINDERS_MAX;
    const alive = new Set<string>();
    for (const { node, state } of states) {
      if (state === "alive") alive.add(node.name);
    }
    for (const [node, ltime] of statusLTimes) {
      const intent = alive.has(node) ? undefined : pruned.reminder(node, ltime);
      if (intent === undefined || --left < 0) continue;
      queues.putLeave("others", userMessage(encodeSerfMessage(intent)));
    }
  }

  /**
   * @param doubts gets leave intents about members that are alive here, but have left according to
   * the other side. They may come from earlier lives of these members, which can refute them
   */
  *#mergeMembers(remote: SerfPushPull, doubts: LeaveIntent[]): Chore<boolean> {
    const { statusLTimes, leftMembers } = remote;
    let mustRefute = false;
    const core = this.#core;
    const what = "the status of a member";
    const isRefused = (ltime: bigint) =>
      core.refusesTime(core.clock, ltime, what);
    for (const node of leftMembers) {
      yield KNOWN_MEMBER;
      const ltime = nextLTime(statusLTimes.get(node) ?? 0n);
      if (isRefused(ltime)) continue;
      const verdict = core.roster.leftElsewhere(node, ltime);
      if (verdict === "refute") mustRefute = true;
      const isDoubtful = verdict === "new" &&
        core.roster.member(node)?.status === "leaving";
      if (isDoubtful && doubts.length < DOUBTS_MAX) {
        doubts.push({ kind: "leave", ltime, node, prune: false });
      }
    }
    const hasLeft = new Set(leftMembers);
    for (const [node, ltime] of statusLTimes) {
      yield KNOWN_MEMBER / 4;
      if (hasLeft.has(node) || isRefused(ltime)) continue;
      core.roster.joinIntent(node, ltime);
    }
    return mustRefute;
  }
}
