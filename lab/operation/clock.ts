/** Time in a run. It is the time of day, because handler scripts note times, too. */

import type { Span } from "./history.ts";

const TICK_MS = 100;
/** A timer that is this late shows that the machine has too much to do. */
const STALL_MS = 200;

/** Watches for timers that are late, for ever. @returns the times of those; it grows */
export function watchStalls(nowMs: () => number): readonly Span[] {
  const stalls: Span[] = [];
  let lastMs = nowMs();
  setInterval(() => {
    const [fromMs, untilMs] = [lastMs + TICK_MS, nowMs()];
    if (untilMs - fromMs >= STALL_MS) stalls.push({ fromMs, untilMs });
    lastMs = untilMs;
  }, TICK_MS);
  return stalls;
}

export function delay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.max(0, ms)));
}

/** Asks until the answer is yes, or the time is over. @returns the last answer */
export async function eventually(
  condition: () => boolean | Promise<boolean>,
  { withinMs, everyMs = 200 }: { withinMs: number; everyMs?: number },
): Promise<boolean> {
  const deadlineMs = Date.now() + withinMs;
  while (!await condition()) {
    if (Date.now() >= deadlineMs) return false;
    await delay(everyMs);
  }
  return true;
}
