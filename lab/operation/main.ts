/**
 * The command `deno task operation`: runs seeded plans of operator actions and faults on a site of
 * real agents, and checks the guarantees in `guarantees.ts`.
 *
 * Exits with 1 if a guarantee was violated, and with 2 if it could not do its work.
 */

import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { commandIn } from "../../test/tools/serf.ts";
import { timeText } from "./history.ts";
import { KINDS, parsePlan, type Plan, planOf, planText } from "./plan.ts";
import { type Violation, violationsIn, violationText } from "./guarantees.ts";
import { measureInSandbox, playInSandbox, whatIsMissing } from "./job.ts";
import { shrink } from "./shrink.ts";
import { happenedIn, timelineOf } from "./timeline.ts";
import { readArguments, wholeNumber } from "../arguments.ts";

const HELP = `Usage: deno task operation [options]

  --seed N,N,...  the first seed (1), or a list of all seeds to play
  --seeds N       how many seeds to play (1); each takes about two minutes
  --minutes M     instead: begin new seeds for this long
  --parallel N    runs at the same time (1)
  --replays N     most replays to shorten a plan that broke a promise (10)
  --no-shrink     the same as --replays 0
  --replay PLAN   play a printed plan, and tell all that happens
  --plans         only print the plans of the seeds
  --traffic       measure failed requests during each kind of incident
  --older FILE    with --traffic: the executable that the rolling upgrade replaces
  --logs FOLDER   for the timeline of each run and the agents' logs (dist/operation)
  --help          this text

It needs Linux, root, haproxy, ip and nft. It tests dist/serf, which
\`deno task compile\` builds, or the program in SERF_UNDER_TEST.`;

/** In a sweep of this many runs, each kind of step must have happened. */
const RUNS_FOR_ALL_KINDS = 60;
const SERF = commandIn(Deno.env.get("SERF_UNDER_TEST") ?? "dist/serf");

interface Options {
  /** In the order in which they are played; it ends when the time is over. */
  readonly seeds: IteratorObject<number>;
  readonly parallel: number;
  readonly replays: number;
  readonly logs: string;
  readonly replay: Plan | undefined;
  readonly older: readonly string[];
  readonly mode: "plans" | "traffic" | "play";
}

/** @throws {Error} when an option makes no sense */
function readOptions(args: string[]): Options {
  const text = { type: "string" } as const;
  const flag = { type: "boolean" } as const;
  const { values } = parseArgs({
    args,
    options: {
      seed: text,
      seeds: text,
      minutes: text,
      parallel: text,
      replays: text,
      replay: text,
      older: text,
      logs: text,
      "no-shrink": flag,
      plans: flag,
      traffic: flag,
    },
  });
  const listed = (values.seed ?? "1").split(",")
    .map((seed) => wholeNumber("--seed", seed, 0));
  const { minutes, seeds, replay, older } = values;
  if (listed.length > 1 && (seeds ?? minutes) !== undefined) {
    throw new SyntaxError(
      "Cannot use a list of seeds with --seeds or --minutes",
    );
  }
  if (values.plans && minutes !== undefined) {
    throw new SyntaxError("Cannot use --plans with --minutes");
  }
  const endMs = minutes === undefined
    ? Infinity
    : Date.now() + wholeNumber("--minutes", minutes, 1) * 60_000;
  const count = seeds === undefined
    ? (minutes === undefined ? 1 : Infinity)
    : wholeNumber("--seeds", seeds, 1);
  return {
    seeds: listed.length > 1
      ? listed.values()
      : seedsFrom(listed[0] as number, count, endMs),
    parallel: wholeNumber("--parallel", values.parallel ?? "1", 1),
    replays: values["no-shrink"]
      ? 0
      : wholeNumber("--replays", values.replays ?? "10", 0),
    logs: resolve(values.logs ?? "dist/operation"),
    replay: replay === undefined ? undefined : parsePlan(replay),
    older: older === undefined ? SERF : commandIn(older),
    mode: (["plans", "traffic"] as const).find((mode) => values[mode]) ??
      "play",
  };
}

function* seedsFrom(
  first: number,
  count: number,
  endMs: number,
): Generator<number> {
  for (let i = 0; i < count && Date.now() < endMs; i++) yield first + i;
}

/** Makes a directory for the logs of a run. Those of an earlier run there are removed. */
function logFolderOf({ logs }: Options, name: string): string {
  const folder = `${logs}/${name}`;
  Deno.mkdirSync(folder, { recursive: true });
  for (const { name } of Deno.readDirSync(folder)) {
    if (name.endsWith(".log")) Deno.removeSync(`${folder}/${name}`);
  }
  return folder;
}

