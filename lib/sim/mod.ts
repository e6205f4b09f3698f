/**
 * The simulator, for testing programs that embed a node.
 *
 * A `Cluster` runs any number of engines on a network in memory, in virtual
 * time: an hour takes a second, faults happen on command, and a run is a
 * function of its seed. To test a program, write its reaction to events as an
 * object that takes them one by one. In production, `for await (... of
 * node.events())` feeds it; in a simulation, an observer feeds one such object
 * per node.
 *
 * - `Cluster`, with `observers`, is for tests that go step by step.
 * - `simulate` runs a whole plan, checks the rules after every input, and
 *   reports.
 * - `drawFaultPlan` and `drawNoise` draw random plans and networks from a seed.
 *
 * ```ts
 * import { Cluster, startPlan } from "@serf/serf/sim";
 * import assert from "node:assert/strict";
 *
 * const cluster = new Cluster({ seed: 1 });
 * cluster.addNodes(5);
 * const failures: string[] = [];
 * cluster.observers.push({
 *   onEvent(node, event) {
 *     if (event.type !== "member-failed") return;
 *     for (const { name } of event.members) {
 *       failures.push(`${node.name} calls ${name} failed`);
 *     }
 *   },
 * });
 * cluster.schedule(startPlan(5, { overMs: 1_000 }));
 * cluster.runUntil(10_000);
 * cluster.crash(cluster.node(3));
 * assert(cluster.runUntil(60_000, () => failures.length === 4));
 * assert(failures.includes("n0 calls n3 failed"));
 * ```
 *
 * @module
 */

export {
  type Action,
  type Plan,
  type Step,
  type StrangerKind,
} from "./actions.ts";
export { disagreements, wrongLists } from "./check/agreement.ts";
export {
  convergenceMs,
  detectionMs,
  repairMs,
  spreadMs,
  suspicionMaxMs,
} from "./check/bounds.ts";
export { Checkers, type UsedLimits } from "./check/checkers.ts";
export type { Violation } from "./check/violation.ts";
export {
  Cluster,
  type ClusterObserver,
  type ClusterOptions,
  type Lifecycle,
  type SimSettings,
} from "./cluster.ts";
export type { Fingerprint } from "./fingerprint.ts";
export {
  type Curve,
  type CurveOptions,
  type CurveReport,
  measureCurves,
  reachedMs,
  shareAt,
  type TrafficRate,
} from "./runs/curves.ts";
export {
  drawCircumstances,
  drawFaultPlan,
  drawNoise,
  type FaultPlanOptions,
} from "./runs/fault_plan.ts";
export {
  ALL_FAULTS,
  type CutClass,
  FAULT_CLASSES,
  type FaultClass,
  type FaultCounts,
  type FaultMask,
  NO_FAULTS,
} from "./faults.ts";
export {
  type GossipModel,
  modelBytesPerSecond,
  modelMs,
  modelShare,
} from "./runs/gossip_model.ts";
export { Journal } from "./runs/journal.ts";
export {
  type Bridge,
  type Impairment,
  LAN_LINK,
  type LinkProfile,
  type Network,
  type PathMs,
} from "./network.ts";
export { SimNode, type Traffic } from "./node.ts";
export type { EngineFactory, SimEngine } from "./sim_engine.ts";
export {
  simulate,
  type SimulationOptions,
  type SimulationReport,
  startPlan,
} from "./runs/simulate.ts";
export { PROFILES } from "../swim/config.ts";
export { type Belief, type FalseFailure, Views } from "./check/views.ts";

// Types of the engine, as in the entry `@serf/serf/engine`.
export type * from "../serf/mod.ts";
