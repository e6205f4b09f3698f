/**
 * Noticing a crash by evidence, long before a suspicion runs out.
 *
 * When a process dies, its machine closes its connections and refuses new ones. A paused
 * process, a dead machine and a cut cable do neither. Silence is never evidence of a death; it
 * only takes traffic away (`silence_evidence.ts`). Both ask by way of `inquiry.ts`.
 *
 * A firewall refuses connections too, and it refuses every witness alike, so more witnesses
 * prove nothing. The independent evidence is the line, an idle watch connection between
 * neighbours (`watch_connections.ts`): a firewall that rejects packets leaves it open, and a crash closes it.
 *
 *     our line to the member has closed, a dial is refused,
 *         |              or another member suspects a neighbour
 *         v
 *      inquiry --a sign of life-----------------> over: the member lives
 *      | ^   | --a line to it is still open-----> over: the suspicion decides
 *      | |   | --more dials silent than refused-> over: the suspicion decides
 *      | +---+ ping, wait, dial; refused again
 *      |
 *      +--second refusal--> we accuse the member
 *      +--sixth refusal, and enough others accuse it too--> dead
 *
 * Rules that prevent false deaths:
 *
 * - A refusal counts only if a ping before it had time to be answered.
 * - Only a witness whose line has closed begins a suspicion or declares a death. It first asks
 *   the other neighbours whether their lines are open. A witness without a line only confirms.
 * - A member that holds no lines, such as HashiCorp's agent, is left to the suspicion.
 * - Our own evidence is not enough, because the firewall may be ours. When only two members are
 *   left, time takes the place of the others. Accusations never replace our own evidence.
 * - A member is only declared dead right after a refusal, so one that was restarted stays alive.
 * - Accusations and lines can be forged. They only make the neighbours of the suspect on the
 *   ring check it, at a limited rate.
 *
 * Source: our own.
 */

import { FactKind } from "../facts/kinds.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import type { Inquiries, Inquiry, InquiryEnd } from "./inquiry.ts";
import type { KnownMember, Member } from "./member.ts";
import { RateBudget } from "./replies.ts";
import type { DialOutcome } from "./stream.ts";

/** Refusals after which we accuse the member, and after which we may declare it dead. */
const REFUSALS_TO_ACCUSE = 2;
const REFUSALS_TO_DECLARE = 6;
/** Refusals after which we ask the other neighbours about their lines: twice, against loss. */
const REFUSALS_TO_ASK = [4, 5];
/** Other accusers needed to declare a death; fewer in small clusters and some profiles. */
const CONFIRMATIONS_MAX = 2;
/** How long a member must refuse if no other can confirm it, ms: a firewall may restart. */
const UNCONFIRMED_MS = 2_500;
/** Longest inquiry, ms. Without enough accusers by then, the suspicion decides. */
const INQUIRY_MS_MAX = 5_000;
/** The wait between two dials is at least this share of the time since the first refusal. */
const WAIT_SHARE = 1 / 8;
/** Neighbours that verify a suspicion, on each side of the suspect. */
const VERIFIERS_PER_SIDE = 3;
/** After a line has closed, the system may take this long to close the port, ms. */
const PORT_CLOSE_MS = 20;
/**
 * It may take longer, and connections are accepted that nobody answers. So many do not end an
 * inquiry that a line has begun.
 */
const SILENCES_AFTER_CLOSE = 2;
/** Maximum number of inquiries at a time; suspicions decide about other members. */
const INQUIRIES_MAX = 256;
/** Maximum number of suspects whose verifications are counted. */
const SUSPECTS_MAX = 64;

const DIAL_FACTS = {
  connected: FactKind.connected,
  refused: FactKind.refused,
  failed: FactKind.undialable,
} as const;

/** What begins an inquiry: a refused dial, the accusation of another member, a closed line. */
type Trigger = "refusal" | "accusation" | "watchClosed";

/** What an inquiry needs to know about lines. */
export interface WatchStatus {
  /** Whether we hold a line to the member. */
  isOpenTo(member: KnownMember): boolean;
  /** The members that should hold a line to it. */
  watchersOf(member: KnownMember): KnownMember[];
}

/** One member that may have crashed. */
interface Case {
  readonly inquiry: Inquiry;
  readonly member: Member;
  readonly name: string;
  /** At the start; a newer one is a sign of life. */
  readonly incarnation: number;
  readonly trigger: Trigger;
  /** Whether our last line to the member has closed, before the inquiry or during it. */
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
  /** For inquiries that a stranger may have caused. */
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

