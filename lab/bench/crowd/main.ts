/**
 * Measures one agent's resource usage in a large cluster, and how long it is unresponsive.
 *
 *     deno task lab bench:crowd
 *     deno task lab bench:crowd -members=10000 -rounds=5 -jobs=polls,consul
 *     deno task lab bench:crowd -first=dist/serf -second=/tmp/older/serf,serf
 *     deno task lab bench:crowd -second= -readers -role-size=100 -jobs=tag,failure,outage
 *
 * The other members are faked (`members.ts`). While an agent does a job, another process pings it
 * every 10 ms (`pinger.ts`): the longest silence is what other members see. Agents of both
 * implementations take turns. Needs Linux, root, `ip` and `nft`, for a network namespace.
 *
 * CPU time hardly depends on other work of the machine. Pauses do, unless `-real-time` lets
 * the benchmark preempt that work.
 */

import { taskFlags } from "../../../build/task_flags.ts";
import {
  booleanFlag,
  type FlagValues,
  textFlag,
} from "../../../cmd/cli/flags.ts";
import { pause } from "../../../test/tools/until.ts";
import { OwnNetwork } from "../cluster/network.ts";
import { GOSSIP, hasHttp, MeasuredAgent } from "./agent.ts";
import { Subprocess } from "./subprocess.ts";
import { type Crowd, JOBS } from "./jobs.ts";
import type { Pause } from "./pinger.ts";
import { startConsumers } from "./consumers.ts";
import { renderTable, type Sample } from "./report.ts";
import { wholeNumber } from "../../arguments.ts";

/** Where the invented members listen. */
const PORT = 7_946;
/** A pinger that was late by more reports pauses that did not happen, ms. */
const LATENESS_MAX_MS = 10;

/** How long the load of an idle agent is measured, ms. It covers several polls of the readers. */
const IDLE_SAMPLE_MS = 12_000;

const FLAGS = {
  "first": textFlag("The program to measure.", "dist/serf"),
  "second": textFlag("Those to compare it with; empty for none.", "serf"),
  "members": textFlag("Sizes of the cluster.", "300,3000,10000"),
  "rounds": textFlag("How often each is measured.", "1"),
  "jobs": textFlag("Only these, such as consul,polls."),
  "role-size": textFlag("Members in each role; by default all are in one."),
  "readers": booleanFlag(
    "Adds a dashboard, serf top, DNS lookups, a scrape and a template.",
  ),
  "real-time": booleanFlag("Preempts all other work of the machine."),
};

/** @throws {Error} for a value that makes no sense */
function checkFlags(options: FlagValues<typeof FLAGS>): void {
  const { members, rounds, jobs, readers, "role-size": roleSize } = options;
  if (roleSize !== "") wholeNumber("-role-size", roleSize);
  if (readers && jobsOf(jobs).includes("restart")) {
    throw new Error("-readers needs -jobs without restart");
  }
  for (const size of members.split(",")) wholeNumber("-members", size);
  wholeNumber("-rounds", rounds);
  for (const id of jobs === "" ? [] : jobs.split(",")) {
    if (!Object.hasOwn(JOBS, id)) throw new Error(`There is no job ${id}`);
  }
}

/** The jobs to run for the flag `-jobs`, with the jobs that they depend on. */
function jobsOf(flag: string): string[] {
  if (flag === "") return Object.keys(JOBS);
  // Without the first job, the agent is alone.
  return [...new Set(["exchange", ...flag.split(",")])];
}

/** The part of a core that an agent needs while nothing happens. */
async function loadOf(agent: MeasuredAgent): Promise<number> {
  const cpuBefore = agent.cpuSeconds;
  await pause(IDLE_SAMPLE_MS);
  return 1_000 * (agent.cpuSeconds - cpuBefore) / IDLE_SAMPLE_MS;
}

