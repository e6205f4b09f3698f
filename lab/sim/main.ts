/**
 * The command `deno task lab sim`, which runs simulated clusters.
 *
 *     deno task lab sim                          20 seeds of small clusters with all classes of faults
 *     deno task lab sim --seeds 2000 --nodes 5-9 more of them
 *     deno task lab sim --seeds 50 --nodes 100   larger ones
 *     deno task lab sim --seed 15 --nodes 6      one seed again, as a failure printed it
 *     deno task lab sim --replay 15 --nodes 6    the same, line by line
 *     deno task lab sim --seed 15 --nodes 6 --without pause,loss
 *     deno task lab sim --nodes 200              a cluster forms, loses nodes, is cut and heals
 *     deno task lab sim --nodes 100 --loss 20 --minutes 10
 *     deno task lab sim --scenario queries          queries without and with relays on a bad network
 *     deno task lab sim --scenario replies          whether a query to many members loses replies
 *     deno task lab sim --scenario day              two days of reaping and reconnecting
 *     deno task lab sim --scenario partition        a two-hour partition heals by itself
 *     deno task lab sim --scenario lifeguard        slow members with and without Lifeguard
 *     deno task lab sim --scenario scale            100 and 1,000 nodes: times and traffic
 *     deno task lab sim --scenario crowd            a fifth of the members joins the others
 *     deno task lab sim --scenario times            how soon all know of events, joins, crashes
 *     deno task lab sim --scenario crashes          the same for crashes of processes and machines
 *     deno task lab sim --scenario silence          how soon silent machines are out of traffic
 *     deno task lab sim --scenario far              far members and spikes of delay
 *     deno task lab sim --scenario extensions        what gets worse without each extension to SWIM
 *     deno task lab sim --scenario storm            the same for 100 events per second
 *     deno task lab sim --scenario why --seeds 200   whether `serf why` names each fault
 *     deno task lab sim --scenario views --seeds 200 --nodes 4-12   what view subscribers see
 *     deno task lab sim --scenario stability --nodes 200   how often lists change while members flap
 *
 * Exits with 1 when a rule was broken.
 */

import { parseArgs } from "node:util";
import {
  ALL_FAULTS,
  FAULT_CLASSES,
  type FaultClass,
  type FaultMask,
} from "../../lib/sim/faults.ts";
import { DAY_NODES, dayScenario } from "./scenarios/day.ts";
import { Journal } from "../../lib/sim/runs/journal.ts";
import type { SwimConfig } from "../../lib/swim/config.ts";
import { partitionScenario } from "./scenarios/partition.ts";
import { queryScenario } from "./scenarios/query.ts";
import {
  faultScenario,
  growthScenario,
  lossScenario,
  MEMBERLIST_TIMING,
  nodesOfSeed,
  type Phase,
  type ScenarioReport,
} from "./scenarios/scenarios.ts";
import { ROWS } from "./scenarios/extensions/table.ts";
import { SweepTotals } from "./scenarios/sweep.ts";
import { runExtensions } from "./extensions.ts";
import { runFar } from "./far.ts";
import { runReplies } from "./replies.ts";
import { runSilence } from "./silence.ts";
import { runStability } from "./stability.ts";
import { runTimes } from "./times.ts";
import {
  runCrashes,
  runCrowd,
  runScale,
  runStorm,
  runViews,
  runWhy,
} from "./measurements.ts";
import { runLifeguard } from "./lifeguard_tables.ts";
import {
  printFaults,
  printPhase,
  printPhaseHead,
  printRun,
  printRunHead,
  printTallies,
  printTotals,
  printViolations,
  ProgressLine,
  seconds,
  sweepText,
} from "./printing.ts";
import { positiveNumber, readArguments, wholeNumber } from "../arguments.ts";

/** Clusters up to this size run with every fault. */
const SMALL_CLUSTER = 128;

