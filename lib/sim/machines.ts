/**
 * Machines that lose their address for a while, and get it or another one back.
 *
 * Such a machine also has the address of a VPN, which no member reaches. Its node is driven by an
 * `AddressWatch`, as on the real network.
 */

import { parseIp } from "../kit/address.ts";
import { SerfEngine } from "../serf/engine.ts";
import {
  type AddressChoice,
  AddressWatch,
  type Move,
} from "../serf/member/address_watch.ts";
import type { OperationResult } from "../serf/output.ts";
import type { OperationId } from "../swim/output.ts";
import type { ClusterObserver, Lifecycle } from "./cluster_options.ts";
import type { Network } from "./network.ts";
import type { SimNode } from "./node.ts";

export const VPN_IP = "100.64.0.1";
const VPN: AddressChoice = {
  name: "tun0",
  address: VPN_IP,
  rank: 1,
  isExternallyReachable: true,
};
const CHECK_INTERVAL_MS = 1_000;

/** What the machines need of a cluster. */
interface MachineCluster {
  readonly nowMs: number;
  readonly network: Network;
  readonly observers: readonly ClusterObserver[];
  after(delayMs: number, run: () => void): void;
  call(node: SimNode, use: (engine: unknown, nowMs: number) => void): void;
  changeAddress(node: SimNode): void;
}

/** The address watch of one process of a node, like `AddressFollower` on the real network. */
interface Follower {
  readonly engine: SerfEngine;
  readonly watch: AddressWatch;
  current: string;
  connectivityTest?: {
    readonly operation: OperationId;
    readonly hosts: readonly string[];
  };
}

export class Machines implements ClusterObserver {
  readonly #cluster: MachineCluster;
  readonly #canMove: boolean;
  /** The nodes whose machines have ever lost their address. */
  readonly #followers = new Map<SimNode, Follower | undefined>();

  /** @param canMove false for custom engines, whose machines get the same address back */
  constructor(cluster: MachineCluster, canMove: boolean) {
    this.#cluster = cluster;
    this.#canMove = canMove;
  }

  loseAddress(node: SimNode): void {
    if (!this.#followers.has(node)) this.#follow(node);
    this.#cluster.network.setOffline(node.index, true);
  }

  regainAddress(node: SimNode, isNew: boolean): void {
    if (isNew && this.#canMove) this.#cluster.changeAddress(node);
    this.#cluster.network.setOffline(node.index, false);
  }

  onLifecycle(node: SimNode, change: Lifecycle): void {
    if (change !== "started" || !this.#followers.has(node)) return;
    const { engine } = node;
    this.#cluster.after(0, () => {
      if (node.engine === engine) this.#follow(node);
    });
  }

  onDone(node: SimNode, { operation, isReached = [] }: OperationResult): void {
    const follower = this.#followers.get(node);
    if (follower?.engine !== node.engine) return;
    if (follower?.connectivityTest?.operation !== operation) return;
    const reached = follower.connectivityTest.hosts.filter((_, index) =>
      isReached[index]
    );
    const move = follower.watch.finishTest(reached, this.#clockMs(node));
    if (move) this.#cluster.after(0, () => this.#move(node, follower, move));
  }

  #follow(node: SimNode): void {
    const { engine } = node;
    this.#followers.set(node, undefined);
    if (!this.#canMove || !(engine instanceof SerfEngine)) return;
    const addresses = (): AddressChoice[] =>
      this.#cluster.network.isOffline(node.index) ? [VPN] : [{
        name: "eth0",
        address: node.ip,
        rank: 0,
        isExternallyReachable: true,
      }, VPN];
    const watch = new AddressWatch({ addresses, choices: addresses });
    const follower = { engine, watch, current: engine.localMember().ip };
    this.#followers.set(node, follower);
    this.#check(node, follower);
  }

  #check(node: SimNode, follower: Follower): void {
    const { engine, watch, current } = follower;
    if (node.engine !== engine) return;
    this.#cluster.after(CHECK_INTERVAL_MS, () => this.#check(node, follower));
    if (!node.isServing || engine.state !== "alive") return;
    const { hasOthers: hasMembers, swim: { isAnswered, hasStreamAck } } =
      engine;
    const step = watch.check(
      { current, isAnswered, hasStreamAck, hasMembers },
      this.#clockMs(node),
    );
    if (step?.kind === "move") this.#move(node, follower, step);
    if (step?.kind !== "try") return;
    this.#cluster.call(node, (_, nowMs) => {
      const operation = engine.tryAddresses(step.hosts.map(bytesOf), nowMs);
      follower.connectivityTest = { operation, hosts: step.hosts };
    });
  }

  #move(node: SimNode, follower: Follower, move: Move): void {
    const { engine, watch } = follower;
    if (node.engine !== engine || !node.isServing) return;
    for (const observer of this.#cluster.observers) {
      observer.onMove?.(node, move.host);
    }
    watch.moved(move);
    follower.current = move.host;
    // A move begins with a leave.
    node.hasLeft = true;
    this.#cluster.call(
      node,
      (_, nowMs) => engine.moveTo(bytesOf(move.host), nowMs),
    );
  }

  #clockMs(node: SimNode): number {
    return node.clockMs(this.#cluster.nowMs);
  }
}

function bytesOf(ip: string): Uint8Array {
  return parseIp(ip) as Uint8Array;
}
