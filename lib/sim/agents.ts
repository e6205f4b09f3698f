/**
 * Stands in for the agent of every simulated node: repeats a join until it has
 * reached another node, and ends the process after a leave.
 */

import type { OperationResult } from "../serf/output.ts";
import type { OperationId } from "../swim/output.ts";
import type { ClusterObserver, Lifecycle } from "./cluster_options.ts";
import type { SimDriver } from "./driver.ts";
import type { SimNode } from "./node.ts";

/** Wait before a failed join is repeated, ms, as in an agent with `-retry-join`. */
const REJOIN_MS = 5_000;

/** A join or a leave that is under way. */
interface PendingOperation {
  readonly operation: OperationId;
  readonly joinTargets?: readonly { readonly address: string }[];
  onDone(result: OperationResult): void;
}

export class SimAgents implements ClusterObserver {
  readonly #driver: SimDriver;
  readonly #waiting = new Map<SimNode, PendingOperation>();

  constructor(driver: SimDriver) {
    this.#driver = driver;
  }

  /** Joins the cluster, as an agent without `-replay`. */
  join(node: SimNode, via: readonly SimNode[]): void {
    const targets = via.map((other) => ({ address: other.address }));
    this.#driver.call(node, (engine, nowMs) => {
      const operation = engine.join(targets, { ignoreOld: true }, nowMs);
      const onDone = ({ contacted = 0 }: OperationResult) => {
        if (contacted === 0) this.#joinLater(node, via);
      };
      this.#waiting.set(node, { operation, joinTargets: targets, onDone });
    });
  }

  /** Whether a join that is under way was asked to contact this address. */
  isJoining(address: string): boolean {
    return [...this.#waiting.values()].some(({ joinTargets }) =>
      joinTargets?.some((target) => target.address === address)
    );
  }

  leave(node: SimNode): void {
    const { life } = node;
    // The engine is still being drained here, so stop the process right after this input.
    const onDone = () =>
      this.#driver.after(0, () => {
        if (node.life === life && node.isUp) this.#driver.stop(node);
      });
    this.#driver.call(node, (engine, nowMs) => {
      this.#waiting.set(node, { operation: engine.leave(nowMs), onDone });
    });
  }

  onLifecycle(node: SimNode, change: Lifecycle): void {
    if (change === "stopped") this.#waiting.delete(node);
  }

  onDone(node: SimNode, result: OperationResult): void {
    const waiting = this.#waiting.get(node);
    if (waiting?.operation !== result.operation) return;
    this.#waiting.delete(node);
    waiting.onDone(result);
  }

  #joinLater(node: SimNode, via: readonly SimNode[]): void {
    const { life } = node;
    this.#driver.after(REJOIN_MS, () => {
      if (node.life !== life) return;
      const isMoving = node.isServing && node.engine?.state === "leaving";
      if (node.isPaused || isMoving) this.#joinLater(node, via);
      else if (node.isServing) this.join(node, via);
    });
  }
}
