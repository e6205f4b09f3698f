/**
 * What a campaign has found so far, in a file with one line for each finished run.
 *
 * A campaign that was stopped continues with the runs that are missing. A last line that was
 * cut off by a crash does not count.
 */

import type { UsedLimits } from "../../../lib/sim/check/checkers.ts";
import type { Violation } from "../../../lib/sim/check/violation.ts";
import { type FaultCounts, noFaultCounts } from "../../../lib/sim/faults.ts";
import { addFaultCounts } from "../scenarios/sweep.ts";
import type { PlanPart } from "./shrink.ts";

/** One finished run. */
export interface Entry {
  readonly run: number;
  readonly nodes: number;
  readonly virtualMs: number;
  readonly inputs: number;
  readonly hash: string;
  readonly faults: FaultCounts;
  readonly falseFailures: number;
  readonly agreedAfterMs: number;
  readonly used: UsedLimits;
  readonly violations: readonly Violation[];
  /** The smallest plan that breaks the first rule, if one was looked for. */
  readonly smallest?: PlanPart;
}

export function lineOf(entry: Entry): string {
  return `${JSON.stringify(entry)}\n`;
}

/** @throws {SyntaxError} when a line is no entry */
export function readEntries(text: string): Entry[] {
  const lines = text.split("\n");
  // What follows the last line break was not written whole.
  lines.pop();
  return lines.map((line, i) => {
    try {
      const entry = JSON.parse(line);
      if (Number.isSafeInteger(entry?.run) && entry.used) return entry;
    } catch {
      // The same complaint as about other values.
    }
    throw new SyntaxError(`Cannot read line ${i + 1} as a finished run`);
  });
}

/** The numbers of the runs from `first` to `last` that are missing. */
export function* missingRuns(
  entries: readonly Entry[],
  { first = 1, last = Infinity }: { first?: number; last?: number } = {},
): Generator<number, void> {
  const done = new Set(entries.map(({ run }) => run));
  for (let run = first; run <= last; run++) if (!done.has(run)) yield run;
}

/** Median and worst of something, and the run that had the worst. */
export interface Spread {
  readonly median: number;
  readonly worst: number;
  readonly run: number;
}

/** All runs together. */
export interface Totals {
  readonly runs: number;
  readonly nodeHours: number;
  readonly inputs: number;
  readonly falseFailures: number;
  readonly faults: FaultCounts;
  readonly agreedAfterMs: Spread;
  /** By promise. */
  readonly used: Readonly<Record<keyof UsedLimits, Spread>>;
  /** Runs that broke a rule. */
  readonly broken: readonly Entry[];
}

export function totalsOf(entries: readonly Entry[]): Totals {
  const faults = noFaultCounts();
  for (const entry of entries) addFaultCounts(faults, entry.faults);
  const sum = (value: (entry: Entry) => number) =>
    entries.reduce((total, entry) => total + value(entry), 0);
  const spread = (value: (entry: Entry) => number): Spread => {
    const sorted = entries.map((entry) => ({
      run: entry.run,
      value: value(entry),
    })).sort((a, b) => a.value - b.value);
    const last = sorted.at(-1);
    return {
      median: sorted[sorted.length >> 1]?.value ?? 0,
      worst: last?.value ?? 0,
      run: last?.run ?? 0,
    };
  };
  return {
    runs: entries.length,
    nodeHours: sum(({ nodes, virtualMs }) => nodes * virtualMs) / 3_600_000,
    inputs: sum(({ inputs }) => inputs),
    falseFailures: sum(({ falseFailures }) => falseFailures),
    faults,
    agreedAfterMs: spread(({ agreedAfterMs }) => agreedAfterMs),
    used: {
      agreement: spread(({ used }) => used.agreement),
      calledDead: spread(({ used }) => used.calledDead),
      queues: spread(({ used }) => used.queues),
      streams: spread(({ used }) => used.streams),
    },
    broken: entries.filter(({ violations }) => violations.length > 0),
  };
}
