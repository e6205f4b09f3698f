/**
 * Shared code for whole-program benchmarks: memory and CPU time from /proc (Linux only),
 * interleaved timing of commands, and tables.
 */

import { fileURLToPath } from "node:url";
import { tableText } from "../../build/markdown.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** CPU time in /proc is counted in hundredths of a second. */
const TICKS_PER_SECOND = 100;

/**
 * "Resident" is what `ps` shows. "Private" would be free again if the process ended. "Share" is
 * the private memory plus a part of the memory that it shares with others, so shares add up.
 * "Anonymous" belongs to no file, so the kernel cannot reclaim it without swap.
 */
export interface Memory {
  readonly residentMb: number;
  readonly privateMb: number;
  readonly shareMb: number;
  readonly anonymousMb: number;
}

export function memoryOf(pid: number): Memory {
  const text = Deno.readTextFileSync(`/proc/${pid}/smaps_rollup`);
  const kb = (name: string): number =>
    Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(text)?.[1] ?? 0);
  return {
    residentMb: kb("Rss") / 1_024,
    privateMb: (kb("Private_Clean") + kb("Private_Dirty")) / 1_024,
    shareMb: kb("Pss") / 1_024,
    anonymousMb: kb("Anonymous") / 1_024,
  };
}

/** User and system time of a process so far, s. */
export function cpuSecondsOf(pid: number): number {
  const stat = Deno.readTextFileSync(`/proc/${pid}/stat`);
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

async function timeMs(
  command: string,
  args: readonly string[],
): Promise<number> {
  const startedMs = performance.now();
  const { success } = await new Deno.Command(command, {
    args: [...args],
    cwd: ROOT,
    stdout: "null",
    stderr: "null",
  }).output();
  if (!success) throw new Error(`${command} ${args.join(" ")} failed`);
  return performance.now() - startedMs;
}

export function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
}

export type Timed = readonly [
  label: string,
  command: string,
  args: readonly string[],
];

/** Medians of several commands, started in turn, each `starts` times. */
export async function timeInTurn(
  commands: readonly Timed[],
  starts: number,
): Promise<Map<string, number>> {
  const times = new Map<string, number[]>(
    commands.map(([label]) => [label, []]),
  );
  for (let i = 0; i <= starts; i++) {
    for (const [label, command, args] of commands) {
      const tookMs = await timeMs(command, args);
      // The first start fills caches and is not counted.
      if (i > 0) times.get(label)?.push(tookMs);
    }
  }
  return new Map([...times].map(([label, values]) => [label, median(values)]));
}

/** Prints a Markdown table. */
export function print(rows: readonly (readonly string[])[]): void {
  console.log(tableText(rows));
}
