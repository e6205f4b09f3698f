/**
 * Unreachability detection: stops traffic to a machine that no longer responds at all, long before
 * its member is declared failed.
 *
 * There is one rule. A suspect whose machine answers none of our own pings and dials, while other
 * members answer us, is *unreachable* until that suspicion ends:
 *
 *     suspect ── our pings and dials get nothing, other members answer ──▶ unreachable
 *                                                                             │
 *                     the member refutes, or it fails ◀───────────────────────┘
 *
 * The machine of a paused or overloaded process still accepts connections, and that of a crashed
 * process refuses them. Only a machine that is gone or cut off answers nothing. A frozen virtual
 * machine looks the same but comes back, so marking a member unreachable only stops its traffic.
 * The mark does not shorten the suspicion, and is not gossiped. Only *subscribers*, the agents that
 * have views, run these checks.
 *
 * If every subscriber of a large cluster dialed a paused process, its listen queue would fill, and
 * it would look unreachable. So the accuser says in its suspect message whether its own dial was
 * answered.
 *
 * Source: our own. Falcon (Leners et al. 2011) also probes the layers below a process.
 */

import { FactKind } from "../../facts/kinds.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { Suspect } from "../../wire/messages.ts";
import { UNREACHABILITY_CHECKS } from "../limits.ts";
import type { Claims } from "../protocol/claims.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { SwimRecord } from "../protocol/member.ts";
import type { Suspicion } from "../protocol/suspicion.ts";
import type { RoundTrips } from "../round_trips/round_trips.ts";
import { RateBudget } from "../transport/replies.ts";
import type { Streams } from "../transport/streams.ts";

/**
 * The steps of a check, each with a ping. We count steps and not time, so that our own delays do
 * not look like silence.
 *
 * Each step but the first also opens a new connection, because the kernel resends a lost SYN only
 * after a second. Only these dials show that a paused process is there. With 25 % loss, all of them
 * fail in one check of 100,000. Fewer are not enough, because every subscriber runs its own check.
 */
const STEPS = 15;
/** This many steps take as long as we would wait for one answer. */
const STEPS_PER_WAIT = 10;
/**
 * How many other members (the *controls*) each step pings until one responds. A response shows that
 * this node is not cut off itself.
 */
const CONTROLS = 3;
/**
 * The latest step that leaves the controls time to respond. This node may be cut off during the
 * check, so only a response to a late ping shows that its network worked for the first dials.
 */
const FIRST_CONTROL_STEP = STEPS - STEPS_PER_WAIT;
/**
 * HashiCorp's agents do not say whether their dial was answered. Up to
 * this many members we check their suspects all the same. Any listen queue holds that many dials.
 */
const SMALL_CLUSTER = 32;

/** One check of a suspect's machine. */
interface ReachabilityCheck {
  readonly member: SwimRecord;
  readonly suspicion: Suspicion;
  readonly stepMs: number;
  /** The sequence numbers of our pings to the suspect, and of those to other members. */
  readonly seqNo: number;
  readonly controlSeqNo: number;
  isAnswered: boolean;
  /** The index of the current step, and of the step in which the first control answered. */
  step: number;
  controlStep: number | undefined;
}

export class UnreachabilityDetector {
  readonly #core: SwimCore;
  readonly #claims: Claims;
  readonly #streams: Streams;
  readonly #roundTrips: RoundTrips;
  readonly #hasJustPaused: () => boolean;
  readonly #budget = new RateBudget(UNREACHABILITY_CHECKS);
  /** The suspicions whose check is running or has had a result. */
  readonly #checked = new WeakSet<Suspicion>();
  /** The suspicions for which we have gossiped that an accuser's dial was unanswered. */
  readonly #passedOn = new WeakSet<Suspicion>();
  /** The names of the unreachable members. */
  readonly #marks = new Set<string>();
  readonly #measuring: Timer;
  #isSubscriber = false;

  /** @param hasJustPaused whether our own process was paused a moment ago */
  constructor(
    core: SwimCore,
    claims: Claims,
    streams: Streams,
    roundTrips: RoundTrips,
    hasJustPaused: () => boolean,
  ) {
    this.#core = core;
    this.#claims = claims;
    this.#streams = streams;
    this.#roundTrips = roundTrips;
    this.#hasJustPaused = hasJustPaused;
    this.#measuring = core.deadlines.add(Infinity, () => this.#measure());
  }

