/** Engines without limits, for tests that show what the limits prevent. */

import type { BudgetRate } from "../../../lib/kit/budget.ts";
import type { SerfLimits } from "../../../lib/serf/limits.ts";
import type { ReplyRates, SwimLimits } from "../../../lib/swim/limits.ts";

const NO_LIMIT: BudgetRate = { perSecond: Infinity, burst: Infinity };
const NO_LIMITS: ReplyRates = { perDestination: NO_LIMIT, overAll: NO_LIMIT };

export const NO_SWIM_LIMITS: SwimLimits = {
  believesMembersOnly: false,
  repliesPerPacket: Infinity,
  fullReplies: NO_LIMITS,
  relayedPings: NO_LIMITS,
  strangerPings: NO_LIMIT,
  staleClaims: NO_LIMITS,
  verifications: NO_LIMITS,
  queryReplies: NO_LIMITS,
  internalReplies: NO_LIMITS,
  queryCopies: NO_LIMITS,
  forwards: NO_LIMITS,
  strangerReplies: NO_LIMITS,
  strangerInternalReplies: NO_LIMITS,
  news: NO_LIMIT,
  farIncarnation: Infinity,
};

export const NO_SERF_LIMITS: SerfLimits = {
  filterWork: NO_LIMIT,
  filterWorkPerSource: NO_LIMIT,
  expressionsPerPacket: Infinity,
  farLTime: 1n << 64n,
};
