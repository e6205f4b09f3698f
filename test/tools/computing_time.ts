/** For tests of code that computes for long, whose results must not depend on the machine's load. */

import process from "node:process";

/** Returns how long the processor has worked on a call, ms. Waiting for a processor does not count. */
export function processorMsOf(call: () => void): number {
  const before = process.cpuUsage();
  call();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

/**
 * Holds `performance.now` until the running code awaits something. A synchronous computation then
 * takes no time, while timers and timeouts work as usual.
 */
export function holdClockWhileComputing(): Disposable {
  const { now } = performance;
  let heldMs: number | undefined;
  performance.now = () => {
    if (heldMs === undefined) queueMicrotask(() => heldMs = undefined);
    return heldMs ??= now.call(performance);
  };
  return { [Symbol.dispose]: () => void (performance.now = now) };
}
