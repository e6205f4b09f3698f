/** Decides whether an agent costs more after 2N operations than after N. */

import { EVENT_LOG_MIB, type Stored } from "./agent.ts";

const MIB = 1_048_576;

export interface Costs extends Stored {
  readonly heapBytes: number;
  readonly restartCpuMs: number;
}

/** What is allowed after 2N operations, for each cost after N. */
export function limitsOf(first: Costs): Costs {
  return {
    heapBytes: 1.1 * first.heapBytes,
    // A file that is being replaced has a second name for a moment.
    files: first.files + 3,
    // The snapshot grows until it is compacted.
    bytes: first.bytes + MIB,
    // The log deletes a segment after it has begun a new one.
    eventLogBytes: 1.25 * EVENT_LOG_MIB * MIB,
    restartCpuMs: 1.5 * first.restartCpuMs,
  };
}

/** The heading of each cost, and its unit. */
export const COLUMNS: readonly (readonly [keyof Costs, string, number])[] = [
  ["heapBytes", "heap, KiB", 1_024],
  ["files", "files", 1],
  ["bytes", "their size, KiB", 1_024],
  ["eventLogBytes", "event log, KiB", 1_024],
  ["restartCpuMs", "processor time of a restart, ms", 1],
];

/** Returns the headings of the costs that have grown too much. */
export function grownCosts(first: Costs, second: Costs): string[] {
  const limits = limitsOf(first);
  return COLUMNS.filter(([cost]) => second[cost] > limits[cost])
    .map(([, heading]) => heading);
}
