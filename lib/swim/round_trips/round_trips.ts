/**
 * When an answer is overdue, based on measured round trips.
 *
 * The estimate is that of TCP's retransmission timeout: the smoothed mean plus four deviations,
 * over all members. It includes delays of this machine, so a loaded one waits longer. For a
 * member that is farther away, its own latest round trip counts. Source: RFC 6298, section 2.
 */

import type { Awareness } from "../protocol/awareness.ts";
import type { SwimConfig } from "../config.ts";
import type { KnownMember, Member } from "../protocol/member.ts";

/** Lower limit, ms. On a busy machine, processes often wait for tens of milliseconds. */
const OVERDUE_MS_MIN = 100;
/** Weight of a new value in the mean and in the deviation. */
const MEAN_GAIN = 1 / 8;
const DEVIATION_GAIN = 1 / 4;
const DEVIATIONS = 4;
/** This many samples have probably included the members that are far away. */
const SAMPLES_MIN = 4;
/** An answer counts as late if it takes at least this long, ms, and this many times the mean. */
const LATE_MS = 30;
const LATE_MEANS = 4;

export class RoundTrips {
  readonly #config: SwimConfig;
  readonly #awareness: Awareness;
  #meanMs: number | undefined;
  #deviationMs = 0;
  #samples = 0;

  constructor(config: SwimConfig, awareness: Awareness) {
    this.#config = config;
    this.#awareness = awareness;
  }

  record(member: Member, rttMs: number): void {
    member.rttMs = rttMs;
    this.#samples++;
    if (this.#meanMs === undefined) {
      this.#meanMs = rttMs;
      this.#deviationMs = rttMs / 2;
      return;
    }
    const error = rttMs - this.#meanMs;
    this.#deviationMs += DEVIATION_GAIN * (Math.abs(error) - this.#deviationMs);
    this.#meanMs += MEAN_GAIN * error;
  }

  /** Whether we have measured too little to know how far away a member is. */
  isGuessFor(member: KnownMember): boolean {
    return member.rttMs === 0 && this.#samples < SAMPLES_MIN;
  }

  /** Whether an answer took so much longer than others that it is worth noting. */
  isLate(rttMs: number): boolean {
    return rttMs >= Math.max(LATE_MS, LATE_MEANS * (this.#meanMs ?? rttMs));
  }

  /** How long to wait for an answer, ms. The probe timeout is the limit, and applies without samples. */
  overdueMs(member: KnownMember): number {
    const { crashEvidence, profile: { probeTimeoutMs } } = this.#config;
    if (!crashEvidence || this.#meanMs === undefined) return probeTimeoutMs;
    const usualMs = Math.max(
      OVERDUE_MS_MIN,
      Math.max(this.#meanMs, member.rttMs) + DEVIATIONS * this.#deviationMs,
      2 * member.rttMs,
    );
    return Math.min(this.#awareness.scaleMs(usualMs), probeTimeoutMs);
  }
}
