/**
 * The tables of the README, which repeat the most important figures. They are computed from the
 * record, so they cannot go stale.
 */

import type { Table } from "../../build/markdown.ts";
import type { ClusterRow } from "./parts.ts";
import { rows } from "./tables.ts";

export interface Summary {
  /** The name of the part whose figures it repeats. */
  readonly part: string;
  /** Computes the summary from the tables that the page shows for that part. */
  readonly show: (tables: readonly Table[]) => Table;
}

const README_ROWS: readonly ClusterRow[] = [
  "An event has reached all members",
  "In a storm, an event has reached a member",
  "A killed agent is `failed` everywhere",
  "A silent machine gets no more traffic",
  "A silent machine is `failed` everywhere",
  "Start of an agent",
];

const WORKING_ROWS = [
  "Resident memory of a web server's agent",
  "Anonymous memory of a web server's agent",
];

/** Selects rows of tables that have the same header. */
function pick(tables: readonly Table[], titles: readonly string[]): Table {
  const merged = tables.flatMap((table, i) => table.slice(i === 0 ? 0 : 1));
  return rows(merged, Object.fromEntries(titles.map((each) => [each, each])));
}

/** By the name of the slot. */
export const SUMMARIES: Readonly<Record<string, Summary>> = {
  readme: { part: "cluster", show: (tables) => pick(tables, README_ROWS) },
  memory: { part: "working", show: (tables) => pick(tables, WORKING_ROWS) },
};
