/**
 * One simulated run as a pure function: seed and plan in, report out.
 *
 *     start all ... plan with faults ... | no faults: all nodes must agree
 *
 * A run fails if it breaks a rule of `checkers.ts` at any time, or if the nodes
 * do not agree after the plan within the time that the configuration allows.
 */

import type { Plan } from "../actions.ts";
import { disagreements } from "../check/agreement.ts";
import { convergenceMs } from "../check/bounds.ts";
import { Checkers, type UsedLimits } from "../check/checkers.ts";
import { HandlerChecker } from "../check/handler_checker.ts";
import { TrafficChecker } from "../check/traffic_checker.ts";
import type { Violation } from "../check/violation.ts";
import { Cluster, type ClusterOptions } from "../cluster.ts";
import { ALL_FAULTS, type FaultCounts } from "../faults.ts";
import { Views } from "../check/views.ts";
import type { SimNode } from "../node.ts";
import { runBriefOutages } from "./brief_outages.ts";
import { runLateJoins } from "./late_joins.ts";

/** Everything that a run depends on. */
export interface SimulationOptions extends ClusterOptions {
  readonly nodes: number;
  readonly plan: Plan;
  /** The end of the plan, virtual ms. */
  readonly untilMs: number;
  /** Whether all nodes must agree after the plan. */
  readonly demandsAgreement: boolean;
  /**
   * Whether outages of a few seconds follow the agreement, in which no member may fail.
   *
   * @default {false}
   */
  readonly endsWithOutages?: boolean;
  /**
   * Whether nodes then join during a partition, or join a member that was alone for long.
   *
   * @default {false}
   */
  readonly endsWithLateJoins?: boolean;
  /**
   * Whether all nodes mark unreachable members, as agents with views do. Marking a healthy
   * member is a violation.
   *
   * @default {false}
   */
  readonly hasReaders?: boolean;
  /** Nodes that handle user events by the rules of another implementation. */
  readonly isForeign?: (node: SimNode) => boolean;
  /** Called with the cluster before it runs, for observers. */
  readonly onCluster?: (cluster: Cluster) => void;
}

/** The result of a run. */
export interface SimulationReport {
  readonly seed: number;
  /** Two runs with the same hash did the same things. */
  readonly hash: string;
  readonly virtualMs: number;
  /** Packets, stream events and timeouts that the engines handled. */
  readonly inputs: number;
  readonly violations: readonly Violation[];
  /** From the end of the plan to agreement, ms; `undefined` if not demanded or reached. */
  readonly agreedAfterMs: number | undefined;
  /** How close the run came to each guaranteed limit. */
  readonly used: UsedLimits;
  /** How often a live, reachable node was declared failed. */
  readonly falseFailures: number;
  readonly faults: Readonly<FaultCounts>;
  /** Packets sent by all nodes together. */
  readonly packets: number;
  readonly packetBytes: number;
  readonly streamBytes: number;
}

/** Largest cluster that is checked after every input. */
const CHECKED_NODES_MAX = 128;
const AGREEMENT_EVERY_MS = 500;

/**
 * Runs a plan and checks the rules on the way. The same options give the same
 * report, including its hash.
 *
 * ```ts
 * import { simulate, startPlan } from "@serf/serf/sim";
 * import assert from "node:assert/strict";
 *
 * const report = simulate({
 *   seed: 4711,
 *   nodes: 5,
 *   plan: [
 *     ...startPlan(5, { overMs: 1_000 }),
 *     { atMs: 5_000, action: { kind: "crash", node: 2 } },
 *     { atMs: 40_000, action: { kind: "restart", node: 2 } },
 *   ],
 *   untilMs: 60_000,
 *   demandsAgreement: true,
 * });
 * assert.deepEqual(report.violations, []);
 * ```
 */
