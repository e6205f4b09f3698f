/**
 * Crash detection: recognizes a crashed process by its closed and refused TCP connections, long
 * before a suspicion would time out.
 *
 * When a process dies and its machine keeps running, the machine closes the connections of the
 * process and refuses new ones. A paused process, a dead machine and a cut cable do neither. So
 * a lack of responses never proves a crash; it only stops traffic (`unreachability_detector.ts`).
 *
 * A firewall refuses connections too, and it refuses every member alike, so more observers prove
 * nothing. The independent evidence is the idle watch connection between neighbours
 * (`watch_connections.ts`): a firewall that rejects packets leaves it open, and a crash closes it.
 *
 *     our watch connection to the member has closed, a dial is refused,
 *         |              or another member suspects a member near us
 *         v
 *   crash check --a sign of life-------------------> end: the member is alive
 *      | ^   | --a watch connection is still open--> end: the suspicion decides
 *      | |   | --most dials get no response--------> end: the suspicion decides
 *      | +---+ ping, wait, dial; refused again
 *      |
 *      +--second refusal--> we accuse the member
 *      +--sixth refusal, and enough others accuse it too--> dead
 *
 * "The suspicion decides" means that the ordinary SWIM suspicion timeout applies. These rules
 * prevent a live member from being declared dead:
 *
 * - A refusal counts only if the ping before it had time to be answered.
 * - Only a node whose watch connection has closed begins a suspicion or declares a death. Before it
 *   declares a death, it asks the other neighbours whether their watch connections are open. Other
 *   nodes only confirm an existing suspicion.
 * - A member without watch connections, such as HashiCorp's agent, is left to the suspicion.
 * - Our own evidence is not enough, because the firewall may be on our side. If only two members
 *   are left, a longer wait replaces the confirmations.
 * - A member is only declared dead right after a refusal, so a member that has restarted in the
 *   meantime stays alive.
 * - Accusations and watch connections can be forged, so they never replace our own evidence. They
 *   only make the members near the suspect on the hash ring check it, at a limited rate.
 *
 * The result reaches other members as ordinary suspect and dead messages, which every
 * implementation understands. Without evidence, suspicions run as in Lifeguard.
 *
 * Source: our own.
 */

import { putNewest } from "../../kit/bounded_map.ts";
import type { Claims } from "../protocol/claims.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { Descriptor, SwimRecord } from "../protocol/member.ts";
import type { ProbeReport } from "../protocol/probe_report.ts";
import type { HashRing } from "../ring/hash_ring.ts";
import type { RoundTrips } from "../round_trips/round_trips.ts";
import { RateBudget } from "../transport/replies.ts";
import type { DialOutcome } from "../transport/stream.ts";
import type { Streams } from "../transport/streams.ts";
import { CrashCheck, type CrashCheckResult } from "./crash_check.ts";

/** Refusals after which we accuse the member, and after which we may declare it dead. */
const REFUSALS_TO_ACCUSE = 2;
const REFUSALS_TO_DECLARE = 6;
/**
 * After these refusals we ask the other watchers about their connections; twice, in case of loss.
 */
const REFUSALS_TO_ASK = [4, 5];
/** Other accusers needed to declare a death; fewer in small clusters and some profiles. */
const CONFIRMATIONS_MAX = 2;
/**
 * How long a member must refuse connections if no third member can confirm its crash, ms. A
 * firewall or proxy that is restarting refuses them for a second or two.
 */
const UNCONFIRMED_MS = 2_500;
/**
 * Maximum duration of a crash check, in probe timeouts, but at least twice `UNCONFIRMED_MS`.
 * Without enough accusers by then, the ordinary suspicion timeout applies.
 */
const CHECK_TIMEOUTS_MAX = 10;
/** The wait between two dials is at least this share of the time since the first refusal. */
const WAIT_SHARE = 1 / 8;
/** How many members on each side of a suspect on the hash ring verify a suspicion of it. */
const VERIFIERS_PER_SIDE = 3;
/**
 * Wait between a closed watch connection and our first dial, ms. The port may close a bit later.
 */
const PORT_CLOSE_MS = 20;
/**
 * A dying process may close its connections well before its port, so a dial can connect and get no
 * ack. After a watch connection has closed, a crash check tolerates this many such dials.
 */
