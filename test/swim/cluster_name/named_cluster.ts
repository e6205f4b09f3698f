/** Clusters with names, where the first byte of a member's meta is the mark of its cluster. */

import type { EngineHost } from "../../../lib/swim/extensions.ts";
import type { NodeDescriptor, NodeState } from "../../../lib/wire/messages.ts";
import { member } from "../transport/driver.ts";

export const OURS = 1;
export const THEIRS = 2;
/** Why the host refuses a member of the cluster `THEIRS`. */
export const OTHER_NAME = "the cluster has another name";

/** Member `m${number}` of a cluster with a name. */
export function memberOf(
  mark: number,
  number: number,
  given: Partial<Omit<NodeState, "node">> = {},
): NodeState {
  return member(number, { meta: Uint8Array.of(mark), ...given });
}

function markOf({ meta }: NodeDescriptor): number {
  return meta[0] ?? 0;
}

/** The host of a node without a cluster name. */
export const UNNAMED: Partial<EngineHost> = {
  marksPackets: (node) => markOf(node) !== 0,
};

/** The host of a node of the cluster `OURS`. */
export const NAMED: Partial<EngineHost> = {
  ...UNNAMED,
  clusterMark: OURS,
  refuseCluster: (nodes) =>
    nodes.some((node) => markOf(node) === THEIRS) ? OTHER_NAME : undefined,
};
