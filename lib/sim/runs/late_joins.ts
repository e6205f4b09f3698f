/**
 * Scenarios in which a node joins at an awkward moment: during a partition, or after a member
 * was alone for long.
 *
 * These scenarios follow the plan of a run, when all nodes agree again. During the plan, faults
 * overlap and an event may rightly be lost, so no rule could demand that it arrives.
 */

import { Random } from "../../kit/random.ts";
import { convergenceMs } from "../check/bounds.ts";
import type { ReportViolation } from "../check/violation.ts";
import type { Cluster } from "../cluster.ts";
import type { FaultMask } from "../faults.ts";
import { deriveSeed } from "../fingerprint.ts";
import type { SimNode } from "../node.ts";

/** Share of the runs that have each scenario. */
const SCENARIO_SHARE = 1 / 3;
/** Time in which a join, a leave or an event has spread, ms. */
const SPREAD_MS = 15_000;
/** How long a member is alone before it sends, and after it, ms. */
const ALONE_MS = 60_000;
const QUERY_TIMEOUT_MS = 1_000;
/** Larger clusters skip the `longAlone` scenario, because all the leaves would take too long. */
const ALONE_NODES_MAX = 32;

/**
 * Runs the scenarios that the seed draws and the mask allows, on a cluster without other
 * faults.
 */
export function runLateJoins(
  cluster: Cluster,
  { seed, mask }: { readonly seed: number; readonly mask: FaultMask },
  report: ReportViolation,
): void {
  const random = new Random(deriveSeed(seed, 0x4c41_54));
  const hasCut = random.chance(SCENARIO_SHARE) && mask.has("joinDuringCut");
  const keepsDisk = random.chance(0.5);
  const isAlone = random.chance(SCENARIO_SHARE) && mask.has("longAlone");
  if (hasCut) joinDuringCut(cluster, keepsDisk, report);
  if (isAlone && cluster.nodes.length <= ALONE_NODES_MAX) {
    comeAfterLongAlone(cluster, report);
  }
}

/**
 * One node is cut off. On the other side, a machine boots twice, and each time sends the same
 * event before its join is done. Later the node that is cut off sends an event, with a Lamport
 * time that the other side has used. After the partition, all must have run these events.
 */
function joinDuringCut(
  cluster: Cluster,
  keepsDisk: boolean,
  report: ReportViolation,
): void {
  const serving = cluster.nodes.filter(({ isServing }) => isServing);
  const [seed, booting, cutOff] = serving;
  if (seed === undefined || booting === undefined || cutOff === undefined) {
    return;
  }
  const runs = countDeliveries(cluster);
  const groups = cluster.nodes.map((node) => Number(node === cutOff));
  cluster.partition(groups, { fault: "joinDuringCut" });
  const boot = (wipes: boolean) => {
    cluster.crash(booting, "joinDuringCut");
    cluster.restart(booting, [seed], { wipes, fault: "joinDuringCut" });
    sendEvent(cluster, booting, "booted");
    wait(cluster, SPREAD_MS);
  };
  boot(true);
  boot(!keepsDisk);
  sendEvent(cluster, cutOff, "from-the-other-side");
  wait(cluster, SPREAD_MS);
  cluster.heal();

  const expected = [["booted", 2], ["from-the-other-side", 1]] as const;
  const problems = () =>
    serving.flatMap((node) =>
      expected.filter(([name, count]) => runs(node, name) !== count).map((
        [name, count],
      ) => `${node.name} ran ${name} ${runs(node, name)} times, not ${count}`)
    );
  const limitMs = cluster.nowMs +
    convergenceMs(cluster.configOf(seed), cluster.nodes.length);
  while (problems().length > 0 && cluster.nowMs < limitMs) {
    wait(cluster, SPREAD_MS);
  }
  for (const problem of problems()) report("events arrive", problem);
}

/**
 * All members but one leave. The last member sends an event and a query. Much later a node with an
 * empty disk joins through its seeds, and must deliver neither. Rule 10 of `checkers.ts` checks
 * the event.
 */
function comeAfterLongAlone(cluster: Cluster, report: ReportViolation): void {
  const [last, ...others] = cluster.nodes.filter(({ isServing }) => isServing);
  const [late] = others;
  if (last === undefined || late === undefined) return;
  for (const node of others) cluster.leave(node, "longAlone");
  wait(cluster, ALONE_MS);
  const runs = countDeliveries(cluster);
  sendEvent(cluster, last, "while-alone");
  const query = { name: "long-over", timeoutMs: QUERY_TIMEOUT_MS };
  cluster.call(last, (engine, nowMs) => engine.query(query, nowMs));
  wait(cluster, ALONE_MS);

  cluster.restart(late, [], { wipes: true, fault: "longAlone" });
  const seeds = [{ address: last.address }];
  const options = { intervalMs: SPREAD_MS, ignoreOld: true };
  cluster.call(late, (engine, nowMs) => {
    if (engine.setSeeds === undefined) engine.join(seeds, options, nowMs);
    else engine.setSeeds(seeds, options, nowMs);
  });
  wait(cluster, SPREAD_MS);
  if (runs(late, query.name) > 0) {
    report("queries end", `${late.name} runs a query that ended a minute ago`);
  }
}

/** Returns how often a node has delivered a user event or query from now on, across restarts. */
function countDeliveries(
  cluster: Cluster,
): (node: SimNode, name: string) => number {
  const counts = new Map<string, number>();
  const countOf = (node: SimNode, name: string) =>
    counts.get(`${node.index} ${name}`) ?? 0;
  cluster.observers.push({
    onEvent(node, event) {
      if (event.type !== "user" && event.type !== "query") return;
      counts.set(`${node.index} ${event.name}`, countOf(node, event.name) + 1);
    },
  });
  return countOf;
}

function sendEvent(cluster: Cluster, { index }: SimNode, name: string): void {
  cluster.perform({ kind: "userEvent", node: index, name });
}

function wait(cluster: Cluster, durationMs: number): void {
  cluster.runUntil(cluster.nowMs + durationMs);
}
