/** The flags of V8, which are the same for every kind of executable and for every command. */

/**
 * They are chosen for an agent, which uses little memory for long. So V8 collects its garbage
 * early and without helper threads, closes gaps, and keeps no free pages. It moves at most 4 MB
 * at a time: an agent that has met 10,000 members would stand still if it moved all. V8 takes the
 * memory of its compilers from the system and returns it. It compiles only what runs a thousand
 * times, and only the code of very busy agents with the slowest compiler: in a crowd of new agents
 * on one machine, its compilers took a quarter of the processor from agents that had to answer.
 *
 * A simulation, with its large heap, needs more time with them than from source. An executable
 * of `deno compile` cannot choose its flags by the command.
 */
export const ENGINE_FLAGS = `--v8-flags=${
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
    "--no-sparkplug",
    "--invocation-count-for-maglev=1000",
    "--invocation-count-for-turbofan=100000",
  ].join()
}`;

/**
 * What a launcher adds for an agent, because it has a private cache for compiled code. Without
 * a cache, the flag would only cost time.
 *
 * All functions are compiled in advance, and Deno stores the result. Otherwise each start compiles
 * the 800 functions that it calls, and the first join many more: 15 agents that start together
 * take up to a third longer, and their joins up to twice as long. An agent has 2 MB more in
 * memory, most of which all agents share (`run.sh`), and up to 7 MB more among 10,000 members.
 */
export const CACHED_AGENT_FLAG = "--no-lazy";
