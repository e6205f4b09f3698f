/**
 * Makes every node mark unreachable members (`unreachability_detector.ts`), as an agent does for
 * its load balancers, and checks that no healthy member loses its traffic by such a mark.
 *
 * A member is healthy while its process exists, paused and slow ones included, and at most one
 * other running member is cut off from it. Packet loss, delay and duplication do not make it
 * unhealthy.
 *
 * 1. *healthy keeps traffic*: a node only marks a member that was not healthy, or was cut off from
 *    this node, a moment ago.
 * 2. *traffic returns*: a member is only marked while it is suspect.
 *
 * Unlike the other checkers it changes the run, because nodes that mark members send extra
 * pings.
 */

import type { Cluster, ClusterObserver, Lifecycle } from "../cluster.ts";
import type { SimNode } from "../node.ts";
import type { ReportViolation } from "./violation.ts";

/**
 * How long after a fault has ended it may still cause a mark, ms. A noisy network delays packets by
 * up to 5 s.
 */
const OUTDATED_MS = 7_000;

export class TrafficChecker implements ClusterObserver {
  readonly #cluster: Cluster;
  readonly #report: ReportViolation;
  /** Since when each node is healthy, ms; absent while it is not. */
  readonly #healthyMs = new Map<SimNode, number>();
  /** Until when two nodes were cut off from each other, ms, by `pairOf`; infinite while they are. */
  readonly #cutMs = new Map<string, number>();
  /** The marks of each node at its last input. */
  readonly #marked = new Map<SimNode, readonly string[]>();

  constructor(cluster: Cluster, report: ReportViolation) {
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
    for (const [pair, untilMs] of this.#cutMs) {
      this.#cutMs.set(pair, Math.min(untilMs, nowMs));
    }
    for (const node of nodes) {
      const cuts = running.filter((other) =>
        other !== node && !network.isLinked(node.index, other.index)
      );
      // With more cuts, the node is not healthy anyway.
      if (cuts.length === 1) {
        this.#cutMs.set(pairOf(cuts[0] as SimNode, node), Infinity);
      }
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
      const member = swim?.member(name);
      const text = `${node.name} has ${name} marked as unreachable`;
      if (member?.state !== "suspect") {
        this.#report("traffic returns", `${text}, which is ${member?.state}`);
      }
      // A member may still be listed at an address that it has given up.
      if (subject === undefined || subject.address !== member?.address) {
        continue;
      }
      const sinceMs = Math.max(
        this.#healthyMs.get(subject) ?? Infinity,
        this.#cutMs.get(pairOf(node, subject)) ?? -Infinity,
      );
      const forMs = Math.round(this.#cluster.nowMs - sinceMs);
      if (!before.includes(name) && forMs > OUTDATED_MS) {
        this.#report(
          "healthy keeps traffic",
          `${text}, which has been healthy for ${forMs} ms`,
        );
      }
    }
  }
}

function pairOf(observer: SimNode, subject: SimNode): string {
  return `${observer.index}>${subject.index}`;
}
