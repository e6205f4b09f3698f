/** Waits for the load balancers, for as long as the reason to wait is worth it. */

import { formatDuration } from "../../../kit/duration.ts";
import {
  type PollingClock,
  pollUntilClear,
} from "../../../operations/polling.ts";
import { BALANCERS_MS, type BalancerWait } from "../balancers.ts";

/**
 * Polls until the load balancers are ready, or until the reason to wait has outlasted its limit.
 *
 * @returns that reason; `undefined` if they are ready
 */
export function pollBalancers(
  poll: () => Promise<BalancerWait | undefined>,
  clock?: PollingClock,
): Promise<BalancerWait | undefined> {
  return pollUntilClear(({ limitMs = BALANCERS_MS }) => limitMs, poll, clock);
}

/** Says how long a command has waited in vain, such as " after 1m0s". */
export function waitedText({ limitMs = BALANCERS_MS }: BalancerWait): string {
  return limitMs === 0 ? "" : ` after ${formatDuration(limitMs)}`;
}
