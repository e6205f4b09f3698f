/**
 * Tries all ways to a member, for an operator who wants to know which of them work.
 *
 *     start --ping, long ping, ping over a stream--> waiting --all answered--> result
 *                 ^                                    |  |
 *                 +-- what failed, up to eight times --+  +-- time is over --> result
 *
 * The long ping fills a packet. Some networks lose such packets while short ones pass, and then
 * gossip does not arrive although every probe is answered. No answer counts for or against the
 * member.
 *
 * One answer does not show that a link is good. So each answer to a short ping is followed by
 * another ping, until there are enough to count how many are lost. They go one after the other,
 * because a burst to many members would overflow our own socket.
 */

import type { Timer } from "../kit/deadlines.ts";
import { encodeMessage, type NodeDescriptor } from "../wire/messages.ts";
import type { SwimCore } from "./core.ts";
import { Descriptor, Member } from "./member.ts";
import type { TrialResult } from "./output.ts";
import type { DialOutcome } from "./stream.ts";
import type { Streams } from "./streams.ts";

/** How often unanswered pings are sent, each time after a share of the whole. */
const TRIES = 8;
/** Time for a trial, as a multiple of the probe timeout. */
const TIMEOUTS = 3;
/** Short pings to a member that answers all of them in time, and to any other. */
const SAMPLES = 20;
const SAMPLES_MAX = 60;
/** Pings are counted during these tries only, so that the last ones have time to be answered. */
const SAMPLING_TRIES = 5;
/**
 * After so many tries without an answer, only one short ping goes out in each. More would exceed
 * `fullReplies`, and the member would answer where the ping came from, not at our announced address.
 */
const EAGER_TRIES = 3;
/** Connections that must end without an answer before that is more than chance. */
const CLOSINGS = 3;
/** Room for headers of layers that are not ours, bytes. */
const HEADER_BYTES = 28;
/** Trials at a time; further ones end without an answer. */
const TRIALS_MAX = 256;

/** @param result missing if there were too many trials */
export type TrialListener = (result?: TrialResult) => void;

interface Trial {
  readonly onEnd: TrialListener;
  readonly member: Member;
  readonly seqNos: { readonly short: number; readonly long: number };
  tries: number;
  /** Short pings, and their answers. */
  sent: number;
  answered: number;
  /** When the latest of these answers came, and how many earlier pings still lacked one. */
  answeredMs: number;
  lost: number;
  /** Connections that the other side ended without answering the ping. */
  closings: number;
  shortMs: number | undefined;
  longMs: number | undefined;
  stream: TrialResult["stream"] | undefined;
  /** The next try. */
  readonly timer: Timer;
}

export class Trials {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #trials = new Set<Trial>();

  constructor(core: SwimCore, streams: Streams) {
    this.#core = core;
    this.#streams = streams;
  }

  /** @param node may have been dead for so long that it is no member of this layer */
  start(node: NodeDescriptor, onEnd: TrialListener): void {
    const core = this.#core;
    if (this.#trials.size >= TRIALS_MAX) {
      return core.emit({ kind: "result", callback: () => onEnd() });
    }
    const startedMs = core.nowMs;
    const expect = (answer: "shortMs" | "longMs") =>
      core.acks.expect(() => {
        trial[answer] ??= core.nowMs - startedMs;
        if (answer === "shortMs") this.#answeredShort(trial);
        this.#finishIfComplete(trial);
      });
    const trial: Trial = {
      onEnd,
      member: new Member(new Descriptor(node)),
      seqNos: { short: expect("shortMs"), long: expect("longMs") },
      tries: 0,
      sent: 0,
      answered: 0,
      answeredMs: -Infinity,
      lost: 0,
      closings: 0,
      shortMs: undefined,
      longMs: undefined,
      stream: undefined,
      timer: core.deadlines.add(Infinity, () => this.#try(trial)),
    };
    this.#trials.add(trial);
    this.#try(trial);
  }

  get #timeMs(): number {
    return TIMEOUTS * this.#core.config.profile.probeTimeoutMs;
  }

