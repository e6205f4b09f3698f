/** Polls with a backoff, for commands that wait for members. */

import { monotonicMs, pause } from "../system/clock.ts";

/** The first and the longest interval between two polls, ms. */
const POLL_MS_MIN = 200;
export const POLL_MS_MAX = 2_000;

export interface PollingClock {
  now(): number;
  pause(ms: number): Promise<unknown>;
}

/**
 * Polls until there is nothing left to wait for, or until `limitMs` is over. It polls at least
 * once.
 *
 * @param limitMs a function gives the limit, counted from the start, for the latest obstacle
 * @param poll returns what we are still waiting for, or `undefined` if nothing
 * @returns the result of the last poll, so `undefined` means success
 */
export async function pollUntilClear<Obstacle>(
  limitMs: number | ((obstacle: Obstacle) => number),
  poll: () => Promise<Obstacle | undefined>,
  clock: PollingClock = { now: monotonicMs, pause },
): Promise<Obstacle | undefined> {
  const startMs = clock.now();
  let pauseMs = POLL_MS_MIN;
  while (true) {
    const obstacle = await poll();
    if (obstacle === undefined) return undefined;
    const ms = typeof limitMs === "number" ? limitMs : limitMs(obstacle);
    if (clock.now() >= startMs + ms) return obstacle;
    await clock.pause(pauseMs);
    pauseMs = Math.min(pauseMs * 1.5, POLL_MS_MAX);
  }
}
