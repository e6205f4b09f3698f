/**
 * Crash detection: recognizes a crashed process by its closed and refused TCP connections, long
 * before a suspicion would time out.
 *
 * When a process dies and its machine keeps running, the machine closes the connections of the
 * process and refuses new ones. A paused process, a dead machine and a cut cable do neither. So
 * a lack of responses never proves a crash; it only stops traffic (`silence_evidence.ts`).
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

import { putNewest } from "../../kit/newest.ts";
import type { Claims } from "../protocol/claims.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { Descriptor, Member } from "../protocol/member.ts";
import type { ProbeReport } from "../protocol/probe_report.ts";
import type { HashRing } from "../ring/hash_ring.ts";
import type { RoundTrips } from "../round_trips/round_trips.ts";
import { RateBudget } from "../transport/replies.ts";
import type { DialOutcome } from "../transport/stream.ts";
import type { Streams } from "../transport/streams.ts";
import { Inquiry, type InquiryEnd } from "./inquiry.ts";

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
const INQUIRY_TIMEOUTS_MAX = 10;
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
const SILENCES_AFTER_CLOSE = 2;
/** Maximum number of concurrent crash checks. Further members are left to ordinary suspicion. */
const INQUIRIES_MAX = 256;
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
  isOpenTo(member: Member): boolean;
  /** The members that should have a watch connection to this member. */
  watchersOf(member: Member): Descriptor[];
}

/** The evidence that one crash check has collected about a member that may have crashed. */
interface Case {
  readonly inquiry: Inquiry;
  readonly name: string;
  /** The member's incarnation when the check began. A newer one is a sign of life. */
  readonly incarnation: number;
  readonly trigger: Trigger;
  /** Whether our last watch connection to the member has closed, before or during the check. */
  hasLostWatch: boolean;
  hasAccused: boolean;
  refusals: number;
  /** Dials that were neither answered nor refused. */
  silences: number;
  /** Instants of the first and of the latest refusal, ms. */
  firstMs: number;
  latestMs: number;
}

/** The mechanisms that crash detection works with. */
export interface CrashEvidenceParts {
  readonly claims: Claims;
  readonly streams: Streams;
  readonly report: ProbeReport;
  readonly ring: HashRing;
  readonly roundTrips: RoundTrips;
  readonly watches: WatchStatus;
}

export class CrashEvidence {
  readonly #core: SwimCore;
  readonly #parts: CrashEvidenceParts;
  /** The running crash checks, by the member's name. */
  readonly #cases = new Map<string, Case>();
  /** By name, the incarnation for which we have our own evidence of a crash. */
  readonly #crashed = new Map<string, number>();
  /** Limits the crash checks that forged accusations and watch connections can cause. */
  readonly #budget: RateBudget;

  constructor(core: SwimCore, parts: CrashEvidenceParts) {
    this.#core = core;
    this.#parts = parts;
    const { verifications } = core.config.limits;
    this.#budget = new RateBudget(verifications, SUSPECTS_MAX);
  }

  /** Whether crash detection is active on this node. */
  get isOn(): boolean {
    const { config, isLeaving } = this.#core;
    return config.crashEvidence && config.streamPings && !isLeaving;
  }

  /** Whether we have our own evidence that the member's present incarnation has crashed. */
  hasCrashed({ name, incarnation }: Member): boolean {
    return this.#crashed.get(name) === incarnation;
  }

