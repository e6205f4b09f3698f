/** Puts the clocks and timers of this thread on a simulated cluster, for code that has no clock argument. */

import type { Timer } from "../../lib/kit/deadlines.ts";
import type { Cluster } from "../../lib/sim/cluster.ts";

/**
 * Replaces `performance.now`, `Date.now`, `setTimeout` and `clearTimeout` until the result is
 * disposed.
 *
 * @param wallMs the wall clock at the cluster's present time
 */
export function useVirtualTime(
  cluster: Cluster,
  wallMs: () => number,
): Disposable {
  const { setTimeout, clearTimeout } = globalThis;
  const [realMonotonic, realWall] = [performance.now, Date.now];
  performance.now = () => cluster.nowMs;
  Date.now = () => Math.round(wallMs());
  Object.assign(globalThis, {
    setTimeout: (call: () => void, ms = 0) =>
      cluster.clock.at(cluster.nowMs + Math.max(1, ms), call),
    clearTimeout: (timer?: Timer<() => void>) => timer?.close(),
  });
  return {
    [Symbol.dispose]() {
      Object.assign(globalThis, { setTimeout, clearTimeout });
      performance.now = realMonotonic;
      Date.now = realWall;
    },
  };
}
