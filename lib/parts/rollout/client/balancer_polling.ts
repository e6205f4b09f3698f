/** Waits for the load balancers, for as long as the reason to wait is worth it. */

import { formatDuration } from "../../../kit/duration.ts";
import { pollUntilClear } from "../../../operations/polling.ts";
import { monotonicMs, pause } from "../../../system/clock.ts";
import { BALANCERS_MS, type BalancerWait } from "../balancers.ts";

/**
 * Polls until the load balancers are ready, or until the reason to wait has outlasted its limit.
 *
 * @returns that reason; `undefined` if they are ready
 */
export async function pollBalancers(
  poll: () => Promise<BalancerWait | undefined>,
  clock: {
    now(): number;
    pause(ms: number): Promise<unknown>;
  } = { now: monotonicMs, pause },
): Promise<BalancerWait | undefined> {
  const startMs = clock.now();
  let last: BalancerWait | undefined;
  await pollUntilClear(BALANCERS_MS, async () => {
    last = await poll();
    const isOver = clock.now() - startMs >= (last?.limitMs ?? BALANCERS_MS);
    return isOver ? undefined : last;
  }, clock);
  return last;
}

/** Says how long a command has waited in vain, such as " after 1m0s". */
export function waitedText({ limitMs = BALANCERS_MS }: BalancerWait): string {
  return limitMs === 0 ? "" : ` after ${formatDuration(limitMs)}`;
}
