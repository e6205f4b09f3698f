/**
 * Finds out from `/proc` when nginx's workers have started, which is when nginx last read its files.
 *
 * Source: proc(5), `/proc/pid/stat`, `/proc/pid/task/tid/children` and `/proc/uptime`.
 */

import { wallMs } from "../../../net/clock.ts";
import { askCommand } from "../command.ts";

/**
 * The unit of `starttime`, ms. It is fixed for user programs, whatever the kernel's own tick is.
 */
const TICK_MS = 10;
/** The largest error in the difference of two such times, in ticks. */
const PRECISION = 2;
/** The index of `starttime` among the fields that follow the name of the process. */
const START_FIELD = 19;

/**
 * Returns the wall-clock start time of the oldest worker that is not shutting down. The result may
 * be up to 20 ms too early.
 *
 * @returns `undefined` if there is no worker, or if the system has no `/proc`
 */
export async function oldestWorkerMs(pid: number): Promise<number | undefined> {
  // The clock is read before `/proc`, so that no worker seems younger than it is.
  const nowMs = wallMs();
  const children = `/proc/${pid}/task/${pid}/children`;
  const first = await contentsOf("/proc/uptime", children);
  const folders = (first.get(children) ?? "").trim().split(" ")
    .filter((child) => /^\d+$/.test(child)).map((child) => `/proc/${child}`);
  const files = await contentsOf(
    ...folders.flatMap((each) => [`${each}/stat`, `${each}/cmdline`]),
  );
  const starts = folders
    .filter((each) => {
      // A worker that has just ended has an empty command line.
      const line = files.get(`${each}/cmdline`) ?? "";
      return line !== "" && !line.includes("is shutting down");
    })
    .flatMap((each) => {
      const stat = files.get(`${each}/stat`) ?? "";
      // The name is in brackets and may contain anything.
      const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
      return fields[START_FIELD] ?? [];
    });
  if (starts.length === 0) return undefined;
  const upMs = parseFloat(first.get("/proc/uptime") as string) * 1_000;
  const startMs = (Math.min(...starts.map(Number)) - PRECISION) * TICK_MS;
  return nowMs - upMs + startMs;
}

/**
 * Reads files in `/proc` through `head`, because Deno's permissions deny them to our executable.
 * Files that do not exist are absent from the result.
 */
async function contentsOf(
  ...paths: readonly string[]
): Promise<ReadonlyMap<string, string>> {
  if (paths.length === 0) return new Map();
  // The exit status does not count, because a worker may end meanwhile.
  const { output } = await askCommand(["head", "-v", "-c", "65536", ...paths]);
  const [, ...parts] = output.split(/^==> (\/proc\/\S+) <==(?:\n|$)/m);
  const contents = new Map<string, string>();
  for (let i = 0; i < parts.length; i += 2) {
    contents.set(parts[i] ?? "", (parts[i + 1] ?? "").trim());
  }
  return contents;
}
