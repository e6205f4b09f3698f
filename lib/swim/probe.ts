/**
 * Failure detection: we probe one member per interval, and others probe us.
 *
 *     tick ──▶ round (`probe_round.ts`) ──▶ report, and a suspicion if nobody has answered
 *      ▲                                       │
 *      └───────────────────────────────────────┘
 *
 * The round ends one probe interval after its ping, stretched by our own health score: a node
 * that often misses acks is probably slow itself and waits longer (Lifeguard).
 *
 * A stream ping that is refused may show that the target has crashed; see `crash_evidence.ts`.
 * One that gets no answer may show that its machine is gone; see `silence_evidence.ts`.
 *
 * Source: SWIM (Das et al. 2002), section 3.1; memberlist `state.go` (probeNode), `net.go`
 * (handlePing).
 */

import { FactKind } from "../facts/kinds.ts";
import { assert } from "../kit/assert.ts";
import { EMPTY_BYTES } from "../kit/bytes.ts";
import type { Timer } from "../kit/deadlines.ts";
import { ipOfEndpoint } from "../kit/source.ts";
import type { Ack, Nack, Ping } from "../wire/messages.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import { promptDeadMember } from "./restarted_members.ts";
import type { Inquiries } from "./inquiry.ts";
import type { KnownMember } from "./member.ts";
import { ProbeReport } from "./probe_report.ts";
import { type ProbeOutcome, ProbeRound } from "./probe_round.ts";
import type { SilenceEvidence } from "./silence_evidence.ts";
import type { Streams } from "./streams.ts";

/** First protocol version that answers an indirect ping with a nack. */
const NACK_VERSION = 4;
/** First protocol version that answers pings over a stream. */
const STREAM_PING_VERSION = 3;
/**
 * One round in this many goes to the member that follows us on the ring of names. With random
 * order alone, 1 % of the members of a large cluster wait longer than 4.6 intervals.
 */
const RING_EVERY = 4;
/**
 * The same while we look for silent machines and suspect nobody: then no member waits longer than
 * two intervals. A suspicion needs the random probes, because only different members confirm it.
 */
const RING_EVERY_FOR_SILENCE = 2;
/** Rounds whose late and repeated acks are noted, for `serf why`; one takes a second or more. */
const PAST_ROUNDS = 6;

/** The round that is running, and what belongs to its end. */
interface Running {
  readonly round: ProbeRound;
  readonly ping: Ping;
  readonly endMs: number;
  /** When the ack is overdue, then when the round ends. */
  timer: Timer;
  /** Of the indirect pings, once there are any. */
  indirectSeqNo: number | undefined;
}

export class Prober {
  readonly #core: SwimCore;
  readonly #claims: Claims;
  readonly #streams: Streams;
  readonly #inquiries: Inquiries;
  readonly #silence: SilenceEvidence;
  readonly #report: ProbeReport;
  #running: Running | undefined;
  /** Numbers of the latest rounds that are over. */
  readonly #pastSeqNos: number[] = [];
  /**
   * Whether the member that we have pinged last has answered us directly. False while our
   * announced address is wrong, because answers go there.
   */
  isAnswered = false;
  #lastTickMs = 0;
  #ticks = 0;
  /** The tick in which long dead members are forgotten next. */
  #forgetTick = 0;

  constructor(
    core: SwimCore,
    claims: Claims,
    streams: Streams,
    inquiries: Inquiries,
    silence: SilenceEvidence,
  ) {
    this.#core = core;
    this.#claims = claims;
    this.#streams = streams;
    this.#inquiries = inquiries;
    this.#silence = silence;
    this.#report = new ProbeReport(core);
  }

  /** Plans the first probe, one interval from now. */
  start(): void {
    this.#lastTickMs = this.#core.nowMs;
    this.#planTick();
  }

  // --- Our own rounds -------------------------------------------------------

  /** The next round starts one interval after the start of the last one, but not before now. */
  #planTick(): void {
    const { config, deadlines, nowMs } = this.#core;
    const { probeIntervalMs } = config.profile;
    if (probeIntervalMs <= 0) return;
    const atMs = Math.max(nowMs, this.#lastTickMs + probeIntervalMs);
    deadlines.add(atMs, () => this.#tick());
  }

  #tick(): void {
    const core = this.#core;
    const { nowMs } = core;
    const { probeIntervalMs } = core.config.profile;
    this.#lastTickMs = nowMs;
    promptDeadMember(core);
    const next = this.#nextTarget();
    if (next === undefined) {
      this.isAnswered = false;
      return this.#planTick();
    }
    const target = core.members.writable(next);
    const round = new ProbeRound(target, nowMs);
    const seqNo = core.acks.expect((ack) => this.#answered(running, ack));
    const roundMs = core.awareness.scaleMs(probeIntervalMs);
    const timeoutMs = Math.min(core.roundTrips.overdueMs(target), roundMs);
    if (roundMs > probeIntervalMs) core.metrics.degradedProbe.add();
    const overdue = () => this.#overdue(running);
    const running: Running = {
      round,
      ping: core.pingTo(target.name, seqNo),
      endMs: nowMs + roundMs,
      timer: core.deadlines.add(nowMs + timeoutMs, overdue),
      indirectSeqNo: undefined,
    };
    this.#running = running;
    core.sendPing(target, running.ping);
  }

  /** The next member in random order or, in every few rounds, on the ring. */
  #nextTarget(): KnownMember | undefined {
    const { config, members, self, nowMs } = this.#core;
    this.#ticks++;
    // memberlist does it after each round through all members, which are as many ticks.
    if (this.#ticks >= this.#forgetTick) {
      members.forget(nowMs - config.profile.gossipToTheDeadMs);
      this.#forgetTick = this.#ticks + members.liveCount - 1;
    }
    const isRingPreferred = this.#core.looksForSilence &&
      members.suspectCount === 0;
    const every = isRingPreferred ? RING_EVERY_FOR_SILENCE : RING_EVERY;
    const isRingTurn = config.crashEvidence && this.#ticks % every === 0;
    return isRingTurn && self !== undefined
      ? members.hashRing.successor(self)
      : members.nextToProbe();
  }

