/** Prints the results of `deno task lab sim`. */

import { timeLeftText } from "../../cmd/cli/terminal.ts";
import type { Violation } from "../../lib/sim/check/violation.ts";
import { FAULT_CLASSES, type FaultCounts } from "../../lib/sim/faults.ts";
import { missChance, type QueryTally } from "./scenarios/query.ts";
import type { SimulationReport } from "../../lib/sim/runs/simulate.ts";
import type { Phase } from "./scenarios/scenarios.ts";
import type { SweepTotals } from "./scenarios/sweep.ts";

export function printRunHead(): void {
  console.log(
    "seed      nodes  hash              agreed after  packets/node/s  inputs  live nodes called dead",
  );
}

export function printRun(report: SimulationReport, nodes: number): void {
  const perNode = report.packets / nodes / (report.virtualMs / 1_000);
  console.log(
    [
      String(report.seed).padEnd(8),
      String(nodes).padStart(5),
      ` ${report.hash}`,
      seconds(report.agreedAfterMs).padStart(12),
      perNode.toFixed(1).padStart(14),
      String(report.inputs).padStart(6),
      String(report.falseFailures).padStart(22),
    ].join("  "),
  );
}

/** Says on a terminal what is going on, and how long the rest will take. */
export class ProgressLine {
  readonly #startMs = performance.now();

  /** @param share of the work that is done, 0 to 1 */
  at(what: string, share: number): void {
    const passedMs = performance.now() - this.#startMs;
    this.#write(
      share > 0
        ? `${what}, ${timeLeftText(passedMs * (1 - share) / share)}`
        : what,
    );
  }

  /** Takes the line away. */
  end(): void {
    this.#write("");
  }

  #write(text: string): void {
    if (!Deno.stderr.isTerminal()) return;
    // To the first column, and the rest of the line is cleared.
    Deno.stderr.writeSync(new TextEncoder().encode(`\r${text}\x1b[K`));
  }
}

/** The state of a sweep in a few words. */
export function sweepText(
  { runs, failedSeeds, inputs }: SweepTotals,
  seeds: number,
): string {
  return `${runs} of ${seeds} runs, ${failedSeeds.length} failed, ${inputs} inputs`;
}

export function printTotals(totals: SweepTotals, realMs: number): void {
  const { runs, failedSeeds, slowestMs, slowestSeed } = totals;
  const failed = failedSeeds.length === 0
    ? "none failed"
    : `${failedSeeds.length} failed: seeds ${failedSeeds.join(", ")}`;
  console.log(
    `
runs                      ${runs}, ${failed}
inputs                    ${totals.inputs} in ${seconds(realMs)}
virtual time of all nodes ${totals.nodeHours.toFixed(1)} h
agreement after faults    median ${seconds(totals.medianMs)}, worst ${
  seconds(slowestMs)
} (seed ${slowestSeed})
live nodes called dead    ${totals.falseFailures} in ${totals.runsWithFalseFailures} of ${runs} runs
traffic per node          ${totals.packetsPerNode.toFixed(1)} packets/s, ${
  totals.bytesPerNode.toFixed(0)
} bytes/s`,
  );
}

export function printPhaseHead(): void {
  printTableHead([
    "chapter",
    "virtual time",
    "real time",
    "packets per node and second",
    "bytes",
    "live nodes called dead",
  ]);
}

export function printPhase(chapter: Phase, realMs: number): void {
  const { name, tookMs, packetsPerNode, bytesPerNode, falseFailures } = chapter;
  // A rate over a few milliseconds means nothing.
  const rate = (text: string) => tookMs && tookMs < 1_000 ? "" : text;
  printTableRow([
    name,
    seconds(tookMs),
    seconds(realMs),
    rate(packetsPerNode.toFixed(1)),
    rate(bytesPerNode.toFixed(0)),
    falseFailures,
  ]);
}

export function printTallies(
  tallies: readonly QueryTally[],
  loss: number,
): void {
  const share = (count: number, of: number) =>
    `${(100 * count / of).toFixed(2)} %`;
  printTable(
    [
      "relays",
      "got the query",
      "of their acks",
      "of their answers",
      "expected",
    ],
    tallies.map(({ relayFactor, asked, received, acks, answers }) => [
      relayFactor,
      share(received, asked),
      share(acks, received),
      share(answers, received),
      share(1 - missChance(loss, relayFactor), 1),
    ]),
  );
}

export function printFaults(faults: Readonly<FaultCounts>): void {
  console.log();
  printTable(
    ["faults that happened", "times"],
    FAULT_CLASSES.map((fault) => [`\`${fault}\``, faults[fault]]),
  );
}

export function printViolations(violations: readonly Violation[]): void {
  for (const { atMs, rule, text } of violations) {
    console.log(`  BROKEN at ${seconds(atMs)}: ${rule}: ${text}`);
  }
}

export function seconds(ms: number | undefined, digits = 1): string {
  return ms === undefined ? "never" : `${(ms / 1_000).toFixed(digits)} s`;
}

export function milliseconds(ms: number | undefined): string {
  return ms === undefined ? "never" : `${ms.toFixed(0)} ms`;
}

/** Prints a Markdown table. */
export function printTable(
  head: readonly (string | number)[],
  rows: readonly (readonly (string | number)[])[],
): void {
  printTableHead(head);
  for (const row of rows) printTableRow(row);
  console.log();
}

export function printTableHead(cells: readonly (string | number)[]): void {
  printTableRow(cells);
  printTableRow(cells.map(() => "---"));
}

export function printTableRow(cells: readonly (string | number)[]): void {
  console.log(`| ${cells.join(" | ")} |`);
}
