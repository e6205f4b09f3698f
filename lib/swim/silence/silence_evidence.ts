/**
 * Noticing that a machine is silent, so that it gets no traffic long before its member fails.
 *
 * The machine of a paused or overloaded process still accepts connections, and that of a crashed
 * process refuses them. Only a machine that is gone or cut off answers nothing. A frozen virtual
 * machine looks the same and comes back, so the result is only the mark `unreachable`
 * (`unreachable.ts`). It begins no suspicion and shortens none.
 *
 * Three kinds of members run an inquiry (`inquiry.ts`), one after the other. A reader is an agent
 * that has views, and so needs the marks:
 *
 *     finder    a probe is overdue: pings and dials three times, and asks witnesses
 *     witness   does the same, and answers with an ack, or with a nack if it heard nothing
 *                  │ two nacks, and no ack
 *                  ▼
 *               a notice to all members (`silence_notices.ts`)
 *                  │
 *     reader    pings and dials once more ──nothing, while other members answer──▶ the mark
 *
 * Rules that keep a healthy member in its lists:
 *
 * - Any answer of the process or of the machine, to the finder or to a witness, ends the inquiry.
 * - A finder that is slow, deaf or cut off gets no two nacks. With three members one is enough,
 *   and with two there is no witness and so no mark.
 * - One witness at least must have dialed. HashiCorp's agents and our earlier releases only ping.
 * - We count tries, not time, so our own delays do not look like silence, and a long pause ends all
 *   inquiries. Each try dials anew, because the system repeats a lost dial only after a second.
 * - The finder first waits for the dial of its probe. So a paused process gets no more dials than
 *   probes, and its listen queue does not fill.
 * - If a firewall drops dials, silence proves nothing. The members that open lines to the target
 *   know that. They are always asked, and answer with an ack.
 * - A notice may be forged, or cross a partition that has just healed. So each reader checks for
 *   itself.
 * - A reader that is slow, deaf or cut off hears nothing from anybody. So it also sends control
 *   pings to other members, and its check only counts if one of those is answered in time.
 *
 * Source: our own. Falcon (Leners et al. 2011) also asks the layers below a process.
 */

import { FactKind } from "../../facts/kinds.ts";
import { EMPTY_BYTES } from "../../kit/bytes.ts";
import type { IndirectPing, Nack } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { Inquiries, Inquiry, InquiryEnd } from "../crashes/inquiry.ts";
import { WITNESS_REQUESTS } from "../limits.ts";
import type { KnownMember } from "../protocol/member.ts";
import { RateBudget } from "../transport/replies.ts";
import { SilenceNotices } from "../silence_notices.ts";
import type { DialOutcome } from "../transport/stream.ts";
import { UnreachableMarks } from "../unreachable.ts";

/** Pings and dials of a finder and of a witness, one overdue time apart. */
const TRIES = 3;
/** Members that a reader pings as a control, and how often it tries until one of them answers. */
const CONTROLS = 3;
const CONTROL_TRIES = 4;
const WITNESSES_ASKED = 5;
const WITNESSES_WANTED = 2;
/** How often a finder asks witnesses if too few answer, and how many steps it waits each time. */
const ROUNDS_MAX = 3;
const STEPS_PER_ROUND = TRIES + 1;
/** Most finders that one witness answers about one member. */
const ASKERS_MAX = 4;
/** Most inquiries at a time, by our role. Further ones are not begun. */
const CASES_MAX = { finder: 16, witness: 32, reader: 256 } as const;
/** For this many probe intervals after a notice, no finder begins on the same member again. */
const NOTICE_INTERVALS = 3;

type Role = keyof typeof CASES_MAX;

/** What this file needs to know about lines. */
export interface DialHistory {
  /** The members that open a line to this one. */
  dialersOf(member: KnownMember): KnownMember[];
  /** Whether we want a line to the member, and our last dial for it did not get through. */
  isUndialable(member: KnownMember): boolean;
}

/** Pings to other members, which show whether a reader would hear an answer at all. */
interface Control {
  readonly seqNo: number;
  isAnswered: boolean;
}

/** One member whose machine may be silent. */
interface Case {
  readonly inquiry: Inquiry;
  /** How often the timer has fired. */
  steps: number;
  /** For a finder: the witnesses asked, by address, with what each has tried without an answer. */
  readonly witnesses: Map<string, "asked" | "pinged" | "dialed">;
  /** For a witness: the sequence numbers that finders wait for, by address. */
  readonly askers: Map<string, number>;
  /** For a reader: its latest control pings. */
  control?: Control;
}

