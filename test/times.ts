/**
 * How long the jobs of a run take, in `times.json`. This decides only their order: the longest
 * begin first. `deno task test:all --write-times` writes down the times that have changed much.
 */

const FILE = new URL("times.json", import.meta.url);
/** What takes less can run at any time, seconds. */
const SHORTEST_S = 3;
/** A busy machine doubles a time; that is not a significant change. */
const CHANGE = 2;

/** Seconds by `keyOf` a job. What is missing is short. */
export type Times = Readonly<Record<string, number>>;

export const TIMES: Times = JSON.parse(Deno.readTextFileSync(FILE));

/** The jobs of an area share the time of the longest, because their number changes with its files. */
export function keyOf(jobName: string): string {
  return jobName.replace(/ \d+\/\d+$/, "");
}

/** The times after a run, with the old ones where little has changed. */
export function timesAfter(
  old: Times,
  results: ReadonlyMap<string, { readonly seconds: number }>,
): Times {
  const entries = [...Map.groupBy(results, ([name]) => keyOf(name))]
    .map(([name, jobs]) => {
      const seconds = Math.max(...jobs.map(([, { seconds }]) => seconds));
      const before = old[name] ?? SHORTEST_S / CHANGE;
      const isSignificant =
        Math.max(seconds / before, before / seconds) > CHANGE;
      return [name, isSignificant ? Math.round(seconds) : before] as const;
    })
    .filter(([, seconds]) => seconds >= SHORTEST_S);
  return Object.fromEntries(entries.sort(([a], [b]) => a < b ? -1 : 1));
}

export function writeTimes(times: Times): void {
  Deno.writeTextFileSync(FILE, `${JSON.stringify(times, null, 2)}\n`);
}