const HELP = `Usage: deno task lab sim [options]

  --seeds N         how many seeds of clusters with faults (20) or loss (1) to run
  --seed S          the first seed, or the only one (1)
  --replay S        one seed, line by line
  --nodes N         nodes, or a range such as 5-9 (3-9); with more than ${SMALL_CLUSTER}
                    the cluster forms, loses nodes, is cut and heals
  --minutes M       virtual minutes with faults or loss (2, or 10 with --loss)
  --loss P          percent of packets lost, all the time
  --scenario NAME      another run: queries (1000 nodes, 10 % loss), day (10 nodes),
                    partition (20 nodes), lifeguard (100 nodes), scale (100 and
                    1000 nodes), crowd (1000 nodes), times (5 to 100 nodes),
                    crashes (30 nodes), silence (15 to 500 nodes), storm (15 and
                    100 nodes), why (5 to 12 nodes), views (3 to 9 nodes),
                    stability (1000 nodes), replies (300 to 3000 nodes), far or
                    extensions; some take --seed, --seeds, --nodes and --loss
  --only WORD       in --scenario extensions, only those with this word in their name
  --slow A,B        how many members are slow at once in --scenario lifeguard; only
                    without and with all of its parts
  --memberlist      with the timing of memberlist, to compare: no news ahead of the
                    rounds of gossip, and no evidence of crashes; for clusters with
                    faults or loss, and for --scenario lifeguard; --scenario times
                    then leaves out ours
  --without A,B     fault classes switched off:
                    ${wrapped(FAULT_CLASSES, 58).join("\n                    ")}
  --help            this text`;

/** Words in lines of limited width, with commas. */
function wrapped(words: readonly string[], width: number): string[] {
  const lines = [""];
  for (const [i, word] of words.entries()) {
    const text = i === words.length - 1 ? word : `${word}, `;
    const line = lines.at(-1) as string;
    if (line.length + text.length > width) lines.push(text);
    else lines[lines.length - 1] = line + text;
  }
  return lines.map((line) => line.trimEnd());
}

interface SimArgs {
  readonly seeds: number;
  readonly seed: number;
  readonly nodes: NodeRange | undefined;
  readonly minutes: number | undefined;
  readonly replays: boolean;
  /** Share of packets lost, 0 to 1. */
  readonly loss: number | undefined;
  readonly mask: FaultMask;
  readonly scenario: ScenarioName | undefined;
  readonly only: string | undefined;
  readonly slows: readonly number[] | undefined;
  /** Settings of all engines. */
  readonly swim: Partial<SwimConfig>;
}

interface NodeRange {
  readonly from: number;
  readonly to: number;
}

const SCENARIOS = [
  "queries",
  "replies",
  "day",
  "partition",
  "lifeguard",
  "scale",
  "crowd",
  "times",
  "crashes",
  "silence",
  "far",
  "extensions",
  "storm",
  "views",
  "stability",
  "why",
] as const;
type ScenarioName = typeof SCENARIOS[number];

/** @throws {SyntaxError} when an option makes no sense */
function readArgs(args: string[]): SimArgs {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args,
    options: {
      seeds: text,
      seed: text,
      replay: text,
      nodes: text,
      minutes: text,
      loss: text,
      without: text,
      scenario: text,
      slow: text,
      only: text,
      memberlist: { type: "boolean" },
    },
  });
  if (values.seeds !== undefined) wholeNumber("--seeds", values.seeds);
  if (values.minutes !== undefined) positiveNumber("--minutes", values.minutes);
  if (values.only !== undefined) checkOnly(values.only, values.scenario);
  const loss = readNumber("loss", values.loss);
  const seed = readNumber("seed", values.replay ?? values.seed);
  return {
    seeds: readNumber("seeds", values.seeds) ??
      (seed === undefined && loss === undefined ? 20 : 1),
    seed: seed ?? 1,
    nodes: readRange(values.nodes),
    replays: values.replay !== undefined,
    minutes: readNumber("minutes", values.minutes),
    loss: loss === undefined ? undefined : loss / 100,
    mask: readMask(values.without),
    scenario: readScenario(values.scenario),
    only: values.only,
    slows: values.slow?.split(",").map((number) =>
      readNumber("slow", number) as number
    ),
    swim: values.memberlist === true ? MEMBERLIST_TIMING : {},
  };
}

function readNumber(
  name: string,
  text: string | undefined,
): number | undefined {
  if (text === undefined) return undefined;
  const number = Number(text);
  if (text === "" || !(number >= 0)) {
    throw new SyntaxError(`Cannot read --${name} "${text}" as a number`);
  }
  return number;
}

function readRange(text: string | undefined): NodeRange | undefined {
  if (text === undefined) return undefined;
  const [from, to = from] = text.split("-").map((part) =>
    readNumber("nodes", part)
  );
  if (from === undefined || to === undefined || from < 2 || to < from) {
    throw new SyntaxError(`Cannot read --nodes "${text}" as 2 or more nodes`);
  }
  return { from, to };
}

function checkOnly(word: string, scenario: string | undefined): void {
  if (scenario !== "extensions") {
    throw new SyntaxError("--only needs --scenario extensions");
  }
  if (ROWS.some(({ title }) => title.includes(word))) return;
  throw new SyntaxError(`No addition has "${word}" in its name`);
}

