/**
 * Simulates foreign clusters on the same network, which take over addresses that our
 * cluster has given up. They test that the two clusters do not merge by accident.
 *
 * Each consists of two nodes that know each other from the start, and has sent an event. They
 * are not in `Cluster.nodes`, and no join between the two clusters is ever requested. They do not
 * probe, so they never declare each other failed. `check/foreign_cluster_checker.ts` has the rule.
 */

import { EMPTY_BYTES } from "../kit/bytes.ts";
import type { SerfConfig } from "../serf/config.ts";
import { CLUSTER_TAG } from "../serf/member/cluster_name.ts";
import type { StrangerKind } from "./actions.ts";
import type { SimAgents } from "./agents.ts";
import type { FaultCounts } from "./faults.ts";
import type { SimNode } from "./node.ts";
import type { SimEngine } from "./sim_engine.ts";

/** The part of the simulated cluster that this file uses. */
interface Cluster {
  readonly nodes: readonly SimNode[];
  readonly faults: FaultCounts;
  after(delayMs: number, run: () => void): void;
  call(node: SimNode, use: (engine: SimEngine, nowMs: number) => void): void;
  changeAddress(node: SimNode): void;
  configOf(node: SimNode): SerfConfig;
  startStrangers(
    kind: StrangerKind,
    members: readonly Pick<SimNode, "name" | "addr">[],
  ): SimNode[];
}

/** Every foreign node has this tag, and its event has this name. */
export const FOREIGN_MARKER = "stranger";

const SEED_OPTIONS = { intervalMs: 2_000, ignoreOld: true };
/** How long a seed is listed, ms. The first dial to it is then under way. */
const LISTED_MS = 1_000;

/** Derives a foreign node's configuration from the configuration of a regular node. */
export function foreignNodeConfig(
  config: SerfConfig,
  kind: StrangerKind,
): SerfConfig {
  const clusterName = kind === "unnamed" ? "" : "other";
  const tags = new Map([[FOREIGN_MARKER, ""]]);
  if (clusterName !== "") tags.set(CLUSTER_TAG, clusterName);
  const profile = { ...config.swim.profile, probeIntervalMs: 0 };
  const swim = { ...config.swim, profile, crashEvidence: false };
  return { ...config, clusterName, tags, swim };
}

/**
 * Gives a node a seed at which no machine answers, and withdraws it during the first dial. A
 * foreign node then starts at that address.
 */
export function withdrawSeed(cluster: Cluster, node: SimNode): void {
  if (!node.isServing) return;
  const { life } = node;
  const addr = Uint8Array.of(9, 0, node.index >>> 8, node.index);
  setSeeds(cluster, node, [`${addr.join(".")}:${node.port}`]);
  cluster.after(LISTED_MS, () => {
    if (node.life !== life || !node.isUp) return;
    cluster.faults.seedWithdrawal++;
    setSeeds(cluster, node, []);
    startForeignClusterAt(cluster, addr, FOREIGN_MARKER, "unnamed");
  });
}

/** Makes a node the seed of all nodes that know it at its current address. */
export function makeSeed(cluster: Cluster, seed: SimNode): void {
  for (const node of cluster.nodes) {
    const known = node.engine?.swim.member(seed.name);
    const isKnown = known?.state === "alive" && known.address === seed.address;
    if (node.isServing && isKnown) {
      setSeeds(cluster, node, [seed.address]);
    }
  }
}

/**
 * Gives the address of a node that is down to a foreign node, except where the clusters merge by
 * design (`docs/reference/network.md`):
 *
 * - A requested join to that address is under way, and at least one cluster has no name.
 * - Neither has a name, and they have the same label or key, which foreign nodes here always copy.
 * - Neither has a name, and some member does not know that the node has left. HashiCorp's clusters
 *   also merge at the address of a failed member.
 *
 * A foreign node with the same node name answers the pings of an unnamed cluster, which would never
 * notice the failure. So the foreign node gets another name in that case.
 */
export function reuseAddress(
  cluster: Cluster,
  agents: SimAgents,
  node: SimNode,
  kind: StrangerKind,
): void {
  if (node.isUp) return;
  const { addr, address } = node;
  cluster.changeAddress(node);
  node.disk = "";
  const { clusterName, swim } = cluster.configOf(node);
  const isNamed = clusterName !== "";
  if ((!isNamed || kind === "unnamed") && agents.isJoining(address)) return;
  if (!isNamed && kind === "unnamed") {
    const hasLabelOrKey = swim.label !== "" || node.keyring !== undefined;
    if (hasLabelOrKey || !isLeftEverywhere(cluster, node)) return;
  }
  cluster.faults.addressReuse++;
  const name = kind === "namesake" && isNamed ? node.name : FOREIGN_MARKER;
  startForeignClusterAt(cluster, addr, name, kind);
}

/** Whether all other nodes are up, and list a node as left. */
function isLeftEverywhere(cluster: Cluster, node: SimNode): boolean {
  return cluster.nodes.every((other) =>
    other === node ||
    other.engine?.members().some(({ name, status }) =>
      name === node.name && status === "left"
    )
  );
}

/** Starts a foreign cluster of two nodes, one of them at this address, and has it send an event. */
function startForeignClusterAt(
  cluster: Cluster,
  addr: Uint8Array,
  name: string,
  kind: StrangerKind,
): void {
  const [net = 0, ...host] = addr;
  const peerAddr = Uint8Array.of(net + 128, ...host);
  const [first] = cluster.startStrangers(kind, [
    { name, addr },
    { name: `${FOREIGN_MARKER}-peer`, addr: peerAddr },
  ]);
  cluster.call(first as SimNode, (engine, nowMs) => {
    engine.userEvent(FOREIGN_MARKER, EMPTY_BYTES, { coalesce: false }, nowMs);
  });
}

function setSeeds(cluster: Cluster, node: SimNode, addresses: string[]): void {
  const seeds = addresses.map((address) => ({ address }));
  cluster.call(node, (engine, nowMs) => {
    engine.setSeeds?.(seeds, SEED_OPTIONS, nowMs);
  });
}