export class SilenceEvidence {
  readonly marks: UnreachableMarks;
  readonly #core: SwimCore;
  readonly #inquiries: Inquiries;
  readonly #lines: DialHistory;
  readonly #notices: SilenceNotices;
  readonly #cases: Readonly<Record<Role, Map<KnownMember, Case>>> = {
    finder: new Map(),
    witness: new Map(),
    reader: new Map(),
  };
  readonly #requests = new RateBudget(WITNESS_REQUESTS);
  #hasReaders = false;

  constructor(core: SwimCore, inquiries: Inquiries, lines: DialHistory) {
    this.#core = core;
    this.#inquiries = inquiries;
    this.#lines = lines;
    this.#notices = new SilenceNotices(core);
    this.marks = new UnreachableMarks(core);
  }

  /** Makes this agent a reader, which checks notices and sets marks. Others only pass notices on. */
  watch(): void {
    if (this.#hasReaders) return;
    this.#hasReaders = true;
    for (const name of this.#notices.names()) {
      const member = this.#core.members.get(name);
      if (member === undefined) continue;
      if (member.state === "suspect" || this.#isNoticed(name)) {
        this.#check(member);
      }
    }
  }

  /** Our process has stood still, so our findings and the notices in our queue are outdated. */
  handlePause(): void {
    this.#notices.dropStale();
    for (const cases of Object.values(this.#cases)) {
      for (const { inquiry } of [...cases.values()]) inquiry.end("unclear");
    }
  }

  /** Ends the inquiries about a member if any dial to it was accepted or refused. */
  dialEnded(member: KnownMember | undefined, outcome: DialOutcome): void {
    if (member === undefined || outcome === "failed") return;
    for (const cases of Object.values(this.#cases)) {
      cases.get(member)?.inquiry.end("answered");
    }
  }

  /** A nack has arrived, which may be a notice or the answer of a witness. */
  handleNack(nack: Nack, from: string): void {
    if (!this.#core.looksForSilence) return;
    if (nack.silent !== undefined) {
      const member = this.#notices.accept(nack);
      if (member !== undefined) this.#check(member);
      return;
    }
    for (const found of this.#cases.finder.values()) {
      if (found.inquiry.seqNo !== nack.seqNo) continue;
      if (!found.witnesses.has(from)) return;
      found.witnesses.set(from, nack.dialed ? "dialed" : "pinged");
      if (this.#isConfirmed(found)) found.inquiry.end("confirmed");
      return;
    }
  }

  // --- The finder -----------------------------------------------------------

  /** A member has not answered a probe in time, and the prober has just dialed it. */
  overdue(member: KnownMember): void {
    this.#find(member);
  }

  /** Begins a finder's inquiry. It first waits a moment for the ping or dial of the caller. */
  #find(member: KnownMember): Case | undefined {
    const isWanted = this.#core.members.liveCount > 2 &&
      !this.#isNoticed(member.name) && !this.#lines.isUndialable(member);
    const found = isWanted ? this.#open("finder", member) : undefined;
    if (found !== undefined) this.#wait(found, 0.5);
    return found;
  }

  #stepAsFinder(found: Case): void {
    const { inquiry, steps } = found;
    if (this.#isConfirmed(found)) return inquiry.end("confirmed");
    if (steps > ROUNDS_MAX * STEPS_PER_ROUND) return inquiry.end("unclear");
    if (steps % STEPS_PER_ROUND === 1) this.#askWitnesses(found);
    this.#ping(found);
    if (steps <= TRIES) inquiry.dial();
    this.#wait(found);
  }

  #askWitnesses({ inquiry: { member, seqNo }, witnesses }: Case): void {
    const core = this.#core;
    const isUseful = (other: KnownMember) =>
      other.state === "alive" && other !== member && !core.isSelf(other.name);
    const asked = new Set([
      ...this.#lines.dialersOf(member).filter(isUseful),
      ...core.members.pick(WITNESSES_ASKED, isUseful),
    ]);
    for (const { address } of asked.values().take(WITNESSES_ASKED)) {
      if (!witnesses.has(address)) witnesses.set(address, "asked");
      core.sendAlone(address, {
        kind: "indirectPing",
        seqNo,
        target: member.node.addr,
        port: member.node.port,
        node: member.name,
        nack: true,
        ...core.source(),
        dial: true,
      });
    }
  }

  #isConfirmed({ steps, witnesses }: Case): boolean {
    const wanted = Math.min(WITNESSES_WANTED, this.#core.members.liveCount - 2);
    const answers = [...witnesses.values()].filter((each) => each !== "asked");
    return steps > TRIES && answers.length >= wanted &&
      answers.includes("dialed");
  }

  #announce(member: KnownMember): void {
    const { facts, members, metrics, nowMs } = this.#core;
    // Another finder may have been faster.
    if (!this.#isNoticed(member.name)) {
      metrics.silenceFound.add();
      facts?.add(FactKind.unreachable, nowMs, member.name);
      this.#notices.announce(member);
    }
    if (this.#hasReaders) this.marks.add(member);
    // Machines go silent together, and this one was to probe the next on the ring.
    const next = members.hashRing.successor(member);
    const found = next && this.#find(next);
    if (found !== undefined) this.#ping(found);
  }

  #isNoticed(name: string): boolean {
    const { probeIntervalMs } = this.#core.config.profile;
    return this.#notices.ageMs(name) < NOTICE_INTERVALS * probeIntervalMs;
  }

  // --- A witness ------------------------------------------------------------

  /**
   * A finder asks whether a machine answers us. Beyond our budget it gets no answer.
   *
   * @returns false if we can do no more than relay a ping
   */
  testify(request: IndirectPing, from: string): boolean {
    const core = this.#core;
    const member = core.members.get(request.node);
    const isKnown = member?.isLive &&
      member.node.isAt(request.target, core.portOf(request.port));
    if (!core.looksForSilence || !isKnown) return false;
    if (!this.#requests.take(member.address, core.nowMs)) {
      core.metrics.repliesRefused.add();
      return true;
    }
    const { address } = core.replies.replyAddress(request, from);
    if (this.#lines.isUndialable(member)) {
      this.#answer(address, request.seqNo, "answered");
      return true;
    }
    const running = this.#cases.witness.get(member);
    const found = running ?? this.#open("witness", member);
    if (found === undefined || found.askers.size >= ASKERS_MAX) return true;
    found.askers.set(address, request.seqNo);
    if (running === undefined) this.#stepAsWitness(found);
    return true;
  }

  #stepAsWitness(found: Case): void {
    if (found.steps === TRIES) return found.inquiry.end("confirmed");
    this.#ping(found);
    found.inquiry.dial();
    this.#wait(found);
  }

  #answer(to: string, seqNo: number, how: InquiryEnd): void {
    if (how === "confirmed") {
      this.#core.sendAlone(to, { kind: "nack", seqNo, dialed: true });
    } else if (how === "answered") {
      this.#core.sendAlone(to, { kind: "ack", seqNo, payload: EMPTY_BYTES });
    }
  }

  // --- A reader -------------------------------------------------------------

  /** Checks a notice. If it is wrong, the first ping is usually answered, and we need not dial. */
  #check(member: KnownMember): void {
    if (!this.#hasReaders || this.marks.renew(member.name)) return;
    const found = this.#open("reader", member);
    if (found === undefined) return;
    this.#ping(found);
    this.#wait(found, 0.5);
  }

  #stepAsReader(found: Case): void {
    if (found.control?.isAnswered) return found.inquiry.end("confirmed");
    if (found.steps > CONTROL_TRIES) return found.inquiry.end("unclear");
    this.#ping(found);
    found.inquiry.dial();
    this.#pingControls(found);
    this.#wait(found);
  }

  /** Each step has a new sequence number, so that a late answer does not count. */
  #pingControls(found: Case): void {
    const core = this.#core;
    this.#forgetControls(found);
    const control: Control = {
      seqNo: core.acks.expect(() => control.isAnswered = true),
      isAnswered: false,
    };
    found.control = control;
    const others = core.members.pick(
      CONTROLS,
      (other) => other.state === "alive" && !this.#isNoticed(other.name),
    );
    for (const { name, address } of others) {
      core.sendAlone(address, core.pingTo(name, control.seqNo));
    }
  }

  #forgetControls({ control }: Case): void {
    if (control !== undefined) this.#core.acks.forget(control.seqNo);
  }

  // --- All three ------------------------------------------------------------

  /**
   * Opens an inquiry in one role.
   *
   * @returns `undefined` if such an inquiry runs already, or may not begin
   */
  #open(role: Role, known: KnownMember): Case | undefined {
    const core = this.#core;
    const cases = this.#cases[role];
    const isWanted = core.looksForSilence && known.isLive &&
      !core.isSelf(known.name) && !cases.has(known);
    if (!isWanted || cases.size >= CASES_MAX[role]) return undefined;
    const inquiry = this.#inquiries.open(known, {
      onDue: () => this.#step(role, found),
      onDial: (dialed, outcome) => this.dialEnded(dialed, outcome),
      onEnd: (how) => this.#ended(role, found, how),
    });
    const found: Case = {
      inquiry,
      steps: 0,
      witnesses: new Map(),
      askers: new Map(),
    };
    cases.set(inquiry.member, found);
    return found;
  }

  #step(role: Role, found: Case): void {
    found.steps++;
    if (!this.#core.looksForSilence) found.inquiry.end("unclear");
    else if (role === "finder") this.#stepAsFinder(found);
    else if (role === "witness") this.#stepAsWitness(found);
    else this.#stepAsReader(found);
  }

  #ended(role: Role, found: Case, how: InquiryEnd): void {
    const { member } = found.inquiry;
    this.#cases[role].delete(member);
    this.#forgetControls(found);
    for (const [to, seqNo] of found.askers) this.#answer(to, seqNo, how);
    if (how !== "confirmed" || !member.isLive) return;
    if (role === "finder") this.#announce(member);
    else if (role === "reader") this.marks.add(member);
  }

  /** The ping carries no gossip, which would probably be lost. */
  #ping({ inquiry }: Case): void {
    this.#core.sendAlone(inquiry.member.address, inquiry.ping);
  }

  /**
   * Sets the timer for the next step.
   *
   * @param share the wait as a fraction of the time after which an answer is overdue
   */
  #wait({ inquiry }: Case, share = 1): void {
    const { config, nowMs, roundTrips } = this.#core;
    const overdueMs = roundTrips.isGuessFor(inquiry.member)
      ? config.profile.probeTimeoutMs
      : roundTrips.overdueMs(inquiry.member);
    inquiry.timer.set(nowMs + share * overdueMs);
  }
}
