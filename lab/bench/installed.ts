/**
 * Does the command cost more when npm has installed it than as one file? Runs in turn.
 *
 *     deno run -A lab/bench/installed.ts dist/serf "$(command -v serf)"
 *
 * Prints the processor time of each command, as the minimum and the median of 15 runs, and
 * what an agent needs that does nothing: processor time over 30 s, and memory. Linux only.
 */

import {
  cpuSecondsOf,
  freePort,
  median,
  memoryOf,
  pause,
  print,
  waitForOutput,
} from "./footprint.ts";

const RUNS = 15;
/** What follows the start of an agent, and the time that counts, ms. */
const SETTLING_MS = 15_000;
const IDLE_MS = 30_000;

/** The shell writes the times of its children in the second line: `0m0.08s 0m0.02s`. */
const TIMED = '"$0" "$@" > /dev/null && times';

/** Processor time of a command until it ends, ms. Other work hardly changes it. */
async function processorMs(
  program: string,
  args: readonly string[],
): Promise<number> {
  const { success, stdout } = await new Deno.Command("sh", {
    args: ["-c", TIMED, program, ...args],
  }).output();
  if (!success) throw new Error(`${program} ${args.join(" ")} failed`);
  const [, children = ""] = new TextDecoder().decode(stdout).split("\n");
  const times = [...children.matchAll(/(\d+)m([\d.]+)s/g)];
  return times.reduce(
    (sum, [, minutes, seconds]) =>
      sum + Number(minutes) * 60_000 + Number(seconds) * 1_000,
    0,
  );
}

const rows = [["", "serf version", "serf members", "idle", "memory"]];
const agents = await Promise.all(Deno.args.map(async (program) => {
  const rpc = `-rpc-addr=127.0.0.1:${freePort()}`;
  const child = new Deno.Command(program, {
    args: ["agent", `-bind=127.0.0.1:${freePort()}`, rpc],
    stdout: "piped",
  }).spawn();
  await waitForOutput(child, "Log data will now stream in");
  return { program, child, rpc };
}));
await pause(SETTLING_MS);
const before = agents.map(({ child }) => cpuSecondsOf(child.pid));
await pause(IDLE_MS);
const idle = agents.map(({ child }, i) =>
  (cpuSecondsOf(child.pid) - (before[i] ?? 0)) * 1_000 / IDLE_MS
);
const memory = agents.map(({ child }) => memoryOf(child.pid));

const times = agents.map(() => ({
  version: [] as number[],
  members: [] as number[],
}));
for (let run = 0; run < RUNS; run++) {
  for (const [i, { program, rpc }] of agents.entries()) {
    times[i]?.version.push(await processorMs(program, ["version"]));
    times[i]?.members.push(await processorMs(program, ["members", rpc]));
  }
}
const shown = (all: readonly number[] = []) =>
  `${Math.min(...all).toFixed(0)}, ${median([...all]).toFixed(0)} ms`;
for (const [i, { program, child }] of agents.entries()) {
  const { residentMb = 0, privateMb = 0 } = memory[i] ?? {};
  rows.push([
    program,
    shown(times[i]?.version),
    shown(times[i]?.members),
    `${(100 * (idle[i] ?? 0)).toFixed(2)} %`,
    `${residentMb.toFixed(1)}, ${privateMb.toFixed(1)} MB`,
  ]);
  child.kill("SIGINT");
  await child.status;
}
print(rows);
