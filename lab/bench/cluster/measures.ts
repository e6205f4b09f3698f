/**
 * Runs the measurements on one cluster: it forms, is idle, carries events and queries, and then
 * loses members and gets them back.
 */

import { pause } from "../../../test/tools/until.ts";
import { memoryOf } from "../footprint.ts";
import type { Agent } from "./agent.ts";
import { type Bench, byLabel } from "./bench.ts";
import { costsOf, minus } from "./costs.ts";
import { askQueries, sendEvents, storm } from "./events.ts";
import { askNewAgents } from "./first_query.ts";
import { massStart } from "./mass_start.ts";
import { form, loseMember, LOSSES } from "./membership.ts";
import type { RowId } from "./results.ts";
import type { Counts } from "./schedule.ts";

/**
 * The least age of a cluster before its storm, ms. Our agents have collected their garbage by then,
 * which can discard optimized code. A younger cluster would look faster than a real one.
 */
const STORM_AGE_MS = 20_000;

/** Runs all measures that have a count. */
export async function measureCluster(
  bench: Bench,
  counts: Counts,
): Promise<void> {
  if (counts.start > 0) await startAlone(bench, counts.start);
  if (counts.first > 0) await askNewAgents(bench, counts.first);
  if (counts.mass > 0) await massStart(bench, counts.mass);
  // The cluster of a mass start serves the other measures, unless joins are measured, too.
  if (counts.mass === 0 || counts.join > 0) {
    await bench.cluster.killAll();
    await form(bench, counts.join, counts.rest);
  }
  const formedMs = performance.now();
  if (counts.idle > 0) await idle(bench, counts.idle);
  if (counts.events > 0) await sendEvents(bench, counts.events);
  if (counts.queries > 0) await askQueries(bench, counts.queries);
  if (counts.storm > 0) {
    await pause(formedMs + STORM_AGE_MS - performance.now());
    await storm(bench, counts.storm);
  }
  for (const [name, loss] of Object.entries(LOSSES)) {
    const count = counts[name as keyof typeof LOSSES];
    for (let i = 1; i <= count; i++) {
      bench.onProgress(`${name} ${i} of ${count}`);
      await loseMember(bench, loss);
    }
  }
}

async function startAlone(bench: Bench, count: number): Promise<void> {
  const { cluster, results, round, onProgress } = bench;
  // A mixed cluster is skipped, because the other two clusters already measure both programs.
  if (byLabel(cluster.agents).size > 1) return;
  onProgress(`starts: ${count}`);
  const agent = cluster.agents[0] as Agent;
  for (let i = 1; i <= count; i++) {
    results.add("startAlone", agent.label, round, await agent.start());
    await agent.kill();
  }
}

async function idle(bench: Bench, seconds: number): Promise<void> {
  const { cluster, results, round, onProgress } = bench;
  onProgress(`idle: ${seconds} s`);
  const before = costsOf(bench);
  await pause(1_000 * seconds);
  for (const [agent, costs] of costsOf(bench)) {
    const add = (row: RowId, value: number) =>
      results.add(row, agent.label, round, value);
    const { cpuSeconds, packets, bytes } = minus(costs, before.get(agent));
    add("idleCpu", 100 * cpuSeconds / seconds);
    if (bench.network !== undefined) {
      add("idlePackets", packets / seconds);
      add("idleBytes", bytes / seconds);
    }
  }
  for (const { pid, label } of cluster.present) {
    const { residentMb, privateMb } = memoryOf(pid);
    results.add("resident", label, round, residentMb);
    results.add("private", label, round, privateMb);
  }
}
