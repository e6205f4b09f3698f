/** Notices when the machine that runs a real site is overloaded. */

import type { Span } from "./history.ts";

const TICK_MS = 200;
/** A timer that is this late shows that the machine has too much to do. */
const LATE_MS = 200;
/** So do this many threads that wait for each processor, on average over `QUEUE_TICKS`. */
const QUEUE_MAX = 5;
const QUEUE_TICKS = 10;

/**
 * Watches whether this machine is overloaded, for ever.
 *
 * @returns when it was; it grows
 */
export function watchStalls(nowMs: () => number): readonly Span[] {
  const stalls: Span[] = [];
  const queues: number[] = [];
  let lastMs = nowMs();
  setInterval(() => {
    const [fromMs, untilMs] = [lastMs, nowMs()];
    lastMs = untilMs;
    const running = /(\d+)\//.exec(Deno.readTextFileSync("/proc/loadavg"));
    queues.push(Number(running?.[1]) / navigator.hardwareConcurrency);
    if (queues.length > QUEUE_TICKS) queues.shift();
    const queue = queues.reduce((sum, each) => sum + each) / QUEUE_TICKS;
    if (queue < QUEUE_MAX && untilMs - fromMs < TICK_MS + LATE_MS) return;
    const continued = stalls.at(-1)?.untilMs === fromMs
      ? stalls.pop()
      : undefined;
    stalls.push({ fromMs: continued?.fromMs ?? fromMs, untilMs });
  }, TICK_MS);
  return stalls;
}
