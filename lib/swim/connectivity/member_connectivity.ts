/**
 * A connectivity test of one member, for `serf why` and `serf doctor`. It finds out
 * whether short packets, full-size packets and streams reach the member.
 *
 *     start --ping, long ping, ping over a stream--> waiting --all answered--> result
 *                 ^                                    |  |
 *                 +-- what failed, up to eight times --+  +-- time is over --> result
 *
 * The long ping fills a packet. Some networks drop such packets while short ones pass, and then
 * gossip does not arrive although every probe is answered. A test only reports its result; it
 * never causes or ends a suspicion.
 *
 * One ack does not show that a link is good. So each ack of a short ping triggers another ping,
 * until there are enough samples to estimate the loss. The pings are sent one after the other,
 * because a burst to many members would overflow our own socket with acks.
 */

import type { Timer } from "../../kit/deadlines.ts";
import { encodeMessage, type NodeDescriptor } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import { Descriptor } from "../protocol/member.ts";
import type { TrialResult } from "../output.ts";
import type { DialOutcome } from "../transport/stream.ts";
import type { Streams } from "../transport/streams.ts";

/** A test consists of this many equal intervals ("tries"). Each resends the unanswered pings. */
const TRIES = 8;
/** Duration of a test, as a multiple of the probe timeout. */
const PROBE_TIMEOUT_MULTIPLIER = 3;
/**
 * How many short pings we send if all are answered within the first try, and how many otherwise.
 */
const SAMPLES = 20;
const SAMPLES_MAX = 60;
/** Samples are only sent during this many tries, so that the last ones have time to be answered. */
const SAMPLING_TRIES = 5;
/**
 * After this many tries without an ack, each try sends only one short ping. More would exceed the
 * member's rate limit for acks that carry gossip (`fullReplies`). It would then answer to the
 * source of the packet instead of our announced address, which would hide a wrong announced
 * address.
 */
const EAGER_TRIES = 3;
/** How many connections must be closed without an ack before we report `isTurnedAway`. */
const CLOSINGS = 3;
/** Space that the long ping leaves for the IPv4 and UDP headers, bytes. */
const HEADER_BYTES = 28;
/** Maximum number of concurrent tests. Further tests end at once, without a result. */
const TESTS_MAX = 256;

/** @param result missing if there were too many concurrent tests */
export type ConnectivityTestListener = (result?: TrialResult) => void;

interface ConnectivityTest {
  readonly onEnd: ConnectivityTestListener;
  readonly member: Descriptor;
  readonly seqNos: { readonly short: number; readonly long: number };
  tries: number;
  /** How many short pings were sent, and how many were answered. */
  sent: number;
  answered: number;
  /** When the latest ack of a short ping came, and how many pings were unanswered at that time. */
  answeredMs: number;
  lost: number;
  /** Connections that the other side ended without answering the ping. */
  closings: number;
  shortMs: number | undefined;
  longMs: number | undefined;
  stream: TrialResult["stream"] | undefined;
  /** Fires at the next try. It is closed when the test has ended. */
  readonly timer: Timer;
}

export class ConnectivityTests {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #tests = new Set<ConnectivityTest>();

  constructor(core: SwimCore, streams: Streams) {
    this.#core = core;
    this.#streams = streams;
  }

  /**
   * Starts a connectivity test.
   *
   * @param node need not be in the member table, which forgets dead members sooner than Serf does
   */
  start(node: NodeDescriptor, onEnd: ConnectivityTestListener): void {
    const core = this.#core;
    if (this.#tests.size >= TESTS_MAX) {
      core.emit({ kind: "result", callback: () => onEnd() });
      return;
    }
    const startedMs = core.nowMs;
    const expect = (answer: "shortMs" | "longMs") =>
      core.acks.expect(() => {
        test[answer] ??= core.nowMs - startedMs;
        if (answer === "shortMs") this.#answeredShort(test);
        this.#finishIfComplete(test);
      });
    const test: ConnectivityTest = {
      onEnd,
      member: new Descriptor(node),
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
      timer: core.deadlines.add(Infinity, () => this.#try(test)),
    };
    this.#tests.add(test);
    this.#try(test);
  }

  get #timeMs(): number {
    return PROBE_TIMEOUT_MULTIPLIER * this.#core.config.profile.probeTimeoutMs;
  }

