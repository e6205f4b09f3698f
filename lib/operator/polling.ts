/** Waits for members that are at work. */

import { monotonicMs, pause } from "../net/clock.ts";

/** First and longest pause between two looks, ms. */
const POLL_MS_MIN = 200;
export const POLL_MS_MAX = 2_000;

/**
 * Looks again and again until nothing is left, or the time is over. @returns what is left
 */
export async function pollUntilClear<Obstacle>(
  limitMs: number,
  poll: () => Promise<Obstacle | undefined>,
  clock: {
    now(): number;
    pause(ms: number): Promise<unknown>;
  } = { now: monotonicMs, pause },
): Promise<Obstacle | undefined> {
  const endMs = clock.now() + limitMs;
  let pauseMs = POLL_MS_MIN;
  while (true) {
    const obstacle = await poll();
    if (obstacle === undefined || clock.now() >= endMs) return obstacle;
    await clock.pause(pauseMs);
    pauseMs = Math.min(pauseMs * 1.5, POLL_MS_MAX);
  }
}
