/**
 * Limits on the work that peers can cause here, in addition to those of each mechanism.
 *
 * Any host can send a packet with a thousand messages, and gossip carries each to every member. So
 * their cost is limited per packet, per source and second, and in total, because the source is
 * easily forged. The limits are far above normal traffic between members.
 *
 * Source: our own.
 */

import type { BudgetRate } from "../kit/budget.ts";
import { FAR_LTIME } from "./lamport.ts";

/** See `SERF_LIMITS` for the numbers. */
export interface SerfLimits {
  /**
   * The budget for regular expressions in other members' query filters, in units of
   * `expressionSize`. It covers compiling uncached expressions, and matching.
   */
  readonly filterWork: BudgetRate;
  /** Like `filterWork`, but per source address. Our own queries count as one source. */
  readonly filterWorkPerSource: BudgetRate;
  /** Maximum number of expressions of one packet that are evaluated. */
  readonly expressionsPerPacket: number;
  /** Lamport times at or above this value are accepted only if they are close to our clock. */
  readonly farLTime: bigint;
}

/** The default limits. */
export const SERF_LIMITS: SerfLimits = {
  // A unit takes up to 0.02 ms, so this is a twelfth of a CPU core, and a third of a second for the
  // burst. `^web-[0-9]{1,3}$` costs 10 units the first time, and less than one after that.
  filterWork: { perSecond: 4_096, burst: 16_384 },
  // Gossip comes from few members at a time, so one of them must be able to bring two
  // queries with filters of the largest size, 4,096.
  filterWorkPerSource: { perSecond: 2_048, burst: 8_192 },
  // One query may have this many. A packet of 1,400 bytes holds 12 queries, and most queries have
  // no expression.
  expressionsPerPacket: 64,
  farLTime: FAR_LTIME,
};

/**
 * How long a member that has left is expected back, ms. Rollouts, pushes and key rotations count it
 * as temporarily absent for this long. An hour is enough for a reboot or an upgrade, and a cluster
 * that has scaled down does not wait for a whole day.
 */
export const RECENTLY_LEFT_MS = 3_600_000;
