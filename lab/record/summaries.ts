/**
 * The tables that repeat the most important figures: the summary of docs/benchmarks.md, and the
 * figures in the README. They are computed from the record, so they cannot go stale.
 */

import type { Table } from "../../build/markdown.ts";
import type { ClusterRow } from "./parts.ts";
import { column, rows } from "./tables.ts";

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

const SUMMARY_ROWS: readonly ClusterRow[] = [
  ...README_ROWS,
  "Processor use of an idle agent, of one core",
  "Processor time per event in a storm",
];

/** Selects rows of tables that have the same header. */
function pick(tables: readonly Table[], titles: readonly string[]): Table {
  const merged = tables.flatMap((table, i) => table.slice(i === 0 ? 0 : 1));
  return rows(merged, Object.fromEntries(titles.map((each) => [each, each])));
}

/** The failed requests of all incidents together. A cell looks like "7 (20 slow)". */
function trafficRow([incidents = []]: readonly Table[]): string[] {
  const failed = (title: string): number =>
    column(incidents, title).reduce((sum, cell) => sum + parseInt(cell), 0);
  return [
    `Failed requests through HAProxy in ${incidents.length - 1} incidents ` +
    `(${failed("No Serf")} without Serf)`,
    String(failed("Recipe")),
    "-",
  ];
}

/** The time of an event in the largest simulated cluster. */
function scaleRow(sizes: readonly Table[]): string[] {
  const [members, times] = pick(sizes, ["An event has reached all members"]);
  return [
    `An event has reached ${members?.at(-1)} simulated members`,
    times?.at(-1) ?? "",
    "-",
  ];
}

/** By the name of the slot. */
export const SUMMARIES: Readonly<Record<string, Summary>> = {
  readme: (shown) => pick(shown("cluster"), README_ROWS),
  summary: (shown) => [
    ["", "Ours", "HashiCorp's"],
    ...pick(shown("cluster"), SUMMARY_ROWS).slice(1),
    trafficRow(shown("traffic")),
    scaleRow(shown("scale")),
  ],
};
