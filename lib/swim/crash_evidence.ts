/**
 * Noticing a crash by evidence, long before a suspicion runs out.
 *
 * When a process dies, its machine closes its connections and refuses new ones. A paused
 * process, a dead machine and a cut cable do neither. Silence is never evidence.
 *
 * A firewall refuses connections too, and it refuses every witness alike, so more witnesses
 * prove nothing. The independent evidence is the line, an idle watch connection between
 * neighbours (`lines.ts`): a firewall that rejects packets leaves it open, and a crash closes it.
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
import type { Timer } from "../kit/deadlines.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import type { KnownMember, Member } from "./member.ts";
import { RateBudget } from "./replies.ts";
import type { DialOutcome } from "./stream.ts";
import type { Streams } from "./streams.ts";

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
const PORT_MS = 20;
/**
 * It may take longer, and connections are accepted that nobody answers. So many do not end an
 * inquiry that a line has begun.
 */
const SILENCES_OF_LINE = 2;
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
type Occasion = "refusal" | "accusation" | "line";

/** What an inquiry needs to know about lines. */
export interface Watch {
  /** Whether we hold a line to the member. */
  isOpenTo(member: KnownMember): boolean;
  /** The members that should hold a line to it. */
  watchersOf(member: KnownMember): KnownMember[];
}

/** One member that may have crashed. */
interface Inquiry {
  readonly member: Member;
  readonly name: string;
  /** At the start; a newer one is a sign of life. */
  readonly incarnation: number;
  /** The same for all pings of this inquiry. */
  readonly seqNo: number;
  readonly occasion: Occasion;
  /** Whether our last line to the member has closed, before the inquiry or during it. */
  hasLostLine: boolean;
  hasAccused: boolean;
  /** Dials that have no outcome yet. */
  dials: number;
  refusals: number;
  /** Dials that were neither answered nor refused. */
  silences: number;
  /** Instants of the first and of the latest refusal, ms. */
  firstMs: number;
  latestMs: number;
  /** Fires when the last ping is overdue. An inquiry always waits for this timer or a dial. */
  readonly timer: Timer;
}

export class CrashEvidence {
  readonly #core: SwimCore;
  readonly #claims: Claims;
  readonly #streams: Streams;
  readonly #watch: Watch;
  readonly #inquiries = new Map<KnownMember, Inquiry>();
  /** For inquiries that a stranger may have caused. */
  readonly #budget: RateBudget;

  constructor(core: SwimCore, claims: Claims, streams: Streams, watch: Watch) {
    this.#watch = watch;
    this.#core = core;
    this.#claims = claims;
    this.#streams = streams;
    const { verifications } = core.config.limits;
    this.#budget = new RateBudget(verifications, SUSPECTS_MAX);
  }

  /** Whether we look for crashed members. */
  get isOn(): boolean {
    const { config, isLeaving } = this.#core;
    return config.crashEvidence && config.streamPings && !isLeaving;
  }