  /** The direct ack is overdue: asks other members, and tries a stream. */
  #overdue(running: Running): void {
    const core = this.#core;
    const { round, ping } = running;
    const { target } = round;
    target.isOverdue = true;
    this.isAnswered = false;
    this.#report.overdue(round);
    const helpers = core.members.pick(
      core.config.profile.indirectChecks,
      (member) => member.state === "alive" && member !== target,
    );
    const seqNo = core.acks.expect(() =>
      this.#end(running, { kind: "answeredAround" })
    );
    running.indirectSeqNo = seqNo;
    for (const helper of helpers) {
      const nack = helper.protocolMax >= NACK_VERSION;
      round.asked(nack);
      core.sendWithBroadcasts(helper.address, {
        kind: "indirectPing",
        seqNo,
        target: target.node.addr,
        port: target.node.port,
        node: target.name,
        nack,
        ...core.source(),
      });
    }
    const endMs = Math.max(running.endMs, core.nowMs);
    const end = () => this.#end(running, round.outcomeWithoutAck);
    running.timer = core.deadlines.add(endMs, end);
    if (core.config.streamPings && target.protocolMax >= STREAM_PING_VERSION) {
      const onAnswer = () => round.answeredByStream();
      this.#streams.ping(target, ping, running.endMs, { onAnswer });
      this.#silence.overdue(target);
    }
  }

  #answered(running: Running, { payload }: Ack): void {
    const { config, roundTrips, nowMs } = this.#core;
    const { round } = running;
    const { target } = round;
    const isOver = running !== this.#running;
    if (isOver) this.#report.late(round);
    round.isAnswered = true;
    if (isOver) return;
    const rttMs = nowMs - round.sentMs;
    target.isOverdue = false;
    this.isAnswered = true;
    const isLate = roundTrips.isLate(rttMs);
    if (rttMs <= config.profile.probeTimeoutMs) {
      roundTrips.record(target, rttMs);
      this.#core.emit({
        kind: "pingCompleted",
        member: target,
        rttMs,
        payload,
      });
    }
    this.#end(running, { kind: "answered", isLate });
  }

  nack({ seqNo }: Nack, from: string): void {
    const running = this.#running;
    if (running?.indirectSeqNo === seqNo) running.round.nack(from);
  }

  #end(running: Running, outcome: ProbeOutcome): void {
    const { acks, facts } = this.#core;
    const { round, ping, timer, indirectSeqNo } = running;
    const { target, incarnation } = round;
    assert(running === this.#running, "a round ends once");
    this.#running = undefined;
    timer.close();
    if (indirectSeqNo !== undefined) acks.forget(indirectSeqNo);
    const keptCount = facts === undefined ? 0 : PAST_ROUNDS;
    if (this.#pastSeqNos.push(ping.seqNo) > keptCount) {
      acks.forget(this.#pastSeqNos.shift() as number);
    }
    this.#report.ended(round, outcome);
    this.#planTick();
    switch (outcome.kind) {
      case "answered":
      case "answeredAround":
        return this.#inquiries.answered(target);
      case "silent":
        return this.#claims.accuse({ name: target.name, incarnation });
    }
  }

  // --- Answering others -----------------------------------------------------

  /** Answers a ping. @returns whether it was for us, and not one too many */
  ping(ping: Ping, from: string): boolean {
    const core = this.#core;
    const { node, seqNo, sourceNode } = ping;
    if (node !== "" && !core.isSelf(node)) {
      const text = `Got ping for unexpected node '${node}' from=${from}`;
      core.refuse("WARN", text);
      return false;
    }
    if (!core.replies.admitPing(from)) return false;
    const sender = core.members.get(sourceNode);
    // A firewall that refuses all that comes in may still let its pings out.
    if (sender?.address === from) this.#inquiries.answered(sender);
    if (sender?.isOverdue) this.#noteHeard(sender, from);
    const to = core.replies.replyAddress(ping, from);
    const payload = to.carries === "nothing"
      ? EMPTY_BYTES
      : core.host.ackPayload();
    core.replies.send(to, { kind: "ack", seqNo, payload });
    return true;
  }

  /**
   * Notes a ping of a member that does not answer ours, and from where it came if that is
   * elsewhere. The name may be forged, so this serves explanations only.
   */
  #noteHeard({ name, address }: KnownMember, from: string): void {
    const { facts, nowMs } = this.#core;
    const ip = ipOfEndpoint(from);
    if (ip === ipOfEndpoint(address)) facts?.add(FactKind.heard, nowMs, name);
    else facts?.addForgeable(FactKind.heard, nowMs, name, ip);
  }
}
