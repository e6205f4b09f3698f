/**
 * Uses the `cluster` tag to keep separate clusters from merging: one wrong address in a join would
 * merge them permanently. A member without the tag is accepted, so the name can be introduced one
 * agent at a time. `lib/swim/cluster_name/cluster_guard.ts` does the same for packets.
 */

import type { NodeDescriptor } from "../../wire/messages.ts";
import { nodeFacts } from "./member.ts";

export const CLUSTER_TAG = "cluster";

/**
 * Checks whether some nodes belong to another cluster. The majority of the tagged nodes decides,
 * and a tie is accepted. One foreign node is not enough to refuse a list: HashiCorp's agent does
 * not check the tag, so a HashiCorp agent in our cluster may already list a few members of another
 * cluster.
 *
 * @param nodes one member, or all members that a peer lists
 * @param clusterName our cluster; empty to accept all
 * @returns why the nodes are refused; `undefined` if they are accepted
 */
export function clusterProblem(
  nodes: readonly NodeDescriptor[],
  clusterName: string,
): string | undefined {
  if (clusterName === "") return undefined;
  let foreignLead = 0;
  let problem: string | undefined;
  for (const node of nodes) {
    const other = nodeFacts(node).tags.get(CLUSTER_TAG);
    if (other === undefined) continue;
    foreignLead += other === clusterName ? -1 : 1;
    if (other === clusterName) continue;
    problem ??=
      `${node.name} belongs to cluster '${other}', and we to '${clusterName}'`;
  }
  return foreignLead > 0 ? problem : undefined;
}
