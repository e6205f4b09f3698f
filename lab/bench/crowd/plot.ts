/**
 * Plots the cost of each job against the cluster size.
 *
 * A row for each job has a small chart for each cost. All axes are logarithmic, and the charts of
 * a cost share one scale. The numbers are those of the largest cluster.
 */

import { LEFT, picture, text, TOP, WIDTH } from "../cluster/plot.ts";
import { formatValue } from "../cluster/report.ts";
import { type Cost, costOf, COSTS, type Sample } from "./report.ts";

const ROW_HEIGHT = 44;
const CHART_HEIGHT = 34;
/** What a chart takes with its numbers, and without. */
const STEP = (WIDTH - LEFT) / Object.keys(COSTS).length;
const CHART_WIDTH = STEP - 74;

export function renderPlot(
  samples: readonly Sample[],
  programs: readonly string[],
): string {
  const jobs = [...new Set(samples.map(({ job }) => job))];
  const sizes = [...new Set(samples.map(({ members }) => members))];
  const costs = Object.keys(COSTS) as Cost[];
  const top = TOP + 14;
  const xOf = scale(sizes, CHART_WIDTH);
  const parts = costs.flatMap((cost, column) => {
    const left = LEFT + column * STEP;
    const yOf = scale(samples.map((sample) => sample[cost]), CHART_HEIGHT);
    const lines = jobs.flatMap((job, row) =>
      programs.map((program, i) => {
        const bottom = top + row * ROW_HEIGHT + CHART_HEIGHT;
        const values = sizes.map((members) =>
          costOf(samples, cost, { members, job, program })
        );
        const points = values.flatMap((value, at) =>
          Number.isNaN(value)
            ? []
            : `${left + xOf(sizes[at] ?? 0)} ${bottom - yOf(value)}`
        );
        if (points.length === 0) return "";
        const number = formatValue(values.at(-1) ?? NaN, COSTS[cost].unit);
        return `<g class="k${i}"><path d="M${points.join("L")}"/>` +
          text(left + CHART_WIDTH + 6, bottom - 18 + 14 * i, number, "start") +
          "</g>";
      })
    );
    return [text(left, TOP + 4, COSTS[cost].title, "start"), ...lines];
  });
  const titles = jobs.map((job, row) =>
    text(LEFT - 12, top + row * ROW_HEIGHT + 22, job, "end")
  );
  const height = top + jobs.length * ROW_HEIGHT + 8;
  const title = `One agent among ${sizes.join(", ")} members`;
  return picture(title, programs, height, [...titles, ...parts]);
}

/** Positions on a logarithmic axis of this length. */
function scale(
  values: readonly number[],
  length: number,
): (value: number) => number {
  // The system counts CPU time in steps of 10 ms, so there may be none.
  const logOf = (value: number) => Math.log(Math.max(1, value));
  const lowest = logOf(Math.min(...values));
  const highest = logOf(Math.max(...values));
  const span = Math.max(Number.EPSILON, highest - lowest);
  return (value) =>
    Number((length * (logOf(value) - lowest) / span).toFixed(1));
}
