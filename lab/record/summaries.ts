/**
 * The table of the README, which repeats the most important figures. It is computed from the
 * record, so it cannot go stale.
 */

import type { Table } from "../../build/markdown.ts";
import type { ClusterRow } from "./parts.ts";
import { rows } from "./tables.ts";

/**
 * Computes the table for a slot.
 *
 * @param shown returns the tables that the page shows for a part
 */
export type Summary = (shown: (part: string) => readonly Table[]) => Table;

const README_ROWS: readonly ClusterRow[] = [
  "An event has reached all members",
  "A killed agent is `failed` everywhere",
  "A silent machine gets no more traffic",
  "A silent machine is `failed` everywhere",
  "Start of an agent",
  "Resident memory of an idle agent",
];

/** Selects rows of tables that have the same header. */
function pick(tables: readonly Table[], titles: readonly string[]): Table {
  const merged = tables.flatMap((table, i) => table.slice(i === 0 ? 0 : 1));
  return rows(merged, Object.fromEntries(titles.map((each) => [each, each])));
}

/** By the name of the slot. */
export const SUMMARIES: Readonly<Record<string, Summary>> = {
  readme: (shown) => pick(shown("cluster"), README_ROWS),
};
