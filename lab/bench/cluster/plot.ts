/**
 * Plots the timings of a run on one logarithmic scale, with a bar per row and kind of agent.
 *
 * The light bar goes from the fastest sample to the 99th percentile, the dark one
 * covers the middle half of the samples, and the line is the median. Colours
 * follow the reader's choice of a light or dark screen.
 */

import { formatValue } from "./report.ts";
import { quantile, type Results, sorted } from "./results.ts";

export const WIDTH = 900;
/** Where the bars begin and end. */
export const LEFT = 310;
const RIGHT = WIDTH - 90;
export const TOP = 56;
const BAR_HEIGHT = 10;
const BAR_STEP = 16;
const ROW_GAP = 14;

/** On a light and on a dark screen, by kind of agent. */
const COLOURS = [
  ["#1f6feb", "#58a6ff"],
  ["#bc4c00", "#f0883e"],
  ["#0a7f6f", "#3fc1ad"],
  ["#8250df", "#bc8cff"],
] as const;

/** @param title what is compared, in a line */
export function renderPlot<Id extends string>(
  title: string,
  results: Results<Id>,
): string {
  const rows = results.rows.filter((id) => results.table[id].unit === "ms");
  const ends = rows.flatMap((id) =>
    results.labels.flatMap((label) => {
      const samples = samplesOf(results, id, label);
      return samples.length === 0 ? [] : [samples[0], samples.at(-1)];
    })
  ) as number[];
  const scale = new Scale(Math.min(100, ...ends), Math.max(100, ...ends));
  const parts: string[] = [];
  let y = TOP;
  for (const id of rows) {
    const height = results.labels.length * BAR_STEP;
    parts.push(
      text(LEFT - 12, y + height / 2 + 1, results.table[id].title, "end"),
    );
    for (const [i, label] of results.labels.entries()) {
      const bar = barOf(samplesOf(results, id, label), scale, y + i * BAR_STEP);
      if (bar !== "") parts.push(`<g class="k${i}">${bar}</g>`);
    }
    y += height + ROW_GAP;
  }
  const ticks = scale.ticks().map((ms) => {
    const x = scale.x(ms);
    return `<path class="tick" d="M${x} ${TOP - 8}V${y - 4}"/>` +
      text(x, y + 12, formatValue(ms, "ms").replace(/\.0+\b/, ""), "middle");
  });
  return picture(title, results.labels, y + 24, [...ticks, ...parts]);
}

/**
 * A picture with a title and a legend, in which the group `k0` has the colour of the first kind of
 * agent, and so on.
 *
 * @param parts begin at `TOP`
 */
export function picture(
  title: string,
  labels: readonly string[],
  height: number,
  parts: readonly string[],
): string {
  const legend = labels.map((label, i) => {
    const x = LEFT + i * (RIGHT - LEFT + 90) / labels.length;
    return `<g class="k${i}"><rect x="${x}" y="29" width="12" height="10"/></g>` +
      text(x + 18, 38, label, "start");
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" role="img">`,
    `<title>${escape(title)}</title>`,
    `<style>\n${styles()}\n</style>`,
    text(12, 16, title, "start"),
    ...legend,
    ...parts,
    "</svg>\n",
  ].join("\n");
}

function samplesOf<Id extends string>(
  results: Results<Id>,
  id: Id,
  label: string,
): Float64Array {
  return sorted(results.samples(id, label).rounds.flat());
}

function barOf(samples: Float64Array, scale: Scale, y: number): string {
  if (samples.length === 0) return "";
  const median = quantile(samples, 0.5);
  const p99 = quantile(samples, 0.99);
  const span = (from: number, to: number, opacity: number) => {
    const width = Math.max(1, scale.x(to) - scale.x(from));
    return `<rect x="${scale.x(from)}" y="${y}" width="${width.toFixed(1)}" ` +
      `height="${BAR_HEIGHT}" opacity="${opacity}"/>`;
  };
  return span(samples[0] as number, p99, 0.3) +
    span(quantile(samples, 0.25), quantile(samples, 0.75), 0.65) +
    `<rect x="${scale.x(median) - 1}" y="${y - 2}" width="2.5" height="${
      BAR_HEIGHT + 4
    }"/>` +
    text(scale.x(p99) + 6, y + 9, formatValue(median, "ms"), "start");
}

/** Milliseconds on a logarithmic axis, from one power of ten to another. */
class Scale {
  readonly #from: number;
  readonly #to: number;

  constructor(lowestMs: number, highestMs: number) {
    this.#from = Math.floor(Math.log10(lowestMs));
    this.#to = Math.max(this.#from + 1, Math.ceil(Math.log10(highestMs)));
  }

  x(ms: number): number {
    const share = (Math.log10(ms) - this.#from) / (this.#to - this.#from);
    return Number((LEFT + share * (RIGHT - LEFT)).toFixed(1));
  }

  ticks(): number[] {
    return Array.from(
      { length: this.#to - this.#from + 1 },
      (_, i) => 10 ** (this.#from + i),
    );
  }
}

export function text(
  x: number,
  y: number,
  words: string,
  anchor: string,
): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${
    escape(words)
  }</text>`;
}

function escape(words: string): string {
  return words.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}

function styles(): string {
  const fills = (mode: 0 | 1) =>
    COLOURS.map(({ [mode]: colour }, i) =>
      `.k${i} rect, .k${i} text { fill: ${colour} } ` +
      `.k${i} path { stroke: ${colour}; fill: none; stroke-width: 2 }`
    ).join("\n");
  return [
    "text { font: 12px system-ui, sans-serif; fill: #1f2328 }",
    ".tick { stroke: #d1d9e0; fill: none }",
    fills(0),
    "@media (prefers-color-scheme: dark) {",
    "text { fill: #e6edf3 } .tick { stroke: #3d444d }",
    fills(1),
    "}",
  ].join("\n");
}