  get #isOn(): boolean {
    const { config, isLeaving } = this.#core;
    return config.silenceEvidence && config.crashEvidence &&
      config.streamPings && !isLeaving;
  }

  /** The names of the unreachable members. */
  get marks(): ReadonlySet<string> {
    return this.#marks;
  }

  /** Makes this agent a subscriber, which checks whether suspects are reachable. */
  watch(): void {
    if (this.#isSubscriber) return;
    this.#isSubscriber = true;
    this.planMeasuring();
    for (const member of this.#core.members.all()) this.#check(member);
  }

  /**
   * Measures the round trips of new members soon, so that a check need not wait for the whole probe
   * timeout. In a large cluster that would cost many pings, and a suspicion takes longer anyway.
   *
   * The delay matters when we join. During the merge every cluster looks small, and the members do
   * not know us yet, so each would answer our ping with a push/pull.
   */
  planMeasuring(): void {
    if (!this.#isSubscriber) return;
    const { config, nowMs } = this.#core;
    this.#measuring.set(nowMs + config.profile.probeTimeoutMs);
  }

  #measure(): void {
    const core = this.#core;
    if (!this.#isOn || !this.#isSmall) return;
    for (const member of core.members.all()) {
      if (member.isLive && !core.isSelf(member.name)) {
        this.#roundTrips.measure(member);
      }
    }
  }

  get #isSmall(): boolean {
    return this.#core.members.liveCount <= SMALL_CLUSTER;
  }

  /** Adds to our suspect message whether the dial of our probe was unanswered. */
  accusation(claim: Suspect, isSilent: boolean | undefined): Suspect {
    if (!this.#isOn || isSilent === undefined) return claim;
    if (isSilent) this.#core.metrics.silenceFound.add();
    return { ...claim, isSilent };
  }

  /** Handles a suspect message about a member that is now suspect. */
  accused(member: SwimRecord, claim: Suspect): void {
    const suspicion = member.suspicion as Suspicion;
    // The protocol gossips only the first accusers, and their messages may lack `isSilent`.
    if (claim.isSilent && !this.#passedOn.has(suspicion)) {
      this.#passedOn.add(suspicion);
      this.#claims.gossip(claim);
    }
    if (claim.isSilent ?? this.#isSmall) this.#check(member);
  }

  /** Clears a member's unreachable mark, if it has one. */
  unmark({ name, isLive }: SwimRecord): void {
    if (!this.#marks.delete(name) || !isLive) return;
    this.#core.log("INFO", `${name} no longer counts as unreachable`);
    this.#core.emit({ kind: "reachability", name });
  }

  /** Clears all unreachable marks if the setting was turned off. Call it after each input. */
  wake(): void {
    if (this.#marks.size === 0 || this.#isOn) return;
    const { members } = this.#core;
    for (const name of this.#marks) {
      this.unmark(members.get(name) as SwimRecord);
    }
  }

  /** Begins the check of a suspect, once in each suspicion. */
  #check(member: SwimRecord): void {
    const core = this.#core;
    const { name, address, suspicion } = member;
    if (!this.#isSubscriber || !this.#isOn) return;
    if (suspicion === undefined || this.#checked.has(suspicion)) return;
    // A short check cannot distinguish a member with very late acks from an unreachable member, so
    // leave it to the suspicion timeout.
    if (this.#roundTrips.wasLate(name)) return;
    const controls = this.#randomControls();
    if (controls.length === 0) return;
    if (!this.#budget.take(address, core.nowMs)) {
      core.metrics.silenceNoticesRefused.add();
      return;
    }
    this.#checked.add(suspicion);
    // The check must be long enough for the suspect and for one control to respond.
    const waitMs = Math.max(
      this.#roundTrips.waitMs(name),
      Math.min(...controls.map(({ name }) => this.#roundTrips.waitMs(name))),
    );
    const check: ReachabilityCheck = {
      member,
      suspicion,
      stepMs: waitMs / STEPS_PER_WAIT,
      seqNo: core.acks.expect(() => check.isAnswered = true),
      controlSeqNo: core.acks.expect(() => check.controlStep ??= check.step),
      isAnswered: false,
      step: 0,
      controlStep: undefined,
    };
    this.#step(check, 0);
  }

  /** Each step picks new controls, because the previous ones may be unreachable too. */
  #randomControls(): SwimRecord[] {
    const { members } = this.#core;
    return members.pick(CONTROLS, ({ state }) => state === "alive");
  }

  #step(check: ReachabilityCheck, index: number): void {
    const { deadlines, nowMs } = this.#core;
    // Give our last dial as much time as the control needed. Otherwise a slow node would receive
    // the ack for its first control ping, but no response to any of its dials.
    const { controlStep = FIRST_CONTROL_STEP } = check;
    const isOver = index >= STEPS + controlStep - FIRST_CONTROL_STEP;
    if (isOver || check.isAnswered || check.suspicion.isOver) {
      this.#end(check);
      return;
    }
    check.step = index;
    if (index < STEPS) this.#ask(check, index);
    deadlines.add(nowMs + check.stepMs, () => this.#step(check, index + 1));
  }

  #ask(check: ReachabilityCheck, index: number): void {
    const core = this.#core;
    const { member, stepMs, seqNo } = check;
    const ping = core.pingTo(member.name, seqNo);
    // The ping carries no gossip, which would probably be lost.
    core.sendAlone(member.address, ping);
    if (index >= FIRST_CONTROL_STEP && check.controlStep === undefined) {
      for (const { name, address } of this.#randomControls()) {
        core.sendAlone(address, core.pingTo(name, check.controlSeqNo));
      }
    }
    // A healthy member answers the first ping, and needs no dial.
    if (index > 0) {
      // The dial must outlast the check, which a slow control can make much longer.
      const endMs = core.nowMs + (2 * STEPS - index) * stepMs;
      this.#streams.ping(member, ping, endMs, {
        onDial: (_, outcome) => check.isAnswered ||= outcome !== "failed",
      });
    }
  }

  #end(check: ReachabilityCheck): void {
    const core = this.#core;
    const { member: { name }, suspicion } = check;
    core.acks.forget(check.seqNo);
    core.acks.forget(check.controlSeqNo);
    if (check.isAnswered || suspicion.isOver || !this.#isOn) return;
    if (check.controlStep === undefined || this.#hasJustPaused()) {
      // This node may itself be cut off or slow. The next suspect message begins another check.
      this.#checked.delete(suspicion);
      return;
    }
    this.#marks.add(name);
    core.metrics.unreachable.add();
    core.facts?.add(FactKind.unreachable, core.nowMs, name);
    core.log(
      "INFO",
      `${name} is unreachable: its machine responds to neither pings nor connection attempts`,
    );
    core.emit({ kind: "reachability", name });
  }
}