const UNANSWERED_DIALS_AFTER_CLOSE = 2;
/** Maximum number of concurrent crash checks. Further members are left to ordinary suspicion. */
const CHECKS_MAX = 256;
/** Maximum number of members that have their own budget for crash checks. */
const SUSPECTS_MAX = 64;
/** Maximum number of crashes that we remember having detected; the oldest is dropped first. */
const CRASHED_MAX = 1_024;

/**
 * What started a crash check: a refused dial, another member's accusation, or a closed watch
 * connection.
 */
type Trigger = "refusal" | "accusation" | "watchClosed";

/** What this file needs to know about watch connections. */
export interface WatchStatus {
  /** Whether we have an open watch connection to the member, whichever side opened it. */
  isOpenTo(member: SwimRecord): boolean;
  /** The members that should have a watch connection to this member. */
  watchersOf(member: SwimRecord): Descriptor[];
}

/** The evidence that one crash check has collected about a member that may have crashed. */
interface CheckState {
  readonly check: CrashCheck;
  readonly name: string;
  /** The member's incarnation when the check began. A newer one is a sign of life. */
  readonly incarnation: number;
  readonly trigger: Trigger;
  /** Whether our last watch connection to the member has closed, before or during the check. */
  hasLostWatch: boolean;
  hasAccused: boolean;
  refusals: number;
  /** Dials that were neither answered nor refused. */
  unansweredDials: number;
  /** Instants of the first and of the latest refusal, ms. */
  firstMs: number;
  latestMs: number;
}

/** The mechanisms that crash detection works with. */
export interface CrashDetectorDependencies {
  readonly claims: Claims;
  readonly streams: Streams;
  readonly report: ProbeReport;
  readonly ring: HashRing;
  readonly roundTrips: RoundTrips;
  readonly watches: WatchStatus;
}

export class CrashDetector {
  readonly #core: SwimCore;
  readonly #dependencies: CrashDetectorDependencies;
  /** The running crash checks, by the member's name. */
  readonly #checks = new Map<string, CheckState>();
  /** By name, the incarnation for which we have our own evidence of a crash. */
  readonly #crashed = new Map<string, number>();
  /** Limits the crash checks that forged accusations and watch connections can cause. */
  readonly #budget: RateBudget;

  constructor(core: SwimCore, dependencies: CrashDetectorDependencies) {
    this.#core = core;
    this.#dependencies = dependencies;
    const { verifications } = core.config.limits;
    this.#budget = new RateBudget(verifications, SUSPECTS_MAX);
  }

  /** Whether crash detection is active on this node. */
  get isOn(): boolean {
    const { config, isLeaving } = this.#core;
    return config.crashEvidence && config.streamPings && !isLeaving;
  }

  /** Whether we have our own evidence that the member's present incarnation has crashed. */
  hasCrashed({ name, incarnation }: SwimRecord): boolean {
    return this.#crashed.get(name) === incarnation;
  }

