/**
 * User events and queries: one by one, and many at a time.
 *
 * They are 200 to 400 ms apart, at random: with a fixed interval, all of them could
 * fall on the same moment of the agents' gossip interval.
 */

import { pause } from "../../../test/tools/until.ts";
import type { Agent } from "./agent.ts";
import {
  type Bench,
  between,
  byLabel,
  pick,
  recordLast,
  waitForAll,
} from "./bench.ts";
import { type Costs, costsOf, minus } from "./costs.ts";
import type { RowId } from "./results.ts";
import { RollCall } from "./roll_call.ts";

/** Longest wait for a user event or the acks of a query, ms. */
const DELIVERY_LIMIT_MS = 10_000;
/** Between two user events or queries, ms. */
const SPACING_MS = [200, 400] as const;
const STORM_EVENTS_PER_SECOND = 100;
/** After the last event of a series, until its costs are read, ms. */
const COSTS_AFTER_MS = 1_000;

/** A user event that is under way. */
interface Sent {
  readonly receivers: RollCall<Agent>;
  readonly startMs: number;
}

export async function sendEvents(bench: Bench, count: number): Promise<void> {
  const { cluster, onProgress } = bench;
  onProgress(`user events: ${count}`);
  const before = costsOf(bench);
  const sent: Sent[] = [];
  for (let i = 1; i <= count; i++) {
    await pause(between(SPACING_MS));
    const sender = pick(cluster.present);
    const receivers = cluster.expectEvent(`e${i}`, cluster.othersThan(sender));
    sent.push({ receivers, startMs: performance.now() });
    await sender.client.userEvent(`e${i}`);
  }
  await finishEvents(bench, sent, before, EVENT_ROWS);
  for (const { receivers, startMs } of sent) {
    recordLast(bench, "eventLast", [receivers], startMs);
  }
}

export async function storm(bench: Bench, seconds: number): Promise<void> {
  const { cluster, results, round, onProgress } = bench;
  onProgress(`storm: ${seconds} s`);
  const before = costsOf(bench);
  const sent: Sent[] = [];
  const requests: Promise<void>[] = [];
  const stormStartMs = performance.now();
  for (let i = 0; i < seconds * STORM_EVENTS_PER_SECOND; i++) {
    const dueMs = stormStartMs + 1_000 * i / STORM_EVENTS_PER_SECOND;
    await pause(Math.max(0, dueMs - performance.now()));
    const receivers = cluster.expectEvent(`s${i}`, cluster.present);
    sent.push({ receivers, startMs: performance.now() });
    requests.push(pick(cluster.present).client.userEvent(`s${i}`));
  }
  await Promise.all(requests);
  await finishEvents(bench, sent, before, STORM_ROWS);
  for (const [label, agents] of byLabel(cluster.present)) {
    const complete = agents.filter((agent) =>
      sent.every(({ receivers }) => !receivers.missing.has(agent))
    );
    const share = 100 * complete.length / agents.length;
    results.add("stormNodes", label, round, share);
  }
}

interface EventRows {
  readonly each: RowId;
  readonly cpu: RowId;
  readonly packets: RowId;
  readonly bytes: RowId;
}

const EVENT_ROWS: EventRows = {
  each: "eventEach",
  cpu: "eventCpu",
  packets: "eventPackets",
  bytes: "eventBytes",
};
const STORM_ROWS: EventRows = {
  each: "stormEach",
  cpu: "stormCpu",
  packets: "stormPackets",
  bytes: "stormBytes",
};

/** Waits for the last deliveries; records their times and what they have cost. */
async function finishEvents(
  bench: Bench,
  sent: readonly Sent[],
  before: ReadonlyMap<Agent, Costs>,
  rows: EventRows,
): Promise<void> {
  const { cluster, network, results, round } = bench;
  await pause(COSTS_AFTER_MS);
  const after = costsOf(bench);
  await waitForAll(sent.map(({ receivers }) => receivers), DELIVERY_LIMIT_MS);
  for (const { receivers, startMs } of sent) {
    for (const [{ label }, timeMs] of receivers.timesMs) {
      results.add(rows.each, label, round, timeMs - startMs);
    }
    for (const { label } of receivers.missing) {
      results.addMissing(rows.each, label, 1);
    }
  }
  for (const [label, agents] of byLabel(cluster.present)) {
    const deliveries = sum(
      sent.flatMap(({ receivers }) =>
        agents.map((agent) => receivers.timesMs.has(agent) ? 1 : 0)
      ),
    );
    const costs = agents.map((agent) =>
      minus(after.get(agent) as Costs, before.get(agent))
    );
    const add = (row: RowId, total: readonly number[]) =>
      results.add(row, label, round, sum(total) / deliveries);
    add(rows.cpu, costs.map(({ cpuSeconds }) => 1e6 * cpuSeconds));
    if (network === undefined) continue;
    add(rows.packets, costs.map(({ packets }) => packets));
    add(rows.bytes, costs.map(({ bytes }) => bytes));
  }
}

export async function askQueries(bench: Bench, count: number): Promise<void> {
  const { cluster, results, round, onProgress } = bench;
  onProgress(`queries: ${count}`);
  for (let i = 1; i <= count; i++) {
    await pause(between(SPACING_MS));
    const originator = pick(cluster.present);
    const acks = new RollCall(cluster.present.map(({ name }) => name));
    const startMs = performance.now();
    const noteAcks = async () => {
      const options = { acks: true, timeoutMs: DELIVERY_LIMIT_MS };
      for await (
        const reply of await originator.client.query("bench", options)
      ) {
        if (reply.kind === "ack") acks.answer(reply.from, performance.now());
      }
    };
    // The stream ends at the query's timeout, long after the last ack, so it is not awaited.
    noteAcks().catch(() => {});
    await acks.wait(DELIVERY_LIMIT_MS);
    const lastMs = Math.max(...acks.timesMs.values());
    if (acks.missing.size === 0) {
      results.add("queryAcks", originator.label, round, lastMs - startMs);
    } else results.addMissing("queryAcks", originator.label, acks.missing.size);
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