export function simulate(options: SimulationOptions): SimulationReport {
  const { seed, nodes, plan, untilMs, demandsAgreement } = options;
  const { isForeign, onCluster } = options;
  const cluster = new Cluster(options);
  cluster.addNodes(nodes);
  const views = new Views(cluster);
  const checkers = new Checkers(cluster, CHECKED_NODES_MAX, isForeign);
  const report = checkers.report.bind(checkers);
  const isSmall = nodes <= CHECKED_NODES_MAX;
  if (options.hasReaders && isSmall) new TrafficChecker(cluster, report);
  const handlers = isSmall ? new HandlerChecker(cluster, report) : undefined;
  onCluster?.(cluster);
  cluster.schedule(plan);
  cluster.runUntil(untilMs);
  const agreedAfterMs = demandsAgreement
    ? agree(cluster, views, checkers)
    : undefined;
  if (options.endsWithOutages && agreedAfterMs !== undefined) {
    runBriefOutages(cluster, { seed, report });
  }
  // Nodes of another implementation have their own rules for events.
  if (options.endsWithLateJoins && agreedAfterMs !== undefined && !isForeign) {
    const { mask = ALL_FAULTS } = options;
    runLateJoins(cluster, { seed, mask }, report);
  }
  handlers?.finish();

  return {
    seed,
    hash: cluster.fingerprint.text(),
    virtualMs: cluster.nowMs,
    inputs: cluster.inputs,
    violations: checkers.violations,
    agreedAfterMs,
    used: {
      agreement: demandsAgreement
        ? (agreedAfterMs ?? Infinity) / agreementLimitMs(cluster)
        : 0,
      ...checkers.used,
    },
    falseFailures: views.falseFailureCount,
    faults: { ...cluster.faults },
    ...sentBy(cluster),
  };
}

/** Sums what all nodes have sent so far. */
export function sentBy(
  { nodes }: Cluster,
): Pick<SimulationReport, "packets" | "packetBytes" | "streamBytes"> {
  const sent = { packets: 0, packetBytes: 0, streamBytes: 0 };
  for (const { traffic } of nodes) {
    sent.packets += traffic.packetsOut;
    sent.packetBytes += traffic.bytesOut;
    sent.streamBytes += traffic.streamBytesOut;
  }
  return sent;
}

/** How long agreement may take after the plan, ms. */
function agreementLimitMs(cluster: Cluster): number {
  return convergenceMs(cluster.configOf(cluster.node(0)), cluster.nodes.length);
}

/**
 * Continues without faults until all nodes agree, and returns how long that took, ms. If it
 * takes longer than allowed, reports a violation.
 */
function agree(
  cluster: Cluster,
  views: Views,
  checkers: Checkers,
): number | undefined {
  const startMs = cluster.nowMs;
  const limitMs = startMs + agreementLimitMs(cluster);
  while (cluster.nowMs < limitMs) {
    cluster.runUntil(limitMs, () => views.wrong === 0);
    if (views.wrong === 0 && disagreements(cluster, 1).length === 0) {
      return cluster.nowMs - startMs;
    }
    cluster.runUntil(Math.min(cluster.nowMs + AGREEMENT_EVERY_MS, limitMs));
  }
  const texts = [...views.describeWrong(3), ...disagreements(cluster, 3)];
  checkers.report(
    "agreement",
    `no agreement within ${limitMs - startMs} ms: ${texts.join("; ")}`,
  );
  return undefined;
}

/**
 * A plan that starts nodes, evenly spread over a time. All join through node 0.
 *
 * @param options.first the index of the first of them, 0 by default
 */
export function startPlan(
  nodes: number,
  options: { readonly overMs: number; readonly first?: number },
): Plan {
  const { overMs, first = 0 } = options;
  return Array.from({ length: nodes }, (_, i) => {
    const node = first + i;
    const via = node === 0 ? [] : [0];
    const action = { kind: "start" as const, node, via };
    return { atMs: i * overMs / nodes, action };
  });
}