  /** Members whose inquiry waits for nothing, and so would never end. For the simulator. */
  stalled(): string[] {
    if (this.#inquiries.size === 0) return [];
    return [...this.#inquiries.values()]
      .filter(({ timer, dials }) => !timer.isSet && dials === 0)
      .map(({ name }) => name);
  }

  // --- What happens ---------------------------------------------------------

  /** Another member suspects this one: checks it too, if we are one of its neighbours. */
  verify(name: string): void {
    const { members, nowMs, self } = this.#core;
    const suspect = members.get(name);
    if (self === undefined || suspect === undefined) return;
    if (suspect.state !== "suspect" || this.#inquiries.has(suspect)) return;
    if (!this.#neighboursOf(suspect).includes(self)) return;
    if (!this.#budget.take(suspect.address, nowMs)) return;
    const inquiry = this.#open(suspect, "accusation");
    if (inquiry !== undefined) this.#dial(inquiry);
  }

  /** The line to a member has closed, see `lines.ts`: its process may have ended. */
  lineClosed(name: string): void {
    const core = this.#core;
    const member = core.members.get(name);
    if (!member?.isLive || this.#isWatched(member)) return;
    const running = this.#inquiries.get(member);
    if (running !== undefined) {
      running.hasLostLine = true;
      return;
    }
    if (!this.#budget.take(member.address, core.nowMs)) return;
    const inquiry = this.#open(member, "line");
    if (inquiry === undefined) return;
    core.sendPing(member, core.pingTo(name, inquiry.seqNo));
    inquiry.timer.set(core.nowMs + PORT_MS);
  }

  /** A dial to a member has ended. @param dialer the inquiry that has dialed, if any */
  dialEnded(
    member: KnownMember | undefined,
    outcome: DialOutcome,
    dialer?: Inquiry,
  ): void {
    if (member === undefined) return;
    const { facts, nowMs, roundTrips } = this.#core;
    const inquiry = this.#inquiries.get(member);
    // A stream that works is only worth noting if pings do not.
    if (outcome !== "connected" || member.isOverdue) {
      facts?.add(DIAL_FACTS[outcome], nowMs, member.name);
    }
    switch (outcome) {
      case "connected":
        // The port may close a moment after the line, so only an ack counts then.
        if (!inquiry?.hasLostLine) return this.answered(member);
        if (inquiry !== dialer || this.#isUnclear(inquiry)) return;
        inquiry.timer.set(nowMs + roundTrips.overdueMs(member));
        return;
      case "refused":
        return this.#refused(member, inquiry);
      case "failed":
        if (inquiry === undefined || inquiry !== dialer) return;
        if (!this.#isUnclear(inquiry)) this.#dial(inquiry);
    }
  }

  /** Counts a dial without a result. @returns whether the inquiry has ended because of it */
  #isUnclear(inquiry: Inquiry): boolean {
    const { hasLostLine, refusals } = inquiry;
    const most = refusals + (hasLostLine ? SILENCES_OF_LINE : 0);
    if (++inquiry.silences <= most) return false;
    this.#end(inquiry, "unclear");
    return true;
  }

  /** The member has shown that it lives: by an ack, or by a ping of its own. */
  answered(member: KnownMember): void {
    const inquiry = this.#inquiries.get(member);
    if (inquiry !== undefined) this.#end(inquiry, "answered");
  }

  /** The last ping is overdue: dials again. */
  #due(inquiry: Inquiry): void {
    const { member } = inquiry;
    if (!member.isLive) this.#end(inquiry, "unclear");
    else if (member.incarnation !== inquiry.incarnation) {
      this.#end(inquiry, "answered");
    } else this.#dial(inquiry);
  }

  #open(known: KnownMember, occasion: Occasion): Inquiry | undefined {
    const core = this.#core;
    const isWanted = this.isOn && known.isLive && !core.isSelf(known.name);
    if (!isWanted || this.#inquiries.size >= INQUIRIES_MAX) return undefined;
    if (this.#isWatched(known)) return undefined;
    const member = core.members.change(known);
    const inquiry: Inquiry = {
      member,
      name: member.name,
      incarnation: member.incarnation,
      seqNo: core.acks.expect(() => this.#end(inquiry, "answered")),
      occasion,
      hasLostLine: occasion === "line",
      hasAccused: false,
      dials: 0,
      refusals: 0,
      silences: 0,
      firstMs: 0,
      latestMs: Number.NEGATIVE_INFINITY,
      timer: core.deadlines.add(Infinity, () => this.#due(inquiry)),
    };
    if (occasion === "accusation") core.metrics.verifications.add();
    this.#inquiries.set(member, inquiry);
    return inquiry;
  }

  #dial(inquiry: Inquiry): void {
    const core = this.#core;
    const { member, name, seqNo } = inquiry;
    const waitMs = 2 * core.roundTrips.overdueMs(member);
    const ping = core.pingTo(name, seqNo);
    let isDialing = true;
    inquiry.dials++;
    this.#streams.ping(member, ping, core.nowMs + waitMs, {
      onDial: (dialed, outcome) => {
        // A stream is dialed a second time if the peer has another key.
        if (isDialing) inquiry.dials--;
        isDialing = false;
        // The member may have moved, or have been forgotten.
        if (dialed !== member) this.#end(inquiry, "unclear");
        this.dialEnded(dialed, outcome, inquiry);
      },
      onAnswer: () => this.answered(member),
    });
  }

  #refused(member: KnownMember, known: Inquiry | undefined): void {
    const inquiry = known ?? this.#open(member, "refusal");
    if (inquiry === undefined) return;
    if (this.#isWatched(member)) return this.#end(inquiry, "unclear");
    const core = this.#core;
    const { nowMs } = core;
    const overdueMs = core.roundTrips.overdueMs(member);
    // Dials at the same time count once. Our own may be too early if `overdueMs` has grown.
    const countsFromMs = inquiry.latestMs + overdueMs;
    if (nowMs < countsFromMs) {
      if (!inquiry.timer.isSet) inquiry.timer.set(countsFromMs);
      return;
    }
    if (inquiry.refusals++ === 0) inquiry.firstMs = nowMs;
    inquiry.latestMs = nowMs;
    const { refusals, hasLostLine } = inquiry;
    const mayAccuse = hasLostLine || member.state === "suspect";
    if (refusals >= REFUSALS_TO_ACCUSE && mayAccuse) this.#accuse(inquiry);
    if (hasLostLine && REFUSALS_TO_ASK.includes(refusals)) {
      this.#askWatchers(inquiry);
    }
    if (refusals >= REFUSALS_TO_DECLARE && inquiry.hasAccused) {
      if (hasLostLine && this.#isConfirmed(inquiry)) {
        return this.#declareDead(inquiry);
      }
      this.#askNeighbour(inquiry);
    }
    const sinceMs = nowMs - inquiry.firstMs;
    if (sinceMs > INQUIRY_MS_MAX) return this.#end(inquiry, "unclear");
    core.sendPing(member, core.pingTo(member.name, inquiry.seqNo));
    const waitMs = Math.max(overdueMs, sinceMs * WAIT_SHARE);
    inquiry.timer.set(nowMs + waitMs);
  }

  /** Whether an open line shows that the process has not ended, whoever refuses our dials. */
  #isWatched(member: KnownMember): boolean {
    return this.#watch.isOpenTo(member);
  }

  /** A neighbour whose line is open answers with an ack, which ends the inquiry. */
  #askWatchers({ member, seqNo }: Inquiry): void {
    const core = this.#core;
    for (const { name, address } of this.#watch.watchersOf(member)) {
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

  #accuse(inquiry: Inquiry): void {
    if (inquiry.hasAccused) return;
    inquiry.hasAccused = true;
    this.#core.metrics.crashEvidence.add();
    inquiry.member.crashedIncarnation = inquiry.incarnation;
    this.#claims.accuse(inquiry);
  }

  /** The members that verify a suspicion of this one. */
  #neighboursOf(member: KnownMember): KnownMember[] {
    return this.#core.members.ring.neighbours(member, VERIFIERS_PER_SIDE);
  }

  /** Perhaps we missed the death. A neighbour with evidence answers our accusation with it. */
  #askNeighbour(inquiry: Inquiry): void {
    const core = this.#core;
    const others = this.#neighboursOf(inquiry.member)
      .filter(({ name }) => !core.isSelf(name));
    const other = others[inquiry.refusals % others.length];
    if (other === undefined) return;
    core.sendAlone(other.address, core.claim("suspect", inquiry));
  }

  /**
   * Whether enough others accuse the member: two, or all if there are fewer. Those that seem to
   * have crashed as well do not count.
   */
  #isConfirmed({ member, firstMs, latestMs }: Inquiry): boolean {
    const { config, members } = this.#core;
    if (members.liveCount === 2) return latestMs - firstMs >= UNCONFIRMED_MS;
    let others = members.liveCount - 2;
    for (const inquiry of this.#inquiries.values()) {
      const isCrashed = inquiry.refusals >= REFUSALS_TO_ACCUSE;
      if (isCrashed && inquiry.member !== member) others--;
    }
    // If everybody else seems to have crashed, we are probably cut off ourselves.
    const wanted = Math.min(
      CONFIRMATIONS_MAX,
      Math.max(1, Math.min(others, config.profile.suspicionMult - 2)),
    );
    const accusers = member.suspicion?.accusersBeside(config.name);
    return (accusers ?? 0) >= wanted;
  }

  #declareDead(inquiry: Inquiry): void {
    const core = this.#core;
    this.#end(inquiry, "confirmed");
    core.metrics.crashDeclared.add();
    const text =
      `Marking ${inquiry.name} as failed, it does not answer and its machine refuses connections`;
    core.log("INFO", text);
    this.#claims.dead(core.claim("dead", inquiry));
  }

  #end(inquiry: Inquiry, how: "confirmed" | "answered" | "unclear"): void {
    const { member, seqNo, timer, occasion, refusals } = inquiry;
    const { acks, metrics } = this.#core;
    if (timer.isClosed) return;
    this.#inquiries.delete(member);
    acks.forget(seqNo);
    timer.close();
    if (occasion !== "accusation") return;
    if (how === "answered") metrics.verificationsAnswered.add();
    else if (refusals >= REFUSALS_TO_ACCUSE) {
      metrics.verificationsConfirmed.add();
    } else metrics.verificationsUnclear.add();
  }
}
