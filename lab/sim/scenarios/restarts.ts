/**
 * An event whose handler ends the agent at once, as `reboot -f` does. A supervisor starts the
 * agent again, with its snapshot.
 */

import { Cluster } from "../../../lib/sim/cluster.ts";
import type { EngineFactory } from "../../../lib/sim/sim_engine.ts";

const SUPERVISOR_MS = 1_000;
const WATCHED_MS = 60_000;

/** How often the event has ended the agent within a minute. */
export function restartsByEvent(
  options: { readonly seed: number; readonly makeEngine?: EngineFactory },
): number {
  const snapshots = { rejoinAfterLeave: false };
  const cluster = new Cluster({ ...options, snapshots });
  const [first, ...others] = cluster.addNodes(3);
  if (first === undefined) return 0;
  cluster.start(first);
  for (const node of others) cluster.start(node, [first]);
  cluster.runUntil(10_000);
  let restarts = 0;
  cluster.observers.push({
    onEvent: (node, event) => {
      if (node !== first || event.type !== "user") return;
      restarts++;
      cluster.crash(first);
      cluster.after(SUPERVISOR_MS, () => cluster.restart(first));
    },
  });
  cluster.perform({ kind: "userEvent", node: 1, name: "restart" });
  cluster.runUntil(cluster.nowMs + WATCHED_MS);
  return restarts;
}
