/** The results of a run as aligned text and as JSON. */

import { tableText } from "../../../build/markdown.ts";
import { Results, summarize, type Unit } from "./results.ts";

/** What the numbers belong to. */
export interface Heading {
  /** Such as `2026-12-18`. */
  readonly date: string;
  readonly machine: string;
  readonly nodes: number;
  readonly rounds: number;
  /** What one has to know to read the numbers, a sentence each. */
  readonly notes: readonly string[];
  /** What each command says of its version. */
  readonly versions: ReadonlyMap<string, string>;
}

const COLUMNS = [
  "median",
  "p99",
  "worst",
  "medians of rounds",
  "samples",
  "missing",
  "ratio",
];

/**
 * A block for each row, in it a line for each kind of agent. The ratio is that of
 * its median to the median of the second command alone.
 */
export function renderTable<Id extends string>(results: Results<Id>): string[] {
  const table = [["", ...COLUMNS]];
  for (const id of results.rows) {
    const { title, unit } = results.table[id];
    table.push([title]);
    const reference = summarize(results.samples(id, results.labels[1] ?? ""));
    for (const label of results.labels) {
      const samples = results.samples(id, label);
      const summary = summarize(samples);
      if (summary.count + samples.missing === 0) continue;
      const { median, p99, worst, roundMedians } = summary;
      table.push([
        `  ${label}`,
        ...[median, p99, worst].map((value) => formatValue(value, unit)),
        formatRange(roundMedians, unit),
        String(summary.count),
        String(samples.missing),
        formatNumber(median / reference.median),
      ]);
    }
  }
  return alignColumns(table);
}

/** The table with what one has to know to read it. */
export function renderText(heading: Heading, results: Results): string {
  const { date, machine, nodes, rounds, notes, versions } = heading;
  return [
    `Agents in a cluster: ${nodes}; rounds: ${rounds}; ${date}; ${machine}`,
    ...[...versions].map(([command, version]) => `  ${command}: ${version}`),
    ...notes,
    "",
    ...renderTable(results),
    "",
    "Live agents called failed",
    ...results.labels.map((label) =>
      `  by ${label}: ${results.falseFailures(label)}`
    ),
  ].join("\n");
}

/**
 * A row for each measure, with the medians. The ratio is that of the first command to the
 * second.
 */
export function renderMarkdown({ nodes }: Heading, results: Results): string {
  const { labels, table, rows } = results;
  const [first = "", second = "", ...mixed] = labels;
  return tableText([
    [`${nodes} agents, medians`, first, second, "ratio", ...mixed],
    ...rows.map((id) => {
      const { title, unit } = table[id];
      const medians = new Map(labels.map((label) => [
        label,
        summarize(results.samples(id, label)).median,
      ]));
      const text = (label: string) =>
        formatValue(medians.get(label) ?? NaN, unit);
      const ratio = (medians.get(first) ?? NaN) / (medians.get(second) ?? NaN);
      return [
        title,
        text(first),
        text(second),
        formatNumber(ratio),
        ...mixed.map(text),
      ];
    }),
    [
      "live agents called failed",
      String(results.falseFailures(first)),
      String(results.falseFailures(second)),
      "",
      ...mixed.map((label) => String(results.falseFailures(label))),
    ],
  ]);
}

/** The same as JSON on one line, with all samples by round. */
export function renderJson(heading: Heading, results: Results): string {
  return JSON.stringify({
    ...heading,
    versions: Object.fromEntries(heading.versions),
    rows: results.rows.map((id) => ({
      id,
      ...results.table[id],
      results: results.labels.map((label) => {
        const { rounds, missing } = results.samples(id, label);
        const { median, p99, worst } = summarize({ rounds, missing });
        return {
          label,
          // Without samples there are no numbers, which JSON cannot say.
          ...(Number.isNaN(median) ? {} : { median, p99, worst }),
          missing,
          rounds,
        };
      }),
    })),
    falseFailures: Object.fromEntries(
      results.labels.map((label) => [label, results.falseFailures(label)]),
    ),
  }, (_, value) => typeof value === "number" ? roundOff(value) : value);
}

/** Rounds to three decimals; more have no meaning for milliseconds. */
function roundOff(value: number): number {
  return Number(value.toFixed(3));
}

/** A value with its unit; long times in seconds. `-` for none. */
export function formatValue(value: number, unit: Unit): string {
  return formatRange([value], unit);
}

/** Sorted values with one unit, such as `98.4..103 ms`. */
function formatRange(values: readonly number[], unit: Unit): string {
  const highest = values.at(-1) ?? Number.NaN;
  if (Number.isNaN(highest)) return "-";
  const isLong = unit === "ms" && highest >= 1_000;
  const numbers = values.map((value) =>
    formatNumber(isLong ? value / 1_000 : value)
  );
  return `${numbers.join("..")} ${isLong ? "s" : unit}`.trimEnd();
}

/** Shows three significant digits, or all digits of a larger whole number. */
function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return "-";
  const size = Number(Math.abs(value).toPrecision(3));
  return value.toFixed(size >= 100 ? 0 : size >= 10 ? 1 : 2);
}

/** The first column to the left, all others to the right; titles may be longer. */
export function alignColumns(
  table: readonly (readonly string[])[],
): string[] {
  const widths: number[] = [];
  for (const row of table.filter(({ length }) => length > 1)) {
    for (const [i, cell] of row.entries()) {
      widths[i] = Math.max(widths[i] ?? 0, cell.length);
    }
  }
  return table.map((row) =>
    row.map((cell, i) =>
      i === 0 ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0)
    ).join("  ").trimEnd()
  );
}