function readMask(without: string | undefined): FaultMask {
  const mask = new Set(ALL_FAULTS);
  for (const name of (without ?? "").split(",").filter((name) => name !== "")) {
    if (!mask.delete(name as FaultClass)) {
      throw new SyntaxError(`Cannot switch off "${name}": no such fault class`);
    }
  }
  return mask;
}

function readScenario(text: string | undefined): ScenarioName | undefined {
  if (text === undefined) return undefined;
  const scenario = SCENARIOS.find((name) => name === text);
  if (scenario === undefined) {
    throw new SyntaxError(
      `No scenario "${text}", only ${SCENARIOS.join(", ")}`,
    );
  }
  return scenario;
}

// --- Scenarios ----------------------------------------------------------------

/** More runs than this are not listed one by one. */
const LISTED_RUNS_MAX = 50;

/** @returns whether no rule was broken */
function runSweep(args: SimArgs): boolean {
  const { minutes = 2, mask, seeds } = args;
  const totals = new SweepTotals();
  const isListed = seeds <= LISTED_RUNS_MAX;
  const startedMs = performance.now();
  const progress = new ProgressLine();
  if (isListed) printRunHead();
  for (let seed = args.seed; seed < args.seed + seeds; seed++) {
    const nodes = nodesFor(args, seed);
    const settings = { swim: args.swim };
    const report = faultScenario({ seed, nodes, minutes, mask, settings });
    totals.add(report, nodes);
    progress.end();
    if (isListed) printRun(report, nodes);
    if (report.violations.length > 0) {
      if (!isListed) printRun(report, nodes);
      printViolations(report.violations);
      console.log(
        `  replay: deno task lab sim --replay ${seed} --nodes ${nodes} --minutes ${minutes}`,
      );
    }
    progress.at(sweepText(totals, seeds), totals.runs / seeds);
  }
  progress.end();
  printTotals(totals, performance.now() - startedMs);
  printFaults(totals.faults);
  return totals.failedSeeds.length === 0;
}

function nodesFor({ nodes }: SimArgs, seed: number): number {
  if (nodes === undefined) return nodesOfSeed(seed);
  return nodes.from + seed % (nodes.to - nodes.from + 1);
}

/** @returns whether no rule was broken */
function runReplay(args: SimArgs): boolean {
  const { minutes = 2, mask, seed } = args;
  const nodes = nodesFor(args, seed);
  const report = faultScenario({
    seed,
    nodes,
    minutes,
    mask,
    settings: { swim: { ...args.swim, logLevel: "INFO" } },
    onCluster: (cluster) => new Journal(cluster, console.log),
  });
  console.log();
  printRunHead();
  printRun(report, nodes);
  printViolations(report.violations);
  printFaults(report.faults);
  return report.violations.length === 0;
}

/** @returns whether no rule was broken */
function runScenario(
  seed: number,
  nodes: number,
  tell: (
    options: {
      seed: number;
      nodes: number;
      onPhase: (chapter: Phase) => void;
    },
  ) => ScenarioReport,
): boolean {
  const startedMs = performance.now();
  let phaseMs = startedMs;
  const onPhase = (chapter: Phase) => {
    printPhase(chapter, performance.now() - phaseMs);
    phaseMs = performance.now();
  };
  printPhaseHead();
  const report = tell({ seed, nodes, onPhase });
  printFaults(report.faults);
  console.log(
    `\nseed ${seed}, ${nodes} nodes, hash ${report.hash}: ` +
      `${seconds(report.virtualMs)} of virtual time, ` +
      `${report.inputs} inputs in ${seconds(performance.now() - startedMs)}`,
  );
  printViolations(report.violations);
  return report.violations.length === 0;
}

/** @returns whether no rule was broken */
function runClusterScenario(args: SimArgs, nodes: number): boolean {
  const { seed: first, seeds, loss, minutes = 10, swim } = args;
  if (loss !== undefined && seeds > 1) return runLosses(args, loss, nodes);
  return runScenario(first, nodes, (options) => {
    const all = { ...options, settings: { swim } };
    return loss === undefined
      ? growthScenario(all)
      : lossScenario({ ...all, loss, minutes });
  });
}

/**
 * Many clusters with lost packets, in one line each.
 *
 * @returns whether no live member was called failed, and no rule was broken
 */