  /** Sends again what was not answered, or gives up. */
  #try(trial: Trial): void {
    const core = this.#core;
    if (trial.tries++ === TRIES) return this.#finish(trial);
    this.#sendPings(trial);
    const stepMs = this.#timeMs / TRIES;
    // A dial also fails if this process stood still until its time was over, and one packet
    // that is late holds it up.
    const isHeldUp = trial.stream === undefined && trial.tries % 2 === 0;
    if (trial.tries === 1 || trial.stream === "failed" || isHeldUp) {
      trial.stream = undefined;
      this.#dial(trial, core.nowMs + (TRIES + 1 - trial.tries) * stepMs);
    }
    trial.timer.set(core.nowMs + stepMs);
  }

  #sendPings(trial: Trial): void {
    const { tries, shortMs, longMs } = trial;
    const isGivenUp = shortMs === undefined && tries > EAGER_TRIES;
    const quietMs = this.#core.nowMs - trial.answeredMs;
    // While answers arrive, each of them sends the next ping.
    const isDue = wantsSample(trial) && quietMs > this.#timeMs / TRIES / 2;
    if (shortMs === undefined || isDue) this.#sendShort(trial);
    // A second one, so that loss is seldom mistaken for delay.
    if (tries > 1 && !isGivenUp && isDue) this.#sendShort(trial);
    if (longMs === undefined && !isGivenUp) this.#sendLong(trial);
  }

  #dial(trial: Trial, endMs: number): void {
    const ping = this.#core.pingTo(trial.member.name, trial.seqNos.short);
    this.#streams.ping(trial.member, ping, endMs, {
      onDial: (_member, outcome) => this.#dialed(trial, outcome),
      onAnswer: () => this.#answeredByStream(trial),
      onClosed: () => {
        const isOver = trial.timer.isClosed || trial.stream === "answered";
        if (++trial.closings < CLOSINGS && !isOver) this.#dial(trial, endMs);
      },
    });
  }

  #sendShort(trial: Trial): void {
    const { member: { address, name }, seqNos, shortMs } = trial;
    const ping = this.#core.pingTo(name, seqNos.short);
    trial.sent++;
    // Without our name, the member does not spend its gossip on so many answers to us.
    this.#core.sendAlone(
      address,
      shortMs === undefined ? ping : { ...ping, sourceNode: "" },
    );
  }

  #answeredShort(trial: Trial): void {
    // The network may deliver an answer twice.
    trial.answered = Math.min(trial.answered + 1, trial.sent);
    trial.answeredMs = this.#core.nowMs;
    trial.lost = trial.sent - trial.answered;
    if (wantsSample(trial)) this.#sendShort(trial);
  }

  /** A field that no member knows makes the ping longer; random bytes do not compress. */
  #sendLong({ member: { address, name }, seqNos }: Trial): void {
    const core = this.#core;
    const ping = core.pingTo(name, seqNos.long);
    const paddingBytes = core.codec.piggybackRoomBytes(
      encodeMessage(ping).length,
      core.config.packetBytesMax - HEADER_BYTES,
    );
    const padding = core.random.fill(new Uint8Array(Math.max(paddingBytes, 0)));
    core.sendAlone(address, { ...ping, padding });
  }

  #dialed(trial: Trial, outcome: DialOutcome): void {
    if (trial.stream === "answered") return;
    // A later dial may have succeeded before this one failed.
    if (outcome !== "failed") trial.stream = outcome;
    else trial.stream ??= outcome;
    if (outcome === "refused") this.#finishIfComplete(trial);
  }

  #answeredByStream(trial: Trial): void {
    trial.stream = "answered";
    this.#finishIfComplete(trial);
  }

  #finishIfComplete(trial: Trial): void {
    const { shortMs, longMs, stream } = trial;
    // Its streams may outlast it.
    if (trial.timer.isClosed) return;
    const isStreamOver = stream === "answered" || stream === "refused";
    const isCounted = shortMs !== undefined && trial.answered === trial.sent;
    if (isStreamOver && isCounted && longMs !== undefined) this.#finish(trial);
  }

  #finish(trial: Trial): void {
    const { onEnd, shortMs, longMs, stream = "failed", timer } = trial;
    const core = this.#core;
    this.#trials.delete(trial);
    core.acks.forget(trial.seqNos.short);
    core.acks.forget(trial.seqNos.long);
    timer.close();
    const result: TrialResult = {
      shortMs,
      longMs,
      stream,
      pings: { sent: trial.sent, answered: trial.answered, lost: trial.lost },
      isTurnedAway: stream === "connected" && trial.closings >= CLOSINGS,
    };
    core.emit({ kind: "result", callback: () => onEnd(result) });
  }
}

function wantsSample({ tries, sent }: Trial): boolean {
  return tries <= SAMPLING_TRIES &&
    sent < (tries === 1 ? SAMPLES : SAMPLES_MAX);
}
