/**
 * Failure detection: probes one member per interval, and answers the pings of other members.
 *
 *     tick ──▶ round (`probe_round.ts`) ──▶ report, and a suspicion if no ack has come
 *      ▲                                       │
 *      └───────────────────────────────────────┘
 *
 * The round ends one probe interval after its ping, stretched by our own health score: a node
 * that often misses acks is probably slow itself and waits longer (Lifeguard).
 *
 * When the ack is overdue, we also ping over a stream. A refused dial may show that the target has
 * crashed (`crash_evidence.ts`), and an unanswered dial that its machine is gone
 * (`silence_evidence.ts`).
 *
 * Source: SWIM (Das et al. 2002), section 3.1; memberlist `state.go` (probeNode), `net.go`
 * (handlePing).
 */

import { FactKind } from "../../facts/kinds.ts";
import { assert } from "../../kit/assert.ts";
import { EMPTY_BYTES } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import { ipOfEndpoint } from "../../kit/source.ts";
import type { Ack, Nack, Ping } from "../../wire/messages.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import { promptDeadMember } from "../refutation/restarted_members.ts";
import type { Inquiries } from "../crashes/inquiry.ts";
import type { KnownMember } from "./member.ts";
import { ProbeReport } from "./probe_report.ts";
import { type ProbeOutcome, ProbeRound } from "./probe_round.ts";
import type { SilenceEvidence } from "../silence/silence_evidence.ts";
import type { Streams } from "../transport/streams.ts";

/** First protocol version that answers an indirect ping with a nack. */
const NACK_VERSION = 4;
/** First protocol version that answers pings over a stream. */
const STREAM_PING_VERSION = 3;
/**
 * One round in this many probes our successor on the hash ring. This guarantees that each member is
 * probed at least once in that many intervals. With random order alone, 1 % of the members of a
 * large cluster wait longer than 4.6 intervals.
 */
const RING_EVERY = 4;
/**
 * Replaces `RING_EVERY` while silence detection is on and no member is suspect, so that each member
 * is probed at least every two intervals. During a suspicion, random probes matter more, because
 * its confirmations must come from different members.
 */
const RING_EVERY_FOR_SILENCE = 2;
/** For how many finished rounds we still record late and duplicate acks, for `serf why`. */
const PAST_ROUNDS = 6;

/** The current round, with the timer and the sequence numbers that its end must release. */
interface Running {
  readonly round: ProbeRound;
  readonly ping: Ping;
  readonly endMs: number;
  /** Fires first when the direct ack is overdue, and then at the end of the round. */
  timer: Timer;
  /** The sequence number of the indirect pings, once they have been sent. */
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
  /** The sequence numbers of the latest finished rounds; see `PAST_ROUNDS`. */
  readonly #pastSeqNos: number[] = [];
  #isAnswered = false;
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

  /**
   * Whether the member that we probed last has answered us directly. This is false while our
   * announced address is wrong, because acks are sent there.
   */
  get isAnswered(): boolean {
    return this.#isAnswered;
  }

  /** Schedules the first probe, one interval from now. */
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
      this.#isAnswered = false;
      this.#planTick();
      return;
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

  /**
   * Picks the member to probe: the next in the shuffled order or, every few rounds, our successor
   * on the hash ring. From time to time it also removes long dead members from the table.
   */
  #nextTarget(): KnownMember | undefined {
    const { config, members, self, nowMs } = this.#core;
    this.#ticks++;
    // memberlist forgets dead members after each pass through the table, which takes as many ticks.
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

  /** Handles an overdue ack: asks other members for indirect pings, and pings over a stream. */
  #overdue(running: Running): void {
    const core = this.#core;
    const { round, ping } = running;
    const { target } = round;
    target.isOverdue = true;
    this.#isAnswered = false;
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

  /** Handles a direct ack, which may belong to a round that has already ended. */
  #answered(running: Running, { payload }: Ack): void {
    const { config, roundTrips, nowMs } = this.#core;
    const { round } = running;
    const { target } = round;
    const isOver = running !== this.#running;
    if (isOver) this.#report.late(round);
    round.answeredDirectly();
    if (isOver) return;
    const rttMs = nowMs - round.sentMs;
    target.isOverdue = false;
    this.#isAnswered = true;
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
        this.#inquiries.answered(target);
        return;
      case "silent":
        this.#claims.accuse({ name: target.name, incarnation });
        return;
    }
  }

  // --- Answering others -----------------------------------------------------

  /**
   * Answers a ping.
   *
   * @returns whether it was answered; false if it names another node or exceeds the limit per
   * packet
   */
  ping(ping: Ping, from: string): boolean {
    const core = this.#core;
    const { node, seqNo, sourceNode } = ping;
    if (node !== "" && !core.isSelf(node)) {
      core.refuse(
        "WARN",
        `Got ping for unexpected node '${node}' from=${from}`,
      );
      return false;
    }
    if (!core.replies.admitPing(from)) return false;
    const sender = core.members.get(sourceNode);
    // A ping is a sign of life: a firewall that rejects inbound traffic may still let it out.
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
   * Records a ping from a member that does not answer ours, with its source IP if that is not the
   * announced one. The name in a ping may be forged, so only `serf why` uses this fact.
   */
  #noteHeard({ name, address }: KnownMember, from: string): void {
    const { facts, nowMs } = this.#core;
    const ip = ipOfEndpoint(from);
    if (ip === ipOfEndpoint(address)) facts?.add(FactKind.heard, nowMs, name);
    else facts?.addForgeable(FactKind.heard, nowMs, name, ip);
  }
}
