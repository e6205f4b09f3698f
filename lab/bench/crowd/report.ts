/** Renders the cost of each job as a table, for one cluster size. */

import { tableText } from "../../../build/markdown.ts";
import { formatValue } from "../cluster/report.ts";
import { median } from "../footprint.ts";

/**
 * What a job costs: the longest time without an answer to a ping, CPU time, and the most
 * memory at a time.
 */
const COSTS = {
  pauseMs: { title: "pause", unit: "ms" },
  cpuMs: { title: "processor", unit: "ms" },
  peakMb: { title: "memory", unit: "MB" },
} as const;

type Cost = keyof typeof COSTS;

/** One job of one agent, once. */
export interface Sample extends Readonly<Record<Cost, number>> {
  readonly members: number;
  /** Its title. */
  readonly job: string;
  readonly program: string;
}

/** The median of a cost; NaN if nothing was measured. */
function costOf(
  samples: readonly Sample[],
  cost: Cost,
  wanted: Pick<Sample, "members" | "job" | "program">,
): number {
  return median(
    samples.filter(({ members, job, program }) =>
      members === wanted.members && job === wanted.job &&
      program === wanted.program
    ).map((sample) => sample[cost]),
  );
}

/** A row for each job, in Markdown. */
export function renderTable(
  samples: readonly Sample[],
  members: number,
  programs: readonly string[],
): string {
  const costs = Object.keys(COSTS) as Cost[];
  const jobs = new Set(
    samples.filter((each) => each.members === members).map(({ job }) => job),
  );
  return tableText([
    [
      `${members} members`,
      ...costs.flatMap((cost) =>
        programs.map((program) => `${COSTS[cost].title}, ${program}`)
      ),
    ],
    ...[...jobs].map((job) => [
      job,
      ...costs.flatMap((cost) =>
        programs.map((program) =>
          formatValue(
            costOf(samples, cost, { members, job, program }),
            COSTS[cost].unit,
          )
        )
      ),
    ]),
  ]);
}
