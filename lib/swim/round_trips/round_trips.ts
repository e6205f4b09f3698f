/**
 * How long to wait for the answer of a member, from its measured round trip.
 *
 *     wait = 1.5 * the member's latest round trip + 4 * deviation
 *
 * The deviation is the smoothed change between two round trips of the same member, over all
 * members. So it grows when the network or this machine is unsteady, but a member that is steadily
 * far away lengthens only its own wait. No wait assumes that a member is near:
 *
 * - A member that we have not measured gets the probe timeout of the profile.
 * - An ack that comes after its timeout still counts as a measurement.
 * - The lower limit is a share of the probe timeout.
 *
 * Source of the deviation: RFC 6298, section 2.
 */

import type { SwimCore } from "../protocol/core.ts";
import type { SwimRecord } from "../protocol/member.ts";

/** The lower limit of a wait, as a share of the probe timeout: 100 ms with `lan`, 600 with `wan`. */
const WAIT_SHARE_MIN = 0.2;
/** The lower limit in every profile, ms. On a busy machine, processes wait for tens of ms. */
const WAIT_MS_MIN = 100;
const ROUND_TRIPS = 1.5;
const DEVIATIONS = 4;
/** Weight of a new change in the deviation. */
const DEVIATION_GAIN = 1 / 4;
/** For this many probe intervals, we remember an ack that came after the end of its probe. */
const LATE_INTERVALS = 60;

export class RoundTrips {
  readonly #core: SwimCore;
  readonly #isOn: boolean;
  /** The latest round trip of each live member that has one, ms, by name. */
  readonly #latestMs = new Map<string, number>();
  /** When a live member last answered after the end of its probe, ms, by name. */
  readonly #lateAtMs = new Map<string, number>();
  #deviationMs = 0;

  /** @param isOn if false, no member counts as measured; only the simulator does that */
  constructor(core: SwimCore, isOn = true) {
    this.#core = core;
    this.#isOn = isOn;
  }

  record(name: string, measuredMs: number): void {
    const { config, members, nowMs } = this.#core;
    const { probeIntervalMs, probeTimeoutMs } = config.profile;
    if (!this.#isOn || !members.get(name)?.isLive) return;
    if (measuredMs > probeIntervalMs) this.#lateAtMs.set(name, nowMs);
    // The ack of a paused process takes as long as the pause, which says nothing about its distance.
    const rttMs = Math.min(measuredMs, probeIntervalMs);
    const beforeMs = this.#latestMs.get(name) ?? rttMs;
    this.#latestMs.set(name, rttMs);
    // For the same reason, a late ack does not lengthen the waits for other members.
    if (Math.max(rttMs, beforeMs) > probeTimeoutMs) return;
    const changeMs = Math.abs(rttMs - beforeMs);
    this.#deviationMs += DEVIATION_GAIN * (changeMs - this.#deviationMs);
  }

  /** Pings a member that we have not measured yet. Its first probe may be minutes away. */
  measure({ name, address }: SwimRecord): void {
    if (this.#latestMs.has(name)) return;
    const core = this.#core;
    const { acks, config, deadlines, nowMs: sentMs } = core;
    const seqNo = acks.expect(() => this.record(name, core.nowMs - sentMs));
    deadlines.add(
      sentMs + config.profile.probeIntervalMs,
      () => acks.forget(seqNo),
    );
    core.sendAlone(address, core.pingTo(name, seqNo));
  }

  /** Call this when a member has failed or left. It may come back at another network location. */
  forget(name: string): void {
    this.#latestMs.delete(name);
    this.#lateAtMs.delete(name);
  }

  /** Whether the member recently acked a probe after the probe had ended, as in a latency spike. */
  wasLate(name: string): boolean {
    const { config, nowMs } = this.#core;
    const agoMs = nowMs - (this.#lateAtMs.get(name) ?? -Infinity);
    return agoMs < LATE_INTERVALS * config.profile.probeIntervalMs;
  }

  /** How long to wait for an answer, ms. It exceeds the probe timeout only for a far member. */
  waitMs(name: string): number {
    const { awareness, config: { profile: { probeTimeoutMs } } } = this.#core;
    const rttMs = this.#latestMs.get(name);
    if (rttMs === undefined) return probeTimeoutMs;
    const leastMs = Math.max(WAIT_MS_MIN, WAIT_SHARE_MIN * probeTimeoutMs);
    const distanceMs = ROUND_TRIPS * rttMs;
    const usualMs = Math.max(
      leastMs,
      distanceMs + DEVIATIONS * this.#deviationMs,
    );
    // While we seem unhealthy ourselves, we wait longer (Lifeguard).
    return Math.max(
      distanceMs,
      Math.min(awareness.scaleMs(usualMs), probeTimeoutMs),
    );
  }
}
