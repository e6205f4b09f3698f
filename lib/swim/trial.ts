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
 */

import type { Timer } from "../kit/deadlines.ts";
import { encodeMessage, type NodeDescriptor } from "../wire/messages.ts";
import type { SwimCore } from "./core.ts";
import { Descriptor, Member } from "./member.ts";
import type { TrialResult } from "./output.ts";
import type { DialOutcome } from "./stream.ts";
import type { Streams } from "./streams.ts";

/** How often each ping is sent, one in a share of the time. */
const TRIES = 8;
/** Time for a trial, as a multiple of the probe timeout. */
const TIMEOUTS = 3;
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
      return core.emit({ kind: "result", tell: () => onEnd() });
    }
    const startedMs = core.nowMs;
    const expect = (answer: "shortMs" | "longMs") =>
      core.acks.expect(() => {
        trial[answer] ??= core.nowMs - startedMs;
        this.#finishIfComplete(trial);
      });
    const trial: Trial = {
      onEnd,
      member: new Member(new Descriptor(node)),
      seqNos: { short: expect("shortMs"), long: expect("longMs") },
      tries: 0,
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
    const { member: { address, name }, seqNos } = trial;
    if (trial.shortMs === undefined) {
      core.sendAlone(address, core.pingTo(name, seqNos.short));
    }
    if (trial.longMs === undefined) this.#sendLong(trial);
    const stepMs = this.#timeMs / TRIES;
    // A dial also fails if this process stood still until its time was over, and one packet
    // that is late holds it up.
    const isHeldUp = trial.stream === undefined && trial.tries % 2 === 0;
    if (trial.tries === 1 || trial.stream === "failed" || isHeldUp) {
      trial.stream = undefined;
      const leftMs = (TRIES + 1 - trial.tries) * stepMs;
      const ping = core.pingTo(name, seqNos.short);
      this.#streams.ping(trial.member, ping, core.nowMs + leftMs, {
        onDial: (_member, outcome) => this.#dialed(trial, outcome),
        onAnswer: () => this.#answeredByStream(trial),
      });
    }
    trial.timer.set(core.nowMs + stepMs);
  }

  /** A field that no member knows makes the ping longer; random bytes do not compress. */
  #sendLong({ member: { address, name }, seqNos }: Trial): void {
    const core = this.#core;
    const ping = core.pingTo(name, seqNos.long);
    const room = core.codec.piggybackRoomBytes(
      encodeMessage(ping).length,
      core.config.packetBytesMax - HEADER_BYTES,
    );
    const padding = core.random.fill(new Uint8Array(Math.max(room, 0)));
    core.sendAlone(address, { ...ping, padding });
  }

  #dialed(trial: Trial, outcome: DialOutcome): void {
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
    if (isStreamOver && shortMs !== undefined && longMs !== undefined) {
      this.#finish(trial);
    }
  }

  #finish(trial: Trial): void {
    const { onEnd, shortMs, longMs, stream = "failed", timer } = trial;
    const core = this.#core;
    this.#trials.delete(trial);
    core.acks.forget(trial.seqNos.short);
    core.acks.forget(trial.seqNos.long);
    timer.close();
    const result = { shortMs, longMs, stream };
    core.emit({ kind: "result", tell: () => onEnd(result) });
  }
}
