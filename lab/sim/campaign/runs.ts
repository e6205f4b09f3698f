/**
 * The runs of a campaign: each number stands for one cluster with its circumstances.
 *
 * | Circumstance      | How often                                                      |
 * | ----------------- | -------------------------------------------------------------- |
 * | size              | 5 to 32 nodes, in one run of 16 up to 128, of 4096 up to 1,000 |
 * | upstream          | a quarter: every second node follows HashiCorp's rules         |
 * | encryption        | a fifth, never with upstream; it doubles the time of a run     |
 * | label             | a quarter, never with upstream                                 |
 * | snapshots         | three quarters; otherwise each restart has an empty disk       |
 * | wide-area network | a quarter: three places, the WAN profile                       |
 * | view subscribers  | a sixth of the runs with up to 32 nodes                        |
 * | long life         | an eighth of them: hours on a good network, with rare faults   |
 *
 * The others have two minutes on a bad network, with a fault every eight seconds. The faults
 * are those of `faultScenario`. A number always means the same run, so the plan of faults is
 * nowhere stored.
 */

import { Random } from "../../../lib/kit/random.ts";
import { ViewSubscribers } from "../check/view_subscribers.ts";
import type { Violation } from "../../../lib/sim/check/violation.ts";
import type { Cluster } from "../../../lib/sim/cluster.ts";
import { deriveSeed } from "../../../lib/sim/fingerprint.ts";
import {
  simulate,
  type SimulationOptions,
  type SimulationReport,
} from "../../../lib/sim/runs/simulate.ts";
import { PROFILES } from "../../../lib/swim/config.ts";
import { isUpstream, mixedEngines } from "../upstream_engine.ts";
import { faultRun } from "../scenarios/scenarios.ts";
import { VIEW_RULES } from "../scenarios/views.ts";

/** What differs between runs, beside the faults. */
export interface Circumstances {
  readonly nodes: number;
  readonly isEncrypted: boolean;
  readonly hasSnapshots: boolean;
  readonly hasLabel: boolean;
  readonly isWide: boolean;
  readonly hasReaders: boolean;
  readonly isLong: boolean;
  /** Every second node follows upstream's rules. */
  readonly isMixed: boolean;
}

/** Time with faults, and between two of them. */
const SHORT = { minutes: 2, everyMs: 8_000 };
const LONG = { minutes: 4 * 60, everyMs: 16 * 60_000 };
/** Largest cluster of an ordinary run, and of one in so many. */
const SIZES = [
  { every: 4_096, from: 129, to: 1_000 },
  { every: 16, from: 33, to: 128 },
  { every: 1, from: 5, to: 32 },
] as const;
/** Largest cluster that has subscribers, or lives for hours. */
const SMALL_NODES_MAX = 32;
const KEY = new Uint8Array(16).fill(1);
/** Latency within a place, and between two of three places, ms. */
const NEAR_MS = 0.25;
const FAR_MS = [40, 75, 110] as const;
/** Violations kept of each rule that subscribers watch. */
const VIOLATIONS_KEPT = 3;

/** The circumstances of a run. */
export function circumstancesOf(run: number): Circumstances {
  const random = new Random(deriveSeed(run, 0x4341_4d50));
  const { from, to } = SIZES.find(({ every }) => run % every === 0) ?? SIZES[2];
  const nodes = from + random.below(to - from + 1);
  const isMixed = random.chance(0.25);
  return {
    nodes,
    isMixed,
    isEncrypted: !isMixed && random.chance(1 / 4),
    hasSnapshots: random.chance(0.75),
    hasLabel: !isMixed && random.chance(1 / 3),
    isWide: random.chance(0.25),
    hasReaders: random.chance(1 / 6) && nodes <= SMALL_NODES_MAX,
    isLong: random.chance(1 / 8) && nodes <= SMALL_NODES_MAX,
  };
}

/** Says what is special about a run. */
export function describe(circumstances: Circumstances): string {
  const { nodes, isMixed, isEncrypted, hasSnapshots, hasLabel } = circumstances;
  const { isWide, hasReaders, isLong } = circumstances;
  return [
    `${nodes} nodes`,
    ...isMixed ? ["half of them follow the upstream rules"] : [],
    ...isEncrypted ? ["encrypted"] : [],
    ...hasSnapshots ? [] : ["without snapshots"],
    ...hasLabel ? ["labelled"] : [],
    ...isWide ? ["wide-area"] : [],
    ...hasReaders ? ["with view subscribers"] : [],
    ...isLong ? ["for hours"] : [],
  ].join(", ");
}

/** Everything that a run depends on. */
export function optionsOf(run: number): SimulationOptions {
  const circumstances = circumstancesOf(run);
  const { nodes, isMixed, isEncrypted, hasSnapshots } = circumstances;
  const { hasLabel, isWide, isLong } = circumstances;
  const { keys: _, snapshots, ...options } = faultRun({
    seed: run,
    nodes,
    ...isLong ? LONG : SHORT,
    settings: {
      swim: {
        ...(hasLabel && { label: "campaign" }),
        ...(isWide && { profile: PROFILES.wan }),
      },
    },
  });
  return {
    ...options,
    ...(isLong && { link: {} }),
    ...(isEncrypted && { keys: [KEY] }),
    ...(hasSnapshots && snapshots && { snapshots }),
    ...(isWide && { pathMs: widePathMs }),
    ...(isMixed && { makeEngine: mixedEngines(), isForeign: isUpstream }),
  };
}

/** Every third node is in the same place. */
function widePathMs(from: number, to: number): number {
  const [a, b] = [from % 3, to % 3];
  return a === b ? NEAR_MS : FAR_MS[a + b - 1] as number;
}

/**
 * Simulates a run.
 *
 * @param options those of `optionsOf`, or a smaller plan of the same run
 */
export function play(
  run: number,
  options: SimulationOptions = optionsOf(run),
): SimulationReport {
  const seen: Violation[] = [];
  const read = (cluster: Cluster) => {
    const report = (rule: string, text: string) => {
      const same = seen.filter((violation) => violation.rule === rule);
      if (same.length >= VIOLATIONS_KEPT) return;
      seen.push({ atMs: cluster.nowMs, rule, text });
    };
    new ViewSubscribers(cluster, { rules: VIEW_RULES, report });
  };
  const { hasReaders } = circumstancesOf(run);
  const report = simulate({
    ...options,
    onCluster(cluster) {
      if (hasReaders) read(cluster);
      options.onCluster?.(cluster);
    },
  });
  return { ...report, violations: [...report.violations, ...seen] };
}