function runLosses(args: SimArgs, loss: number, nodes: number): boolean {
  const { seed: first, seeds, minutes = 10, swim } = args;
  let isGood = true;
  for (let seed = first; seed < first + seeds; seed++) {
    const startedMs = performance.now();
    const settings = { swim };
    const report = lossScenario({ seed, nodes, loss, minutes, settings });
    const deaths = report.chapters.reduce(
      (sum, { falseFailures }) => sum + falseFailures,
      0,
    );
    isGood &&= deaths === 0 && report.violations.length === 0;
    console.log(
      `seed ${seed}: live members called failed ${deaths} times, ` +
        `${report.faults.loss} packets lost, hash ${report.hash}, ` +
        `${seconds(performance.now() - startedMs)}`,
    );
    printViolations(report.violations);
  }
  return isGood;
}

/** @returns whether no rule was broken */
function runNamedScenario(args: SimArgs, scenario: ScenarioName): boolean {
  const { seed } = args;
  switch (scenario) {
    case "queries": {
      const { loss = 0.1 } = args;
      const nodes = args.nodes?.to ?? 1_000;
      return runScenario(seed, nodes, (options) => {
        const relayFactors = [0, 3];
        const report = queryScenario({
          ...options,
          loss,
          relayFactors,
          queries: 4,
        });
        console.log();
        printTallies(report.tallies, loss);
        return report;
      });
    }
    case "replies":
      return runReplies(
        seed,
        args.nodes ? [args.nodes.to] : [300, 1_000, 3_000],
      );
    case "day":
      return runScenario(seed, DAY_NODES, ({ nodes: _, ...options }) => {
        const report = dayScenario(options);
        for (const { subject, made, expected } of report.tries) {
          console.log(
            `${subject}: ${made} tries, expected ${expected.toFixed(0)}`,
          );
        }
        return report;
      });
    case "partition": {
      const nodes = args.nodes?.to ?? 20;
      const sides = [nodes >> 1, Math.max(1, Math.round(nodes * 0.15))];
      return sides.map((minority) => {
        console.log(
          `\n${minority} of ${nodes} nodes are cut off for two hours`,
        );
        return runScenario(
          seed,
          nodes,
          (options) => partitionScenario({ ...options, minority, hours: 2 }),
        );
      }).every((isGood) => isGood);
    }
    case "lifeguard":
      return runLifeguard({
        seed,
        nodes: args.nodes?.to ?? 100,
        slows: args.slows,
        swim: args.swim,
      });
    case "scale":
      return runScale({
        seed,
        sizes: args.nodes === undefined
          ? [100, 1_000]
          : [args.nodes.from, args.nodes.to],
      });
    case "silence":
      return runSilence({
        seed,
        sizes: args.nodes === undefined ? [15, 100, 500] : [args.nodes.to],
        losses: args.loss === undefined ? [0, 0.05, 0.2] : [args.loss],
      });
    case "far":
      return runFar(seed);
    case "extensions":
      return runExtensions(args.only);
    case "crowd":
      return runCrowd({ seed, nodes: args.nodes?.to ?? 1_000 });
    case "crashes": {
      const { loss = 0 } = args;
      return runCrashes({ seed, nodes: args.nodes?.to ?? 30, loss });
    }
    case "times":
      return runTimes({
        seed,
        sizes: args.nodes === undefined ? [5, 30, 100] : [args.nodes.to],
        ...(args.loss !== undefined && { losses: [args.loss] }),
        ...(args.swim === MEMBERLIST_TIMING && { timings: [args.swim] }),
      });
    case "storm":
      return runStorm({
        seed,
        sizes: args.nodes === undefined ? [15, 100] : [args.nodes.to],
      });
    case "why":
      return runWhy(args);
    case "stability": {
      const { minutes = 10 } = args;
      return runStability({ seed, nodes: args.nodes?.to ?? 1_000, minutes });
    }
    case "views":
      return runViews({
        seed,
        seeds: args.seeds,
        nodesOf: (each) => nodesFor(args, each),
      });
  }
}

/** @returns whether no rule was broken */
function run(args: SimArgs): boolean {
  const { loss, scenario, replays } = args;
  if (scenario !== undefined) return runNamedScenario(args, scenario);
  const nodes = args.nodes?.to ?? 0;
  if (loss !== undefined || nodes > SMALL_CLUSTER) {
    return runClusterScenario(args, nodes === 0 ? 100 : nodes);
  }
  return replays ? runReplay(args) : runSweep(args);
}

if (import.meta.main) Deno.exit(run(readArguments(HELP, readArgs)) ? 0 : 1);
