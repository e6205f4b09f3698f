/**
 * Columns of a table as lines over its first column, each on its own scale from 0.
 *
 * With few rows, each value is written at its point.
 */

import { LEFT, picture, text, TOP, WIDTH } from "../bench/cluster/plot.ts";
import type { Table } from "../../build/markdown.ts";

export interface Chart {
  readonly title: string;
  /** Its cells are numbers; what follows one, such as a unit, does not count. */
  readonly table: Table;
  /** Whether each step to the right multiplies the first column. */
  readonly isLogarithmic?: boolean;
}

const RIGHT = WIDTH - 60;
const LINE_HEIGHT = 40;
const STEP = 68;
/** With more points, only the first and the last have their values. */
const NAMED_POINTS_MAX = 6;

export function renderChart({ title, table, isLogarithmic }: Chart): string {
  const [header = [], ...rows] = table;
  const columns = header.map((_, i) => rows.map((row) => row[i] ?? ""));
  const places = (columns[0] ?? []).map((cell) =>
    isLogarithmic ? Math.log(numberOf(cell)) : numberOf(cell)
  );
  const [first, last] = [Math.min(...places), Math.max(...places)];
  const xs = places.map((place) =>
    round(LEFT + (RIGHT - LEFT) * (place - first) / (last - first || 1))
  );
  const isNamed = (i: number) =>
    rows.length <= NAMED_POINTS_MAX || i === 0 || i === rows.length - 1;
  const names = (cells: readonly string[], ys: readonly number[]) =>
    cells.map((cell, i) =>
      isNamed(i) ? text(xs[i] ?? 0, (ys[i] ?? 0) - 6, cell, "middle") : ""
    ).join("");
  const lines = columns.slice(1).map((cells, i) => {
    const bottom = TOP + i * STEP + LINE_HEIGHT;
    const most = Math.max(...cells.map(numberOf)) || 1;
    const ys = cells.map((cell) =>
      round(bottom - LINE_HEIGHT * numberOf(cell) / most)
    );
    const points = ys.map((y, at) => `${xs[at]} ${y}`).join("L");
    return `<path class="tick" d="M${LEFT} ${bottom}H${RIGHT}"/>` +
      text(LEFT - 30, bottom - 12, header[i + 1] ?? "", "end") +
      `<g class="k0"><path d="M${points}"/>${names(cells, ys)}</g>`;
  });
  const end = TOP + lines.length * STEP;
  const axis = text(LEFT - 30, end, header[0] ?? "", "end") +
    names(columns[0] ?? [], xs.map(() => end + 6));
  return picture(title, [], end + 16, [...lines, axis]);
}

function numberOf(cell: string): number {
  return Number.parseFloat(cell.replaceAll(",", ""));
}

function round(value: number): number {
  return Number(value.toFixed(1));
}
