/**
 * Builds the member tables of a cluster that formed long ago: every member is alive, at the
 * first incarnation, and no intent is under way.
 *
 * To form a cluster of ten thousand nodes takes a hundred million joins, each of which arrives
 * several times. All nodes would end with the same tables. So they can begin with one table
 * that they share, whose records are frozen; `Membership` and `MemberTable` copy a record before they
 * change it.
 */

import type { SerfSeeds } from "../serf/engine.ts";
import { type KnownEntry, MemberEntry } from "../serf/member/member_table.ts";
import { LayeredMap } from "./layered_map.ts";
import { type Descriptor, SwimRecord } from "../swim/protocol/member.ts";

export type FormedTables = Required<
  Pick<SerfSeeds, "preformedMembers" | "formedRows">
>;

/**
 * @param nodes how each node describes itself
 * @returns makes the tables for one more engine
 */
export function formedTables(nodes: readonly Descriptor[]): () => FormedTables {
  const formed = new Map<string, SwimRecord>();
  const formedRows = new Map<string, KnownEntry>();
  for (const node of nodes.toSorted((a, b) => a.nameHash - b.nameHash)) {
    const member = new SwimRecord(node, 1);
    const record = new MemberEntry(node);
    record.status = "alive";
    formed.set(node.name, Object.freeze(member));
    formedRows.set(node.name, Object.freeze(record));
  }
  return () => ({
    preformedMembers: new LayeredMap(formed),
    formedRows: new LayeredMap(formedRows),
  });
}