  /** Repeats the pings and the dial that got no answer, or ends the test after the last try. */
  #try(test: ConnectivityTest): void {
    const core = this.#core;
    if (test.tries++ === TRIES) {
      this.#finish(test);
      return;
    }
    this.#sendPings(test);
    const stepMs = this.#timeMs / TRIES;
    // Dial again after a failure, which a pause of our own process can cause, and in every second
    // try while a dial is pending, because one late packet can delay a dial for long.
    const isHeldUp = test.stream === undefined && test.tries % 2 === 0;
    if (test.tries === 1 || test.stream === "failed" || isHeldUp) {
      test.stream = undefined;
      this.#dial(test, core.nowMs + (TRIES + 1 - test.tries) * stepMs);
    }
    test.timer.set(core.nowMs + stepMs);
  }

  #sendPings(test: ConnectivityTest): void {
    const { tries, shortMs, longMs } = test;
    const isGivenUp = shortMs === undefined && tries > EAGER_TRIES;
    const quietMs = this.#core.nowMs - test.answeredMs;
    // While answers arrive, each of them sends the next ping.
    const isDue = wantsSample(test) && quietMs > this.#timeMs / TRIES / 2;
    if (shortMs === undefined || isDue) this.#sendShort(test);
    // A second ping makes it less likely that loss is mistaken for delay.
    if (tries > 1 && !isGivenUp && isDue) this.#sendShort(test);
    if (longMs === undefined && !isGivenUp) this.#sendLong(test);
  }

  #dial(test: ConnectivityTest, endMs: number): void {
    const ping = this.#core.pingTo(test.member.name, test.seqNos.short);
    this.#streams.ping(test.member, ping, endMs, {
      onDial: (_member, outcome) => this.#dialed(test, outcome),
      onAnswer: () => this.#answeredByStream(test),
      onClosed: () => {
        const isOver = test.timer.isClosed || test.stream === "answered";
        if (++test.closings < CLOSINGS && !isOver) this.#dial(test, endMs);
      },
    });
  }

  #sendShort(test: ConnectivityTest): void {
    const { member: { address, name }, seqNos, shortMs } = test;
    const ping = this.#core.pingTo(name, seqNos.short);
    test.sent++;
    // Later pings omit our name, so that the member does not piggyback broadcasts on the acks,
    // which would use up their retransmissions.
    this.#core.sendAlone(
      address,
      shortMs === undefined ? ping : { ...ping, sourceNode: "" },
    );
  }

  #answeredShort(test: ConnectivityTest): void {
    // The network may deliver an answer twice.
    test.answered = Math.min(test.answered + 1, test.sent);
    test.answeredMs = this.#core.nowMs;
    test.lost = test.sent - test.answered;
    if (wantsSample(test)) this.#sendShort(test);
  }

  /**
   * Sends a ping that is padded to a full packet. Receivers skip the unknown field, and its bytes
   * are random so that compression does not shrink them.
   */
  #sendLong({ member: { address, name }, seqNos }: ConnectivityTest): void {
    const core = this.#core;
    const ping = core.pingTo(name, seqNos.long);
    const paddingBytes = core.codec.piggybackRoomBytes(
      encodeMessage(ping).length,
      core.config.packetBytesMax - HEADER_BYTES,
    );
    const padding = core.random.fill(new Uint8Array(Math.max(paddingBytes, 0)));
    core.sendAlone(address, { ...ping, padding });
  }

  #dialed(test: ConnectivityTest, outcome: DialOutcome): void {
    if (test.stream === "answered") return;
    // A later dial may have succeeded before this one failed.
    if (outcome !== "failed") test.stream = outcome;
    else test.stream ??= outcome;
    if (outcome === "refused") this.#finishIfComplete(test);
  }

  #answeredByStream(test: ConnectivityTest): void {
    test.stream = "answered";
    this.#finishIfComplete(test);
  }

  #finishIfComplete(test: ConnectivityTest): void {
    const { shortMs, longMs, stream } = test;
    // A stream may still report after the test has ended.
    if (test.timer.isClosed) return;
    const isStreamOver = stream === "answered" || stream === "refused";
    const areAllPingsAcked = shortMs !== undefined &&
      test.answered === test.sent;
    if (isStreamOver && areAllPingsAcked && longMs !== undefined) {
      this.#finish(test);
    }
  }

  #finish(test: ConnectivityTest): void {
    const { onEnd, shortMs, longMs, stream = "failed", timer } = test;
    const core = this.#core;
    this.#tests.delete(test);
    core.acks.forget(test.seqNos.short);
    core.acks.forget(test.seqNos.long);
    timer.close();
    const result: TrialResult = {
      shortMs,
      longMs,
      stream,
      pings: { sent: test.sent, answered: test.answered, lost: test.lost },
      // The member accepted our connections, but closed them without an ack.
      isTurnedAway: stream === "connected" && test.closings >= CLOSINGS,
      timeoutMs: core.config.profile.probeTimeoutMs,
    };
    core.emit({ kind: "result", callback: () => onEnd(result) });
  }
}

/** Whether to send another short ping to measure the loss. */
function wantsSample({ tries, sent }: ConnectivityTest): boolean {
  return tries <= SAMPLING_TRIES &&
    sent < (tries === 1 ? SAMPLES : SAMPLES_MAX);
}
