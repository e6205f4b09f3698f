/** Fills in the scripts that start the bundled program. */

import { denoFlags } from "./permissions.ts";

/**
 * How V8 runs an agent.
 *
 * An agent uses little memory for long, so V8 collects its garbage early and without helper
 * threads, closes gaps, and keeps no free pages. It moves at most 4 MB at a time: an agent
 * that has met 10,000 members would stand still if it moved all. V8 takes the memory of its
 * compilers from the system and returns it. It compiles only what runs a thousand times, and
 * only the code of very busy agents with the slowest compiler: in a crowd of new agents on
 * one machine, its compilers took a quarter of the processor from agents that had to answer.
 * A simulation, with its large heap, would need a third more time.
 *
 * All functions are compiled in advance (`--no-lazy`), and Deno stores the result. Otherwise each
 * start compiles the 800 functions that it calls, and the first join many more: 15 agents that
 * start together take up to a third longer, and their joins up to twice as long. An agent has
 * 2 MB more in memory, most of which all agents share (`run.sh`), and up to 7 MB more among
 * 10,000 members.
 */
export const AGENT_ENGINE = `--v8-flags=${
  [
    "--single-threaded-gc",
    "--max-semi-space-size=1",
    "--gc-memory-reducer-start-delay-ms=2000",
    "--no-memory-pool",
    "--memory-pool-timeout=1",
    "--heap-growing-percent=40",
    "--compaction-max-evacuated-bytes-mb=2",
    "--compaction-max-evacuated-bytes-mb-for-reduce-memory=4",
    "--compaction-target-fragmentation-percent-for-reduce-memory=5",
    "--managed-zone-memory",
    "--no-lazy",
    "--no-sparkplug",
    "--invocation-count-for-maglev=1000",
    "--invocation-count-for-turbofan=100000",
  ].join()
}`;

/** Parts that several scripts have. */
const PARTS = { OWN: "own.sh", RUN: "run.sh" };
/** Everything above the code of such a part. */
const HEAD_OF_PART = /^(#.*\n)+\n*/;

/**
 * @param script such as `head.sh`, with `@OWN@` and `@RUN@` where these parts belong
 * @param values for the other places, by name
 */
export function startScript(
  script: string,
  values: Readonly<Record<string, string>> = {},
): string {
  const flags = denoFlags("$directory")
    .map((flag) => flag.includes("$") ? `"${flag}"` : flag);
  const all: Readonly<Record<string, string>> = {
    ...{ FLAGS: flags.join(" \\\n  "), ENGINE: AGENT_ENGINE },
    ...values,
  };
  return Object.entries(PARTS).reduce((text, [name, file]) => {
    const part = Deno.readTextFileSync(new URL(file, import.meta.url));
    return text.replace(`@${name}@\n`, () => part.replace(HEAD_OF_PART, ""));
  }, script).replaceAll(/@([A-Z]+)@/g, (gap, name) => all[name] ?? gap);
}