/** Lets a new agent do the jobs. */
async function measure(
  program: string,
  members: number,
  options: FlagValues<typeof FLAGS>,
  add: (
    job: string,
    costs: Pick<Sample, "pauseMs" | "cpuMs" | "peakMb">,
  ) => void,
): Promise<void> {
  const isRealTime = options["real-time"];
  const isOurs = hasHttp(program);
  await using agent = new MeasuredAgent(program, {
    isRealTime,
    hasTemplate: options.readers,
  });
  await agent.start();
  await using crowd = await Subprocess.start(
    "members",
    isRealTime,
    String(members),
    String(Math.ceil(members / Number(options["role-size"] || members))),
    String(PORT),
    GOSSIP,
  );
  await using pinger = await Subprocess.start("pinger", isRealTime, GOSSIP);
  const order: Crowd["order"] = async (given) =>
    void await crowd.ask(JSON.stringify(given));
  await using _readers = options.readers && isOurs
    ? await startConsumers(agent)
    : undefined;
  // The agent finishes its start first.
  await pause(2_000);
  let idleLoad: number | undefined;
  for (const id of jobsOf(options.jobs)) {
    const job = JOBS[id];
    if (job === undefined) throw new Error(`There is no job ${id}`);
    if (job.isOurs && !isOurs) continue;
    const units = job.units?.(members);
    // A hundred pings a second cost the agent more than a single change.
    await pinger.ask(units === undefined ? "" : "rest");
    if (units !== undefined) idleLoad ??= await loadOf(agent);
    agent.forgetPeak();
    const cpuBefore = agent.cpuSeconds;
    if (job.startTitle !== undefined) {
      await agent.kill();
      await pinger.ask("down");
    }
    const startMs = performance.now();
    await job.run({ agent, members, order });
    await pause(job.settleMs);
    const { longestMs, firstAnswerMs, ownLatenessMs }: Pause = JSON.parse(
      await pinger.ask(""),
    );
    if (units === undefined && ownLatenessMs > LATENESS_MAX_MS) {
      console.error(
        `${job.title}: the machine was busy, for ${ownLatenessMs.toFixed()} ms`,
      );
    }
    const cpuMs = 1_000 * (agent.cpuSeconds - cpuBefore);
    const elapsedMs = performance.now() - startMs;
    if (job.startTitle !== undefined) {
      add(job.startTitle, { pauseMs: firstAnswerMs, cpuMs: NaN, peakMb: NaN });
    }
    add(job.title, {
      pauseMs: units === undefined ? longestMs : NaN,
      cpuMs: units === undefined
        ? cpuMs
        : Math.max(0, cpuMs - (idleLoad ?? 0) * elapsedMs) / units,
      peakMb: agent.peakMb,
    });
  }
}

async function run(options: FlagValues<typeof FLAGS>): Promise<void> {
  const { first, second, rounds } = options;
  const programs = new Map([[first, first]]);
  for (const program of second.split(",").filter(Boolean)) {
    // The same program twice shows how much is noise.
    programs.set(program === first ? `${program} again` : program, program);
  }
  const labels = [...programs.keys()];
  const samples: Sample[] = [];
  for (const members of options.members.split(",").map(Number)) {
    for (let round = 1; round <= Number(rounds); round++) {
      for (const [label, program] of programs) {
        console.error(`${members} members, round ${round}: ${label}`);
        await measure(program, members, options, (job, costs) => {
          samples.push({ members, job, program: label, ...costs });
        });
      }
    }
    console.log(renderTable(samples, members, labels));
  }
}

if (import.meta.main) {
  const values = taskFlags(
    "lab bench:crowd",
    "Measures what a large cluster costs one agent.",
    FLAGS,
    checkFlags,
  );
  if (OwnNetwork.enter(["127.0.0.1"], PORT) === undefined) {
    console.error(
      "This benchmark needs a network of its own: Linux, root, ip and nft.",
    );
    Deno.exit(1);
  }
  await run(values);
  Deno.exit();
}
