/**
 * Detects a crashed process from evidence, long before a suspicion would time out.
 *
 * When a process dies and its machine keeps running, the machine closes the connections of the
 * process and refuses new ones. A paused process, a dead machine and a cut cable do neither. So
 * silence is never evidence of a death; it only takes traffic away (`silence_evidence.ts`). Both
 * mechanisms send their pings and dials through `inquiry.ts`.
 *
 * A firewall refuses connections too, and it refuses every member alike, so more witnesses prove
 * nothing. The independent evidence is the idle watch connection between neighbours
 * (`watch_connections.ts`): a firewall that rejects packets leaves it open, and a crash closes it.
 *
 *     our watch connection to the member has closed, a dial is refused,
 *         |              or another member suspects a member near us
 *         v
 *      inquiry --a sign of life--------------------> end: the member is alive
 *      | ^   | --a watch connection is still open--> end: the suspicion decides
 *      | |   | --more dials silent than refused----> end: the suspicion decides
 *      | +---+ ping, wait, dial; refused again
 *      |
 *      +--second refusal--> we accuse the member
 *      +--sixth refusal, and enough others accuse it too--> dead
 *
 * These rules prevent false deaths:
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

import { FactKind } from "../../facts/kinds.ts";
import type { Claims } from "../protocol/claims.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { Inquiries, Inquiry, InquiryEnd } from "./inquiry.ts";
import type { KnownMember, Member } from "../protocol/member.ts";
import { RateBudget } from "../transport/replies.ts";
import type { DialOutcome } from "../transport/stream.ts";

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
/** Longest inquiry, ms. Without enough accusers by then, the suspicion decides. */
const INQUIRY_MS_MAX = 5_000;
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
 * ack. After a watch connection has closed, an inquiry tolerates this many such dials.
 */
const SILENCES_AFTER_CLOSE = 2;
/** Most inquiries at a time. Further members are left to the ordinary suspicion. */
const INQUIRIES_MAX = 256;
/** Most members that have their own budget for inquiries. */
const SUSPECTS_MAX = 64;

const DIAL_FACTS = {
  connected: FactKind.connected,
  refused: FactKind.refused,
  failed: FactKind.undialable,
} as const;

/**
 * What began an inquiry: a refused dial, another member's accusation, or a closed watch connection.
 */
type Trigger = "refusal" | "accusation" | "watchClosed";

/** What this file needs to know about watch connections. */
export interface WatchStatus {
  /** Whether we have an open watch connection to the member, whichever side opened it. */
  isOpenTo(member: KnownMember): boolean;
  /** The members that should have a watch connection to this member. */
  watchersOf(member: KnownMember): KnownMember[];
}

/** The evidence that one inquiry has collected about a member that may have crashed. */
interface Case {
  readonly inquiry: Inquiry;
  readonly member: Member;
  readonly name: string;
  /** The member's incarnation when the inquiry began. A newer one is a sign of life. */
  readonly incarnation: number;
  readonly trigger: Trigger;
  /** Whether our last watch connection to the member has closed, before or during the inquiry. */
  hasLostWatch: boolean;
  hasAccused: boolean;
  refusals: number;
  /** Dials that were neither answered nor refused. */
  silences: number;
  /** Instants of the first and of the latest refusal, ms. */
  firstMs: number;
  latestMs: number;
}

export class CrashEvidence {
  readonly #core: SwimCore;
  readonly #claims: Claims;
  readonly #inquiries: Inquiries;
  readonly #watches: WatchStatus;
  readonly #cases = new Map<KnownMember, Case>();
  /** Limits the inquiries that forged accusations and watch connections can cause. */
  readonly #budget: RateBudget;

  constructor(
    core: SwimCore,
    claims: Claims,
    inquiries: Inquiries,
    watches: WatchStatus,
  ) {
    this.#watches = watches;
    this.#core = core;
    this.#claims = claims;
    this.#inquiries = inquiries;
    const { verifications } = core.config.limits;
    this.#budget = new RateBudget(verifications, SUSPECTS_MAX);
  }

  /** Whether crash detection is active on this node. */
  get isOn(): boolean {
    const { config, isLeaving } = this.#core;
    return config.crashEvidence && config.streamPings && !isLeaving;
  }

  // --- Inputs ---------------------------------------------------------------

