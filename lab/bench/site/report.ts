/** Renders the results of all jobs as one table. */

import { tableText } from "../../../build/markdown.ts";
import { formatValue } from "../cluster/report.ts";
import { median } from "../footprint.ts";

/** One job of one program, once. */
export interface Sample {
  readonly balancer: string;
  /** Its title. */
  readonly job: string;
  readonly servers: number;
  readonly program: string;
  readonly ms: number | "failed";
}

/** A row for each balancer and job, and a column for each size and program, in Markdown. */
export function renderTable(samples: readonly Sample[]): string {
  const isComparison = new Set(samples.map(({ program }) => program)).size > 1;
  const columnOf = ({ servers, program }: Sample): string =>
    `${servers} servers${isComparison ? `, ${program}` : ""}`;
  const columns = [...new Set(samples.map(columnOf))];
  const rows = Map.groupBy(samples, ({ balancer, job }) => balancer + job);
  return tableText([
    ["Balancer", "Job", ...columns],
    ...rows.values().map((row) => [
      row[0]?.balancer ?? "",
      row[0]?.job ?? "",
      ...columns.map((column) =>
        cellOf(row.filter((sample) => columnOf(sample) === column))
      ),
    ]),
  ]);
}

/** The median of the rounds, unless one has failed. */
function cellOf(rounds: readonly Sample[]): string {
  const times = rounds.map(({ ms }) => ms).filter((ms) => ms !== "failed");
  const failures = rounds.length - times.length;
  if (failures === 0) return formatValue(median(times), "ms");
  return times.length === 0
    ? "failed"
    : `failed in ${failures} of ${rounds.length}`;
}
