/**
 * What does a large cluster cost one agent, and how long does it keep it from answering?
 *
 *     deno task bench:crowd
 *     deno task bench:crowd -members=10000 -rounds=5 -jobs=polls,consul
 *     deno task bench:crowd -first=dist/serf -second=/tmp/older/serf
 *
 * The other members are invented (`members.ts`). While an agent does a job, another process
 * pings it each 10 ms (`pinger.ts`): the longest silence is what other members see. Agents of
 * both implementations take turns. Needs Linux, root, `ip` and `nft`, for a network of its own.
 */

import { taskFlags } from "../../../build/task_flags.ts";
import { type FlagValues, textFlag } from "../../../cmd/flags.ts";
import { pause } from "../../../test/tools/until.ts";
import { OwnNetwork } from "../cluster/network.ts";
import { GOSSIP, hasHttp, MeasuredAgent } from "./agent.ts";
import { Helper } from "./helper.ts";
import { type Crowd, JOBS } from "./jobs.ts";
import type { Pause } from "./pinger.ts";
import { renderPlot } from "./plot.ts";
import { renderTable, type Sample } from "./report.ts";
import { wholeNumber } from "../../arguments.ts";

/** Where the invented members listen. */
const PORT = 7_946;
/** A pinger that was late by more reports pauses that did not happen, ms. */
const LATENESS_MAX_MS = 10;

const FLAGS = {
  "first": textFlag("The program to measure.", "dist/serf"),
  "second": textFlag("The one to compare it with; empty for none.", "serf"),
  "members": textFlag("Sizes of the cluster.", "300,3000,10000"),
  "rounds": textFlag("How often each is measured.", "1"),
  "jobs": textFlag("Only these, such as consul,polls."),
  "plot": textFlag("File for a picture, in SVG."),
};

/** @throws {Error} for a value that makes no sense */
function checkFlags({ members, rounds, jobs }: FlagValues<typeof FLAGS>): void {
  for (const size of members.split(",")) wholeNumber("-members", size);
  wholeNumber("-rounds", rounds);
  for (const id of jobs === "" ? [] : jobs.split(",")) {
    if (!Object.hasOwn(JOBS, id)) throw new Error(`There is no job ${id}`);
  }
}

/** Lets a new agent do the jobs. */
async function measure(
  program: string,
  members: number,
  jobs: readonly string[],
  add: (
    job: string,
    costs: Pick<Sample, "pauseMs" | "cpuMs" | "peakMb">,
  ) => void,
): Promise<void> {
  await using agent = new MeasuredAgent(program);
  await agent.start();
  await using crowd = await Helper.start(
    "members",
    String(members),
    String(PORT),
    GOSSIP,
  );
  await using pinger = await Helper.start("pinger", GOSSIP);
  const order: Crowd["order"] = async (given) =>
    void await crowd.ask(JSON.stringify(given));
  const isOurs = hasHttp(program);
  // The agent finishes its start first.
  await pause(2_000);
  for (const id of jobs) {
    const job = JOBS[id];
    if (job === undefined) throw new Error(`There is no job ${id}`);
    if (job.isOurs && !isOurs) continue;
    agent.forgetPeak();
    const cpuBefore = agent.cpuSeconds;
    await pinger.ask("");
    await job.run({ agent, order });
    await pause(job.settleMs);
    const { longestMs, ownLatenessMs }: Pause = JSON.parse(
      await pinger.ask(""),
    );
    if (ownLatenessMs > LATENESS_MAX_MS) {
      console.error(
        `${job.title}: the machine was busy, for ${ownLatenessMs.toFixed()} ms`,
      );
    }
    add(job.title, {
      pauseMs: longestMs,
      cpuMs: 1_000 * (agent.cpuSeconds - cpuBefore),
      peakMb: agent.peakMb,
    });
  }
}

async function run(options: FlagValues<typeof FLAGS>): Promise<void> {
  const { first, second, rounds, plot } = options;
  // Without the first job, the agent is alone.
  const jobs = options.jobs === ""
    ? Object.keys(JOBS)
    : [...new Set(["exchange", ...options.jobs.split(",")])];
  const programs = new Map([
    [first, first],
    // The same program twice shows how much is noise.
    [first === second ? `${second} again` : second, second],
  ]);
  if (second === "") programs.delete(second);
  const labels = [...programs.keys()];
  const samples: Sample[] = [];
  for (const members of options.members.split(",").map(Number)) {
    for (let round = 1; round <= Number(rounds); round++) {
      for (const [label, program] of programs) {
        console.error(`${members} members, round ${round}: ${label}`);
        await measure(program, members, jobs, (job, costs) => {
          samples.push({ members, job, program: label, ...costs });
        });
      }
    }
    console.log(renderTable(samples, members, labels));
  }
  if (plot !== "") Deno.writeTextFileSync(plot, renderPlot(samples, labels));
}

if (import.meta.main) {
  const values = taskFlags(
    "bench:crowd",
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
