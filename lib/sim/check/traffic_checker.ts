/**
 * Makes every node mark unreachable members (`lib/swim/unreachable.ts`), as an agent does for
 * its load balancers, and checks that no healthy member loses its traffic by such a mark.
 *
 * A member is healthy while its process exists, paused and slow ones included, and at most one
 * other running member is cut off from it. Lost, late and repeated packets are no excuse.
 *
 * 1. *healthy keeps traffic*: a member is only marked if it was not healthy a moment ago.
 * 2. *traffic returns*: a mark ends within the longest wait after its member is healthy again.
 *
 * Unlike the other checkers it changes the run, because nodes that mark members send extra
 * pings.
 */

import { UNREACHABLE_WAIT_MS_MAX } from "../../swim/unreachable.ts";
import type { Cluster, ClusterObserver, Lifecycle } from "../cluster.ts";
import type { SimNode } from "../node.ts";
import type { Report } from "./violation.ts";

/** How long a notice may be on its way, ms. The tail of a noisy network takes 5 s. */
const NOTICE_MS = 7_000;
/** How long a mark may outlast its cause, besides the wait, ms: a suspicion must end first. */
const RETURN_MS = 30_000;

export class TrafficChecker implements ClusterObserver {
  readonly #cluster: Cluster;
  readonly #report: Report;
  /** Since when each node is healthy, ms; absent while it is not. */
  readonly #healthyMs = new Map<SimNode, number>();
  /** The marks of each node at its last input. */
  readonly #marked = new Map<SimNode, readonly string[]>();

  constructor(cluster: Cluster, report: Report) {
    this.#cluster = cluster;
    this.#report = report;
    cluster.observers.push(this);
  }

  onLifecycle(node: SimNode, change: Lifecycle): void {
    this.onTopology();
    if (change !== "started") return;
    this.#marked.delete(node);
    this.#cluster.after(0, () => {
      if (!node.isUp) return;
      this.#cluster.call(
        node,
        (engine, nowMs) => engine.watchReachability?.(nowMs),
      );
    });
  }

  /** The others still ping its old address for a while. */
  onMove(node: SimNode): void {
    this.#healthyMs.delete(node);
    this.onTopology();
  }

  onTopology(): void {
    const { nodes, network, nowMs } = this.#cluster;
    const running = nodes.filter(({ isUp }) => isUp);
    for (const node of nodes) {
      const cuts = running.filter((other) =>
        other !== node && !network.isLinked(node.index, other.index)
      );
      if (!node.isUp || cuts.length > 1) this.#healthyMs.delete(node);
      else if (!this.#healthyMs.has(node)) this.#healthyMs.set(node, nowMs);
    }
  }

  onSettled(node: SimNode): void {
    const swim = node.engine?.swim;
    const names = swim?.unreachableNames?.() ?? [];
    const before = this.#marked.get(node) ?? [];
    if (names.length + before.length === 0) return;
    this.#marked.set(node, names);
    for (const name of names) {
      const subject = this.#cluster.byName(name);
      // A member may still be listed at an address that it has given up.
      if (subject?.address !== swim?.member(name)?.address) continue;
      const sinceMs = subject && this.#healthyMs.get(subject);
      const forMs = this.#cluster.nowMs - (sinceMs ?? Infinity);
      const text = `${node.name} has ${name} marked as unreachable, ` +
        `which has been healthy for ${Math.round(forMs)} ms`;
      if (!before.includes(name) && forMs > NOTICE_MS) {
        this.#report("healthy keeps traffic", text);
      } else if (forMs > UNREACHABLE_WAIT_MS_MAX + RETURN_MS) {
        this.#report("traffic returns", text);
      }
    }
  }
}
