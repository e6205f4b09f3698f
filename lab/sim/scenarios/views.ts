/**
 * Checks what view subscribers see under every fault of the sweep, and under longer partitions and
 * power failures.
 *
 *     0 s        all nodes start
 *     10 min     random faults, as in `faultScenario`
 *     then       a cut that may outlast `viewHoldMs`, with faults on both sides
 *     then       a power failure: most nodes crash together, and come back one by one
 *     at the end all faults end, and every view shows the members as they are
 */

import { type ViewCounts, ViewSubscribers } from "../check/view_subscribers.ts";
import { convergenceMs } from "../../../lib/sim/check/bounds.ts";
import type { Plan } from "../../../lib/sim/actions.ts";
import type { Violation } from "../../../lib/sim/check/violation.ts";
import { deriveSeed } from "../../../lib/sim/fingerprint.ts";
import { ALL_FAULTS } from "../../../lib/sim/faults.ts";
import { Cluster } from "../../../lib/sim/cluster.ts";
import { Random } from "../../../lib/kit/random.ts";
import {
  drawCircumstances,
  drawFaultPlan,
  drawNoise,
} from "../../../lib/sim/runs/fault_plan.ts";
import { startPlan } from "../../../lib/sim/runs/simulate.ts";
import type { ViewSettings } from "../../../lib/views/settings.ts";

/** The defaults of an agent. */
export const VIEW_RULES: Omit<ViewSettings, "expect"> = {
  viewWaitMinMs: 250,
  viewWaitMaxMs: 5_000,
  viewShrinkPercent: 50,
  viewShrinkWindowMs: 30_000,
  viewAlonePercent: 50,
  viewHoldMs: 600_000,
  viewPortProbes: true,
  viewFlapFailures: 3,
  viewFlapWindowMs: 600_000,
  viewFlapWaitMinMs: 60_000,
  viewFlapWaitMaxMs: 600_000,
};

/** Rules that make a view show the members as they are, after a quiet moment. */
export const UNGUARDED: Partial<ViewSettings> = {
  viewFlapFailures: 0,
  viewShrinkPercent: 100,
  viewAlonePercent: 100,
  expect: 1,
};

const MINUTE_MS = 60_000;
const FORMED_MS = 10_000;
const VIOLATIONS_KEPT = 20;

export interface ViewScenarioOptions {
  readonly seed: number;
  readonly nodes: number;
  /** See `ViewSubscribersOptions`. */
  readonly mutation?: Partial<ViewSettings>;
}

export interface ViewReport {
  readonly counts: ViewCounts;
  /** The first ones. */
  readonly violations: readonly Violation[];
  /** How often each rule was broken. */
  readonly broken: ReadonlyMap<string, number>;
  readonly virtualMs: number;
}

export function viewScenario(
  { seed, nodes, mutation = {} }: ViewScenarioOptions,
): ViewReport {
  const random = new Random(deriveSeed(seed, 0x5649_4557));
  const { snapshots, keys, settings } = drawCircumstances(seed);
  const cluster = new Cluster({
    seed,
    link: { ...drawNoise(seed), chunkBytesMax: 400 },
    settings,
    ...(snapshots && { snapshots }),
    ...(keys && { keys }),
  });
  cluster.addNodes(nodes);
  const violations: Violation[] = [];
  const broken = new Map<string, number>();
  const report = (rule: string, text: string) => {
    broken.set(rule, (broken.get(rule) ?? 0) + 1);
    if (violations.length >= VIOLATIONS_KEPT) return;
    violations.push({ atMs: cluster.nowMs, rule, text });
  };
  const readers = new ViewSubscribers(cluster, {
    rules: VIEW_RULES,
    mutation,
    report,
  });
  const faultsToMs = FORMED_MS + 10 * MINUTE_MS;
  const cutToMs = faultsToMs + (1 + random.fraction() * 14) * MINUTE_MS;
  const endMs = cutToMs + 5 * MINUTE_MS;
  cluster.schedule([
    ...startPlan(nodes, { overMs: 2_000 }),
    { atMs: 0, action: { kind: "noise", isOn: false } },
    ...drawFaultPlan({
      seed,
      nodes,
      fromMs: FORMED_MS,
      toMs: faultsToMs,
      mask: ALL_FAULTS,
    }),
    ...cutPlan(nodes, faultsToMs + 1, cutToMs, random),
    ...powerFailure(nodes, cutToMs + MINUTE_MS, random),
  ]);
  cluster.runUntil(endMs);
  // Members that are gone stay on the lists, so each hold may run out.
  const limitMs = cluster.nowMs + VIEW_RULES.viewHoldMs +
    VIEW_RULES.viewWaitMaxMs +
    convergenceMs(cluster.configOf(cluster.node(0)), nodes);
  const heldBy = () =>
    [...readers.published()].filter(([, { held }]) => held !== undefined);
  while (heldBy().length > 0 && cluster.nowMs < limitMs) {
    cluster.runUntil(cluster.nowMs + 1_000);
  }
  for (const [{ name }, { held }] of heldBy()) {
    report("released", `${name} still holds: ${held?.text}`);
  }
  return {
    counts: readers.counts,
    violations,
    broken,
    virtualMs: cluster.nowMs,
  };
}

/** Cuts a random part off. */
function cutPlan(
  nodes: number,
  fromMs: number,
  toMs: number,
  random: Random,
): Plan {
  const share = random.fraction();
  const groups = Array.from(
    { length: nodes },
    () => random.chance(share) ? 1 : 0,
  );
  return [
    { atMs: fromMs, action: { kind: "partition", groups } },
    { atMs: toMs, action: { kind: "heal" } },
  ];
}

/** Most nodes crash within a second, and start again within a minute. */
function powerFailure(nodes: number, atMs: number, random: Random): Plan {
  return Array.from({ length: nodes }, (_, node) => node)
    .filter(() => random.chance(0.8))
    .flatMap((node): Plan => [
      {
        atMs: atMs + random.fraction() * 1_000,
        action: { kind: "crash", node, fault: "machineCrash" },
      },
      {
        atMs: atMs + (5 + random.fraction() * 55) * 1_000,
        action: { kind: "restart", node },
      },
    ]);
}
