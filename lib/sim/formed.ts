/**
 * Builds the member tables of a cluster that formed long ago: every member is alive, at the
 * first incarnation, and no intent is under way.
 *
 * To form a cluster of ten thousand nodes takes a hundred million joins, each of which arrives
 * several times. All nodes would end with the same tables. So they can begin with one table
 * that they share, whose records are frozen; `Membership` and `Roster` copy a record before they
 * change it.
 */

import type { SerfSeeds } from "../serf/engine.ts";
import { type KnownEntry, RosterEntry } from "../serf/member/roster.ts";
import { LayeredMap } from "./layered_map.ts";
import { type Descriptor, Member } from "../swim/protocol/member.ts";

export type FormedSeeds = Required<Pick<SerfSeeds, "formed" | "formedRows">>;

/**
 * @param nodes how each node describes itself
 * @returns makes the tables for one more engine
 */
export function formedSeeds(nodes: readonly Descriptor[]): () => FormedSeeds {
  const formed = new Map<string, Member>();
  const formedRows = new Map<string, KnownEntry>();
  for (const node of nodes.toSorted((a, b) => a.nameHash - b.nameHash)) {
    const member = new Member(node, 1);
    const record = new RosterEntry(node);
    record.status = "alive";
    formed.set(node.name, Object.freeze(member));
    formedRows.set(node.name, Object.freeze(record));
  }
  return () => ({
    formed: new LayeredMap(formed),
    formedRows: new LayeredMap(formedRows),
  });
}
