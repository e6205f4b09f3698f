/**
 * Checks that clusters stay apart (`foreign_clusters.ts`): no node lists a member of another cluster,
 * or gets its user events or queries.
 */

import { isMemberEvent, type SerfEvent } from "../../serf/event.ts";
import type { SimNode } from "../node.ts";
import { FOREIGN_MARKER } from "../foreign_clusters.ts";
import type { ReportViolation } from "./violation.ts";

/** @returns whether the event belongs to the cluster of the node */
export function checkOwnCluster(
  node: SimNode,
  event: SerfEvent,
  report: ReportViolation,
): boolean {
  const isForeignNode = node.stranger !== undefined;
  const foreign = isMemberEvent(event)
    ? event.members.find(({ tags }) =>
      tags.has(FOREIGN_MARKER) !== isForeignNode
    )
    : (event.name === FOREIGN_MARKER) !== isForeignNode
    ? event
    : undefined;
  if (foreign === undefined) return true;
  const what = `${event.type} ${foreign.name}`;
  report(
    isMemberEvent(event) ? "no stranger merged" : "no foreign event",
    `${node.name} at ${node.address} got "${what}" of another cluster`,
  );
  return false;
}