  /** Returns the members whose check has neither a timer nor a dial. The simulator expects none. */
  stalled(): string[] {
    if (this.#cases.size === 0) return [];
    return [...this.#cases.values()].filter(({ inquiry }) => inquiry.isStalled)
      .map(({ name }) => name);
  }

  // --- Inputs ---------------------------------------------------------------

  /**
   * Ends the crash check of a member that has shown a sign of life. A firewall that rejects all
   * inbound traffic may still let the member's pings out.
   */
  answered(name: string): void {
    this.#cases.get(name)?.inquiry.end("answered");
  }

  /** Checks a member that another member suspects, if we are near it on the hash ring. */
  verify(name: string): void {
    const { members, nowMs, self } = this.#core;
    const suspect = members.get(name);
    if (self === undefined || suspect === undefined) return;
    if (suspect.state !== "suspect" || this.#cases.has(name)) return;
    if (!this.#verifiersOf(suspect).includes(self.node)) return;
    if (!this.#budget.take(suspect.address, nowMs)) return;
    const found = this.#open(suspect, "accusation");
    if (found !== undefined) this.#dial(found);
  }

  /** Begins a crash check because a watch connection to the member has closed. */
  watchClosed(name: string): void {
    const core = this.#core;
    const member = core.members.get(name);
    if (!member?.isLive || this.#isWatched(member)) return;
    const running = this.#cases.get(member.name);
    if (running !== undefined) {
      running.hasLostWatch = true;
      return;
    }
    if (!this.#budget.take(member.address, core.nowMs)) return;
    const inquiry = this.#open(member, "watchClosed")?.inquiry;
    if (inquiry === undefined) return;
    core.sendPing(member, inquiry.ping);
    inquiry.timer.set(core.nowMs + PORT_CLOSE_MS);
  }

  /**
   * Handles the outcome of any dial to a member, including those of probes and push/pulls.
   *
   * @param dialer the state of the crash check that made the dial, if any
   */
  dialEnded(
    member: Member | undefined,
    outcome: DialOutcome,
    dialer?: Case,
  ): void {
    if (member === undefined) return;
    const { nowMs } = this.#core;
    const { report, roundTrips } = this.#parts;
    const found = this.#cases.get(member.name);
    report.dialEnded(member, outcome);
    switch (outcome) {
      case "connected":
        // After a watch connection has closed, the port may linger, so only an ack proves life.
        if (!found?.hasLostWatch) {
          this.answered(member.name);
          return;
        }
        if (found !== dialer || this.#countSilence(found)) return;
        found.inquiry.timer.set(nowMs + roundTrips.waitMs(member.name));
        return;
      case "refused":
        this.#refused(member, found);
        return;
      case "failed":
        if (found === undefined || found !== dialer) return;
        if (!this.#countSilence(found)) this.#dial(found);
    }
  }

  /** The wait covers two round trips: the dial, and the ping over the stream. */
  #dial({ inquiry, name }: Case): void {
    inquiry.dial(2 * this.#parts.roundTrips.waitMs(name));
  }

  /**
   * Counts a dial that was neither answered nor refused, and ends the check if there are too
   * many.
   *
   * @returns whether the check has ended
   */
  #countSilence(found: Case): boolean {
    const { hasLostWatch, refusals } = found;
    const tolerated = refusals + (hasLostWatch ? SILENCES_AFTER_CLOSE : 0);
    if (++found.silences <= tolerated) return false;
    found.inquiry.end("unclear");
    return true;
  }

  /** Starts a crash check, unless it is not allowed or a watch connection is still open. */
  #open(known: Member, trigger: Trigger): Case | undefined {
    const core = this.#core;
    const isWanted = this.isOn && known.isLive && !core.isSelf(known.name);
    if (!isWanted || this.#cases.size >= INQUIRIES_MAX) return undefined;
    if (this.#isWatched(known)) return undefined;
    const { name, incarnation } = known;
    const inquiry = new Inquiry(core, this.#parts.streams, known, {
      onDue: () => this.#dial(found),
      onDial: (dialed, outcome) => this.dialEnded(dialed, outcome, found),
      onAnswer: () => this.answered(name),
      onEnd: (how) => this.#ended(found, how),
    });
    const found: Case = {
      inquiry,
      name,
      incarnation,
      trigger,
      hasLostWatch: trigger === "watchClosed",
      hasAccused: false,
      refusals: 0,
      silences: 0,
      firstMs: 0,
      latestMs: Number.NEGATIVE_INFINITY,
    };
    if (trigger === "accusation") core.metrics.verifications.add();
    this.#cases.set(name, found);
    return found;
  }

  /** Counts a refused dial, and takes the next step in the drawing at the top of this file. */
  #refused(member: Member, known: Case | undefined): void {
    const found = known ?? this.#open(member, "refusal");
    if (found === undefined) return;
    const { inquiry } = found;
    if (this.#isWatched(member)) {
      inquiry.end("unclear");
      return;
    }
    const core = this.#core;
    const { nowMs } = core;
    const overdueMs = this.#parts.roundTrips.waitMs(member.name);
    // Concurrent dials count as one refusal. The check's own dial may also be too early, if
    // `overdueMs` has grown since the last one; the timer then repeats it.
    const countsFromMs = found.latestMs + overdueMs;
    if (nowMs < countsFromMs) {
      if (!inquiry.timer.isSet) inquiry.timer.set(countsFromMs);
      return;
    }
    if (found.refusals++ === 0) found.firstMs = nowMs;
    found.latestMs = nowMs;
    const { refusals, hasLostWatch } = found;
    const mayAccuse = hasLostWatch || member.state === "suspect";
    if (refusals >= REFUSALS_TO_ACCUSE && mayAccuse) this.#accuse(found);
    if (hasLostWatch && REFUSALS_TO_ASK.includes(refusals)) {
      this.#askWatchers(member, inquiry);
    }
    if (refusals >= REFUSALS_TO_DECLARE && found.hasAccused) {
      if (hasLostWatch && this.#isConfirmed(member, found)) {
        this.#declareDead(found);
        return;
      }
      this.#askVerifier(member, found);
    }
    const sinceMs = nowMs - found.firstMs;
    const longestMs = INQUIRY_TIMEOUTS_MAX * core.config.profile.probeTimeoutMs;
    if (sinceMs > Math.max(longestMs, 2 * UNCONFIRMED_MS)) {
      inquiry.end("unclear");
      return;
    }
    core.sendPing(member, inquiry.ping);
    const waitMs = Math.max(overdueMs, sinceMs * WAIT_SHARE);
    inquiry.timer.set(nowMs + waitMs);
  }

  /** An open watch connection shows that the process still runs, even if dials are refused. */
  #isWatched(member: Member): boolean {
    return this.#parts.watches.isOpenTo(member);
  }

  /** Asks the other watchers. If one has an open connection, its ack ends the check. */
  #askWatchers(member: Member, { seqNo }: Inquiry): void {
    const core = this.#core;
    for (const { name, address } of this.#parts.watches.watchersOf(member)) {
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

  #accuse(found: Case): void {
    if (found.hasAccused) return;
    found.hasAccused = true;
    this.#core.metrics.crashEvidence.add();
    putNewest(this.#crashed, found.name, found.incarnation, CRASHED_MAX);
    this.#parts.claims.accuse(this.#core.claim("suspect", found));
  }

  /** The members that verify a suspicion of the given member. */
  #verifiersOf(member: Member): Descriptor[] {
    const { members } = this.#core;
    const isAlive = ({ name }: Descriptor) =>
      members.get(name)?.state === "alive";
    return this.#parts.ring.nearest(member.node, VERIFIERS_PER_SIDE, isAlive);
  }

  /**
   * Sends our accusation to another verifier, in case we have missed the dead message. A verifier
   * with its own evidence of the crash answers with that message.
   */
  #askVerifier(member: Member, found: Case): void {
    const core = this.#core;
    const others = this.#verifiersOf(member)
      .filter(({ name }) => !core.isSelf(name));
    const other = others[found.refusals % others.length];
    if (other === undefined) return;
    core.sendAlone(other.address, core.claim("suspect", found));
  }

  /**
   * Whether enough other members accuse the member: two, or all of them if there are fewer. Members
   * that seem to have crashed as well are not expected to confirm.
   */
  #isConfirmed(member: Member, { firstMs, latestMs }: Case): boolean {
    const { config, members } = this.#core;
    if (members.liveCount === 2) return latestMs - firstMs >= UNCONFIRMED_MS;
    let others = members.liveCount - 2;
    for (const found of this.#cases.values()) {
      const isCrashed = found.refusals >= REFUSALS_TO_ACCUSE;
      if (isCrashed && found.name !== member.name) others--;
    }
    // At least one accuser is needed: if all others seem to have crashed, we are probably cut off.
    const wanted = Math.min(
      CONFIRMATIONS_MAX,
      Math.max(1, Math.min(others, config.profile.suspicionMult - 2)),
    );
    const accusers = member.suspicion?.accusersOtherThan(config.name);
    return (accusers ?? 0) >= wanted;
  }

  #declareDead(found: Case): void {
    const core = this.#core;
    found.inquiry.end("confirmed");
    core.metrics.crashDeclared.add();
    core.log(
      "INFO",
      `Marking ${found.name} as failed, it does not answer and its machine refuses connections`,
    );
    this.#parts.claims.dead(core.claim("dead", found));
  }

  /** Removes a finished check, and counts its outcome if it verified an accusation. */
  #ended({ name, trigger, refusals }: Case, how: InquiryEnd): void {
    const { metrics } = this.#core;
    this.#cases.delete(name);
    if (trigger !== "accusation") return;
    if (how === "answered") metrics.verificationsAnswered.add();
    else if (refusals >= REFUSALS_TO_ACCUSE) {
      metrics.verificationsConfirmed.add();
    } else metrics.verificationsUnclear.add();
  }
}