  /** Checks a member that another member suspects, if we are near it on the hash ring. */
  verify(name: string): void {
    const { members, nowMs, self } = this.#core;
    const suspect = members.get(name);
    if (self === undefined || suspect === undefined) return;
    if (suspect.state !== "suspect" || this.#cases.has(suspect)) return;
    if (!this.#verifiersOf(suspect).includes(self)) return;
    if (!this.#budget.take(suspect.address, nowMs)) return;
    this.#open(suspect, "accusation")?.inquiry.dial();
  }

  /** Begins an inquiry because a watch connection to the member has closed. */
  watchClosed(name: string): void {
    const core = this.#core;
    const member = core.members.get(name);
    if (!member?.isLive || this.#isWatched(member)) return;
    const running = this.#cases.get(member);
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
   * @param dialer the case whose inquiry made the dial, if any
   */
  dialEnded(
    member: KnownMember | undefined,
    outcome: DialOutcome,
    dialer?: Case,
  ): void {
    if (member === undefined) return;
    const { facts, nowMs, roundTrips } = this.#core;
    const found = this.#cases.get(member);
    // A successful dial is only worth recording while the member's acks are overdue.
    if (outcome !== "connected" || member.isOverdue) {
      facts?.add(DIAL_FACTS[outcome], nowMs, member.name);
    }
    switch (outcome) {
      case "connected":
        // After a watch connection has closed, the port may linger, so only an ack proves life.
        if (!found?.hasLostWatch) {
          this.#inquiries.answered(member);
          return;
        }
        if (found !== dialer || this.#countSilence(found)) return;
        found.inquiry.timer.set(nowMs + roundTrips.overdueMs(member));
        return;
      case "refused":
        this.#refused(member, found);
        return;
      case "failed":
        if (found === undefined || found !== dialer) return;
        if (!this.#countSilence(found)) found.inquiry.dial();
    }
  }

  /**
   * Counts a dial that was neither answered nor refused, and ends the inquiry if there are too
   * many.
   *
   * @returns whether the inquiry has ended
   */
  #countSilence(found: Case): boolean {
    const { hasLostWatch, refusals } = found;
    const tolerated = refusals + (hasLostWatch ? SILENCES_AFTER_CLOSE : 0);
    if (++found.silences <= tolerated) return false;
    found.inquiry.end("unclear");
    return true;
  }

  /** Begins an inquiry, unless it is not allowed or an open watch connection makes it needless. */
  #open(known: KnownMember, trigger: Trigger): Case | undefined {
    const core = this.#core;
    const isWanted = this.isOn && known.isLive && !core.isSelf(known.name);
    if (!isWanted || this.#cases.size >= INQUIRIES_MAX) return undefined;
    if (this.#isWatched(known)) return undefined;
    const inquiry: Inquiry = this.#inquiries.open(known, {
      onDue: () => inquiry.dial(),
      onDial: (dialed, outcome) => this.dialEnded(dialed, outcome, found),
      onEnd: (how) => this.#ended(found, how),
    });
    const { member, incarnation } = inquiry;
    const found: Case = {
      inquiry,
      member,
      name: member.name,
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
    this.#cases.set(member, found);
    return found;
  }

  /** Counts a refused dial, and takes the next step in the drawing at the top of this file. */
  #refused(member: KnownMember, known: Case | undefined): void {
    const found = known ?? this.#open(member, "refusal");
    if (found === undefined) return;
    const { inquiry } = found;
    if (this.#isWatched(member)) {
      inquiry.end("unclear");
      return;
    }
    const core = this.#core;
    const { nowMs } = core;
    const overdueMs = core.roundTrips.overdueMs(member);
    // Concurrent dials count as one refusal. The inquiry's own dial may also be too early, if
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
      this.#askWatchers(inquiry);
    }
    if (refusals >= REFUSALS_TO_DECLARE && found.hasAccused) {
      if (hasLostWatch && this.#isConfirmed(found)) {
        this.#declareDead(found);
        return;
      }
      this.#askVerifier(found);
    }
    const sinceMs = nowMs - found.firstMs;
    if (sinceMs > INQUIRY_MS_MAX) {
      inquiry.end("unclear");
      return;
    }
    core.sendPing(member, inquiry.ping);
    const waitMs = Math.max(overdueMs, sinceMs * WAIT_SHARE);
    inquiry.timer.set(nowMs + waitMs);
  }

  /** An open watch connection shows that the process still runs, even if dials are refused. */
  #isWatched(member: KnownMember): boolean {
    return this.#watches.isOpenTo(member);
  }

  /** Asks the other watchers. If one has an open connection, its ack ends the inquiry. */
  #askWatchers({ member, seqNo }: Inquiry): void {
    const core = this.#core;
    for (const { name, address } of this.#watches.watchersOf(member)) {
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
    found.member.crashedIncarnation = found.incarnation;
    this.#claims.accuse(found);
  }

  /** The members that verify a suspicion of this one. */
  #verifiersOf(member: KnownMember): KnownMember[] {
    return this.#core.hashRing.nearestAlive(member, VERIFIERS_PER_SIDE);
  }

  /**
   * Sends our accusation to another verifier, in case we have missed the dead message. A verifier
   * with its own evidence of the crash answers with that message.
   */
  #askVerifier(found: Case): void {
    const core = this.#core;
    const others = this.#verifiersOf(found.member)
      .filter(({ name }) => !core.isSelf(name));
    const other = others[found.refusals % others.length];
    if (other === undefined) return;
    core.sendAlone(other.address, core.claim("suspect", found));
  }

  /**
   * Whether enough other members accuse the member: two, or all of them if there are fewer. Members
   * that seem to have crashed as well are not expected to confirm.
   */
  #isConfirmed({ member, firstMs, latestMs }: Case): boolean {
    const { config, members } = this.#core;
    if (members.liveCount === 2) return latestMs - firstMs >= UNCONFIRMED_MS;
    let others = members.liveCount - 2;
    for (const found of this.#cases.values()) {
      const isCrashed = found.refusals >= REFUSALS_TO_ACCUSE;
      if (isCrashed && found.member !== member) others--;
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
    this.#claims.dead(core.claim("dead", found));
  }

  /** Forgets a case, and counts its outcome if it was the verification of an accusation. */
  #ended({ member, trigger, refusals }: Case, how: InquiryEnd): void {
    const { metrics } = this.#core;
    this.#cases.delete(member);
    if (trigger !== "accusation") return;
    if (how === "answered") metrics.verificationsAnswered.add();
    else if (refusals >= REFUSALS_TO_ACCUSE) {
      metrics.verificationsConfirmed.add();
    } else metrics.verificationsUnclear.add();
  }
}