  /** Whether we look for crashed members. */
  get isOn(): boolean {
    const { config, isLeaving } = this.#core;
    return config.crashEvidence && config.streamPings && !isLeaving;
  }

  // --- What happens ---------------------------------------------------------

  /** Another member suspects this one: checks it too, if we are one of its neighbours. */
  verify(name: string): void {
    const { members, nowMs, self } = this.#core;
    const suspect = members.get(name);
    if (self === undefined || suspect === undefined) return;
    if (suspect.state !== "suspect" || this.#cases.has(suspect)) return;
    if (!this.#verifiersOf(suspect).includes(self)) return;
    if (!this.#budget.take(suspect.address, nowMs)) return;
    this.#open(suspect, "accusation")?.inquiry.dial();
  }

  /** The line to a member has closed, see `watch_connections.ts`: its process may have ended. */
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

  /** A dial to a member has ended. @param dialer the case whose inquiry has dialed, if any */
  dialEnded(
    member: KnownMember | undefined,
    outcome: DialOutcome,
    dialer?: Case,
  ): void {
    if (member === undefined) return;
    const { facts, nowMs, roundTrips } = this.#core;
    const found = this.#cases.get(member);
    // A stream that works is only worth noting if pings do not.
    if (outcome !== "connected" || member.isOverdue) {
      facts?.add(DIAL_FACTS[outcome], nowMs, member.name);
    }
    switch (outcome) {
      case "connected":
        // The port may close a moment after the line, so only an ack counts then.
        if (!found?.hasLostWatch) return this.#inquiries.answered(member);
        if (found !== dialer || this.#countSilence(found)) return;
        found.inquiry.timer.set(nowMs + roundTrips.overdueMs(member));
        return;
      case "refused":
        return this.#refused(member, found);
      case "failed":
        if (found === undefined || found !== dialer) return;
        if (!this.#countSilence(found)) found.inquiry.dial();
    }
  }

  /** Counts a dial without a result. @returns whether the inquiry has ended because of it */
  #countSilence(found: Case): boolean {
    const { hasLostWatch, refusals } = found;
    const tolerated = refusals + (hasLostWatch ? SILENCES_AFTER_CLOSE : 0);
    if (++found.silences <= tolerated) return false;
    found.inquiry.end("unclear");
    return true;
  }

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

  #refused(member: KnownMember, known: Case | undefined): void {
    const found = known ?? this.#open(member, "refusal");
    if (found === undefined) return;
    const { inquiry } = found;
    if (this.#isWatched(member)) return inquiry.end("unclear");
    const core = this.#core;
    const { nowMs } = core;
    const overdueMs = core.roundTrips.overdueMs(member);
    // Dials at the same time count once. Our own may be too early if `overdueMs` has grown.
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
        return this.#declareDead(found);
      }
      this.#askVerifier(found);
    }
    const sinceMs = nowMs - found.firstMs;
    if (sinceMs > INQUIRY_MS_MAX) return inquiry.end("unclear");
    core.sendPing(member, inquiry.ping);
    const waitMs = Math.max(overdueMs, sinceMs * WAIT_SHARE);
    inquiry.timer.set(nowMs + waitMs);
  }

  /** Whether an open line shows that the process has not ended, whoever refuses our dials. */
  #isWatched(member: KnownMember): boolean {
    return this.#watches.isOpenTo(member);
  }

  /** A neighbour whose line is open answers with an ack, which ends the inquiry. */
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

  /** Perhaps we missed the death. A neighbour with evidence answers our accusation with it. */
  #askVerifier(found: Case): void {
    const core = this.#core;
    const others = this.#verifiersOf(found.member)
      .filter(({ name }) => !core.isSelf(name));
    const other = others[found.refusals % others.length];
    if (other === undefined) return;
    core.sendAlone(other.address, core.claim("suspect", found));
  }

  /**
   * Whether enough others accuse the member: two, or all if there are fewer. Those that seem to
   * have crashed as well do not count.
   */
  #isConfirmed({ member, firstMs, latestMs }: Case): boolean {
    const { config, members } = this.#core;
    if (members.liveCount === 2) return latestMs - firstMs >= UNCONFIRMED_MS;
    let others = members.liveCount - 2;
    for (const found of this.#cases.values()) {
      const isCrashed = found.refusals >= REFUSALS_TO_ACCUSE;
      if (isCrashed && found.member !== member) others--;
    }
    // If everybody else seems to have crashed, we are probably cut off ourselves.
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
    const text =
      `Marking ${found.name} as failed, it does not answer and its machine refuses connections`;
    core.log("INFO", text);
    this.#claims.dead(core.claim("dead", found));
  }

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