/** Runs a plan, checks it, and writes its timeline and history next to the logs. */
async function run(plan: Plan, logFolder: string): Promise<{
  readonly violations: readonly Violation[];
  readonly notes: readonly string[];
  readonly timeline: string;
  readonly happened: readonly string[];
}> {
  const { history, failures } = await playInSandbox(plan, {
    serf: SERF,
    logFolder,
  });
  const violations = violationsIn(history);
  const timeline = `${planText(plan)}\n\n${timelineOf(history, violations)}`;
  Deno.writeTextFileSync(`${logFolder}/story.txt`, timeline);
  Deno.writeTextFileSync(`${logFolder}/history.json`, JSON.stringify(history));
  const stalledMs = history.stalls
    .reduce((sum, { fromMs, untilMs }) => sum + untilMs - fromMs, 0);
  const notes = stalledMs === 0 ? failures : [
    ...failures,
    `This machine was overloaded for ${
      timeText(stalledMs)
    }, which made the graces longer`,
  ];
  return { violations, notes, timeline, happened: happenedIn(plan, history) };
}

/** The first violation of each rule, and how many others there are. */
function summaryOf(violations: readonly Violation[]): string[] {
  return [...Map.groupBy(violations, ({ rule }) => rule).values()]
    .map(([first, ...others]) =>
      violationText(first as Violation) +
      (others.length > 0 ? ` (and ${others.length} more)` : "")
    );
}

/** Runs a seed and prints the result. After a violation, it shortens the plan. */
async function playSeed(
  seed: number,
  options: Options,
): Promise<{ readonly isKept: boolean; readonly happened: readonly string[] }> {
  const plan = planOf(seed);
  const folder = logFolderOf(options, `seed-${seed}`);
  const { violations, notes, happened } = await run(plan, folder);
  const [first] = violations;
  const print = (...lines: string[]) => console.log(lines.join("\n  "));
  if (first === undefined) {
    print(`seed ${seed}: all guarantees held`, ...notes);
    return { isKept: true, happened };
  }
  print(
    `seed ${seed}: BROKEN, see ${folder}/story.txt`,
    ...summaryOf(violations),
    ...notes,
    `deno task operation --replay '${planText(plan)}'`,
  );
  if (options.replays > 0) {
    const shorter = await shrink(plan, {
      atMs: first.atMs,
      replays: options.replays,
      breaks: async (part) =>
        (await run(part, logFolderOf(options, `seed-${seed}-shorter`)))
          .violations.some(({ rule }) => rule === first.rule),
    });
    print(
      `seed ${seed}: the shortest plan found for "${first.rule}"`,
      `deno task operation --replay '${planText(shorter)}'`,
    );
  }
  return { isKept: false, happened };
}

/** @returns the exit code */
async function sweep(options: Options): Promise<number> {
  const counts = new Map<string, number>(
    [...KINDS, "undo"].map((kind) => [kind, 0]),
  );
  const broken: number[] = [];
  const unplayed: number[] = [];
  let runs = 0;
  await Promise.all(Array.from({ length: options.parallel }, async () => {
    for (const seed of options.seeds) {
      try {
        const { isKept, happened } = await playSeed(seed, options);
        runs++;
        if (!isKept) broken.push(seed);
        for (const kind of happened) {
          counts.set(kind, (counts.get(kind) ?? 0) + 1);
        }
      } catch (error) {
        console.error(`seed ${seed}: ${(error as Error).message}`);
        unplayed.push(seed);
      }
    }
  }));
  const countsText = [...counts].map(([kind, count]) => `${count} ${kind}`);
  console.log(`\nHappened: ${countsText.join(", ")}`);
  console.log(
    `Runs: ${runs}. Seeds that broke a promise: ${broken.join() || "none"}`,
  );
  if (broken.length > 0) return 1;
  if (unplayed.length > 0) throw new Error(`Cannot play the seeds ${unplayed}`);
  const missing = [...counts.keys()].filter((kind) => counts.get(kind) === 0);
  if (runs >= RUNS_FOR_ALL_KINDS && missing.length > 0) {
    throw new Error(`These steps have never happened: ${missing.join(", ")}`);
  }
  return 0;
}

/** @returns the exit code */
async function main(options: Options): Promise<number> {
  if (options.mode === "plans") {
    for (const seed of options.seeds) {
      console.log(`seed ${seed}: ${planText(planOf(seed))}`);
    }
    return 0;
  }
  const missing = whatIsMissing();
  if (missing !== undefined) throw new Error(`Cannot run here: it ${missing}`);
  for (const [program = "", ...args] of [SERF, options.older]) {
    // Throws if there is no such program.
    new Deno.Command(program, { args: [...args, "version"] }).outputSync();
  }
  if (options.mode === "traffic") {
    const logFolder = logFolderOf(options, "traffic");
    console.log(
      await measureInSandbox(options.older, { serf: SERF, logFolder }),
    );
    return 0;
  }
  if (options.replay === undefined) return await sweep(options);
  const { timeline, notes, violations } = await run(
    options.replay,
    logFolderOf(options, "replay"),
  );
  const verdict = violations.length === 0
    ? ["All guarantees held"]
    : summaryOf(violations);
  console.log([timeline, ...notes, ...verdict].join("\n"));
  return violations.length === 0 ? 0 : 1;
}

if (import.meta.main) {
  try {
    Deno.exit(await main(readArguments(HELP, readOptions)));
  } catch (error) {
    console.error(`error: ${(error as Error).message}`);
    Deno.exit(2);
  }
}