  /** Returns the members whose check has neither a timer nor a dial. The simulator expects none. */
  stalled(): string[] {
    if (this.#checks.size === 0) return [];
    return [...this.#checks.values()].filter(({ check }) => check.isStalled)
      .map(({ name }) => name);
  }

  // --- Inputs ---------------------------------------------------------------

  /**
   * Ends the crash check of a member that has shown a sign of life. A firewall that rejects all
   * inbound traffic may still let the member's pings out.
   */
  answered(name: string): void {
    this.#checks.get(name)?.check.end("answered");
  }

  /** Checks a member that another member suspects, if we are near it on the hash ring. */
  verify(name: string): void {
    const { members, nowMs, self } = this.#core;
    const suspect = members.get(name);
    if (self === undefined || suspect === undefined) return;
    if (suspect.state !== "suspect" || this.#checks.has(name)) return;
    if (!this.#verifiersOf(suspect).includes(self.node)) return;
    if (!this.#budget.take(suspect.address, nowMs)) return;
    const state = this.#open(suspect, "accusation");
    if (state !== undefined) this.#dial(state);
  }

  /** Begins a crash check because a watch connection to the member has closed. */
  watchClosed(name: string): void {
    const core = this.#core;
    const member = core.members.get(name);
    if (!member?.isLive || this.#isWatched(member)) return;
    const running = this.#checks.get(member.name);
    if (running !== undefined) {
      running.hasLostWatch = true;
      return;
    }
    if (!this.#budget.take(member.address, core.nowMs)) return;
    const check = this.#open(member, "watchClosed")?.check;
    if (check === undefined) return;
    core.sendPing(member, check.ping);
    check.timer.set(core.nowMs + PORT_CLOSE_MS);
  }

  /**
   * Handles the outcome of any dial to a member, including those of probes and push/pulls.
   *
   * @param dialer the state of the crash check that made the dial, if any
   */
  dialEnded(
    member: SwimRecord | undefined,
    outcome: DialOutcome,
    dialer?: CheckState,
  ): void {
    if (member === undefined) return;
    const { nowMs } = this.#core;
    const { report, roundTrips } = this.#dependencies;
    const state = this.#checks.get(member.name);
    report.dialEnded(member, outcome);
    switch (outcome) {
      case "connected":
        // After a watch connection has closed, the port may linger, so only an ack proves life.
        if (!state?.hasLostWatch) {
          this.answered(member.name);
          return;
        }
        if (state !== dialer || this.#countUnansweredDial(state)) return;
        state.check.timer.set(nowMs + roundTrips.waitMs(member.name));
        return;
      case "refused":
        this.#refused(member, state);
        return;
      case "failed":
        if (state === undefined || state !== dialer) return;
        if (!this.#countUnansweredDial(state)) this.#dial(state);
    }
  }

  /** The wait covers two round trips: the dial, and the ping over the stream. */
  #dial({ check, name }: CheckState): void {
    check.dial(2 * this.#dependencies.roundTrips.waitMs(name));
  }

  /**
   * Counts a dial that was neither answered nor refused, and ends the check if there are too
   * many.
   *
   * @returns whether the check has ended
   */
  #countUnansweredDial(state: CheckState): boolean {
    const { hasLostWatch, refusals } = state;
    const tolerated = refusals +
      (hasLostWatch ? UNANSWERED_DIALS_AFTER_CLOSE : 0);
    if (++state.unansweredDials <= tolerated) return false;
    state.check.end("unclear");
    return true;
  }

  /** Starts a crash check, unless it is not allowed or a watch connection is still open. */
  #open(known: SwimRecord, trigger: Trigger): CheckState | undefined {
    const core = this.#core;
    const isWanted = this.isOn && known.isLive && !core.isSelf(known.name);
    if (!isWanted || this.#checks.size >= CHECKS_MAX) return undefined;
    if (this.#isWatched(known)) return undefined;
    const { name, incarnation } = known;
    const check = new CrashCheck(core, this.#dependencies.streams, known, {
      onDue: () => this.#dial(state),
      onDial: (dialed, outcome) => this.dialEnded(dialed, outcome, state),
      onAnswer: () => this.answered(name),
      onEnd: (how) => this.#ended(state, how),
    });
    const state: CheckState = {
      check,
      name,
      incarnation,
      trigger,
      hasLostWatch: trigger === "watchClosed",
      hasAccused: false,
      refusals: 0,
      unansweredDials: 0,
      firstMs: 0,
      latestMs: Number.NEGATIVE_INFINITY,
    };
    if (trigger === "accusation") core.metrics.verifications.add();
    this.#checks.set(name, state);
    return state;
  }

  /** Counts a refused dial, and takes the next step in the drawing at the top of this file. */
  #refused(member: SwimRecord, known: CheckState | undefined): void {
    const state = known ?? this.#open(member, "refusal");
    if (state === undefined) return;
    const { check } = state;
    if (this.#isWatched(member)) {
      check.end("unclear");
      return;
    }
    const core = this.#core;
    const { nowMs } = core;
    const overdueMs = this.#dependencies.roundTrips.waitMs(member.name);
    // Concurrent dials count as one refusal. The check's own dial may also be too early, if
    // `overdueMs` has grown since the last one; the timer then repeats it.
    const countsFromMs = state.latestMs + overdueMs;
    if (nowMs < countsFromMs) {
      if (!check.timer.isSet) check.timer.set(countsFromMs);
      return;
    }
    if (state.refusals++ === 0) state.firstMs = nowMs;
    state.latestMs = nowMs;
    const { refusals, hasLostWatch } = state;
    // Members also close their watch connections to a node that has been cut off for a while.
    if (hasLostWatch && !core.isSilentAt(nowMs)) core.silentSinceMs = Infinity;
    const mayAccuse = hasLostWatch || member.state === "suspect";
    if (refusals >= REFUSALS_TO_ACCUSE && mayAccuse) this.#accuse(state);
    if (hasLostWatch && REFUSALS_TO_ASK.includes(refusals)) {
      this.#askWatchers(member, check);
    }
    if (refusals >= REFUSALS_TO_DECLARE && state.hasAccused) {
      if (hasLostWatch && this.#isConfirmed(member, state)) {
        this.#declareDead(state);
        return;
      }
      this.#askVerifier(member, state);
    }
    const sinceMs = nowMs - state.firstMs;
    const longestMs = CHECK_TIMEOUTS_MAX * core.config.profile.probeTimeoutMs;
    if (sinceMs > Math.max(longestMs, 2 * UNCONFIRMED_MS)) {
      check.end("unclear");
      return;
    }
    core.sendPing(member, check.ping);
    const waitMs = Math.max(overdueMs, sinceMs * WAIT_SHARE);
    check.timer.set(nowMs + waitMs);
  }

  /** An open watch connection shows that the process still runs, even if dials are refused. */
  #isWatched(member: SwimRecord): boolean {
    return this.#dependencies.watches.isOpenTo(member);
  }

  /** Asks the other watchers. If one has an open connection, its ack ends the check. */
  #askWatchers(member: SwimRecord, { seqNo }: CrashCheck): void {
    const core = this.#core;
    for (
      const { name, address } of this.#dependencies.watches.watchersOf(member)
    ) {
      if (core.isSelf(name)) continue;
      core.sendAlone(address, {
        kind: "indirectPing",
        seqNo,
        target: member.node.addr,
        port: member.node.port,
        node: member.name,
        nack: false,
        ...core.source(),
        watched: true,
      });
    }
  }

  #accuse(state: CheckState): void {
    if (state.hasAccused) return;
    state.hasAccused = true;
    this.#core.metrics.crashEvidence.add();
    putNewest(this.#crashed, state.name, state.incarnation, CRASHED_MAX);
    this.#dependencies.claims.accuse(this.#core.claim("suspect", state));
  }

  /** The members that verify a suspicion of the given member. */
  #verifiersOf(member: SwimRecord): Descriptor[] {
    const { members } = this.#core;
    const isAlive = ({ name }: Descriptor) =>
      members.get(name)?.state === "alive";
    return this.#dependencies.ring.nearest(
      member.node,
      VERIFIERS_PER_SIDE,
      isAlive,
    );
  }

  /**
   * Sends our accusation to another verifier, in case we have missed the dead message. A verifier
   * with its own evidence of the crash answers with that message.
   */
  #askVerifier(member: SwimRecord, state: CheckState): void {
    const core = this.#core;
    const others = this.#verifiersOf(member)
      .filter(({ name }) => !core.isSelf(name));
    const other = others[state.refusals % others.length];
    if (other === undefined) return;
    core.sendAlone(other.address, core.claim("suspect", state));
  }

  /**
   * Whether enough other members accuse the member: two, or all of them if there are fewer. Members
   * that seem to have crashed as well are not expected to confirm.
   */
  #isConfirmed(member: SwimRecord, { firstMs, latestMs }: CheckState): boolean {
    const { config, members } = this.#core;
    if (members.liveCount === 2) return latestMs - firstMs >= UNCONFIRMED_MS;
    let others = members.liveCount - 2;
    for (const state of this.#checks.values()) {
      const isCrashed = state.refusals >= REFUSALS_TO_ACCUSE;
      if (isCrashed && state.name !== member.name) others--;
    }
    // At least one accuser is needed: if all others seem to have crashed, we are probably cut off.
    const wanted = Math.min(
      CONFIRMATIONS_MAX,
      Math.max(1, Math.min(others, config.profile.suspicionMult - 2)),
    );
    const accusers = member.suspicion?.accusersOtherThan(config.name);
    return (accusers ?? 0) >= wanted;
  }

  #declareDead(state: CheckState): void {
    const core = this.#core;
    state.check.end("confirmed");
    core.metrics.crashDeclared.add();
    core.log(
      "INFO",
      `Marking ${state.name} as failed, it does not answer and its machine refuses connections`,
    );
    this.#dependencies.claims.dead(core.claim("dead", state));
  }

  /** Removes a finished check, and counts its outcome if it verified an accusation. */
  #ended({ name, trigger, refusals }: CheckState, how: CrashCheckResult): void {
    const { metrics } = this.#core;
    this.#checks.delete(name);
    if (trigger !== "accusation") return;
    if (how === "answered") metrics.verificationsAnswered.add();
    else if (refusals >= REFUSALS_TO_ACCUSE) {
      metrics.verificationsConfirmed.add();
    } else metrics.verificationsUnclear.add();
  }
}
