/**
 * Measurements of `deno task lab sim`, printed as Markdown tables: `--scenario scale`,
 * `--scenario crowd`, `--scenario crashes`, `--scenario storm` and `--scenario views`.
 * `times.ts` has those of `--scenario times`, and `lifeguard_tables.ts` those of Lifeguard.
 */

import process from "node:process";
import { defined } from "../../lib/kit/assert.ts";
import type { SerfEvent } from "../../lib/serf/event.ts";
import type { Cluster, ClusterObserver } from "../../lib/sim/cluster.ts";
import type { SimNode } from "../../lib/sim/node.ts";
import { sentBy } from "../../lib/sim/runs/simulate.ts";
import { INCIDENT_NAMES, INCIDENTS } from "../../test/tools/sim/incidents.ts";
import { investigate } from "../../test/tools/sim/investigation.ts";
import {
  type Curve,
  type CurveReport,
  measureCurves,
  reachedMs,
} from "../../lib/sim/runs/curves.ts";
import { type GossipModel, modelMs } from "../../lib/sim/runs/gossip_model.ts";
import { percentile } from "./scenarios/lifeguard.ts";
import { timeCrashes } from "./scenarios/crash.ts";
import { Crowd, measureCrowd } from "./scenarios/crowd.ts";
import { measureEventLatency } from "./scenarios/event_latency.ts";
import { UNGUARDED, viewScenario } from "./scenarios/views.ts";
import { PROFILES } from "../../lib/swim/config.ts";
import { milliseconds, printTable, ProgressLine, seconds } from "./printing.ts";

// --- Scale --------------------------------------------------------------------

/** @returns whether everything was reached */
export function runScale(
  options: { readonly seed: number; readonly sizes: readonly number[] },
): boolean {
  const { seed, sizes } = options;
  let isGood = true;
  const rows = [...new Set(sizes)].map((nodes) => {
    const startedMs = performance.now();
    const progress = new ProgressLine();
    let crowd: Crowd | undefined;
    let sent: SentBytes | undefined;
    const report = measureCurves({
      seed,
      nodes,
      profile: "lan",
      failed: 0,
      onPart: (name, share) => {
        progress.at(`${nodes} nodes: ${name}`, share);
        sent?.atPart(name);
      },
      onCluster: (cluster, untilMs) => {
        sent = new SentBytes(cluster);
        const settled = cluster.nodes.slice(0, nodes >> 1);
        const fromMs = untilMs / 2;
        crowd = new Crowd(cluster, { seed, settled, fromMs, untilMs });
      },
    });
    progress.end();
    const { formedMs, join, event, busyEvent, failure } = report;
    const curves = [join, event, busyEvent, failure];
    const { eventMs, busiest, missed } = defined(crowd, "crowd");
    isGood &&= formedMs !== undefined && missed === 0 &&
      curves.every(({ timesMs, of }) => timesMs.length >= of);
    return [
      ...scaleRow(report, nodes),
      [0.5, 1].map((share) => seconds(percentile(eventMs, share), 3))
        .join(" / "),
      `${busiest.packets} / ${busiest.bytes}`,
      sent?.quietPacketBytes?.toFixed(0) ?? "-",
      sent?.stateBytes ?? "-",
      `${seconds(performance.now() - startedMs, 0)} / ${gigabytes()} GB`,
    ];
  });
  printTable([
    "nodes",
    "formed after the last start",
    "join 50 / 99 / 100 %",
    "event 50 / 99 / 100 %",
    "event in a busy cluster",
    "formula 50 / 99 / 99.99 %",
    "failure first / 50 / 99 / 100 %",
    "quiet, packets /node/s",
    "quiet, bytes /node/s",
    "forming, packets /node/s",
    "forming, bytes /node/s",
    "false failures",
    "event while nodes join, median / worst",
    "busiest node, packets / bytes in a second",
    "quiet, bytes in packets /node/s",
    "copy of the state, bytes",
    "real time / most memory so far",
  ], rows);
  return isGood;
}

/** Most memory that this process has used. */
function gigabytes(): string {
  return (process.resourceUsage().maxRSS / 1e6).toFixed(1);
}

/**
 * Bytes that a cluster of this size needs: in the packets of quiet nodes, and in a copy of the
 * state, of which a newcomer gets one. Quiet nodes exchange such copies too, but large clusters
 * do that so rarely that the quiet time may have none.
 */
class SentBytes implements ClusterObserver {
  quietPacketBytes: number | undefined;
  stateBytes: number | undefined;
  readonly #cluster: Cluster;
  /** Members of which the newcomer has heard. */
  #joins = 0;
  #before = { atMs: 0, packetBytes: 0, stateBytes: 0 };

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.observers.push(this);
  }

  /** @param name of a part of `measureCurves` that begins */
  atPart(name: string): void {
    const { nowMs: atMs, nodes } = this.#cluster;
    const { packetBytes } = sentBy(this.#cluster);
    if (name === "a node joins") {
      const seconds = (atMs - this.#before.atMs) / 1_000;
      this.quietPacketBytes = (packetBytes - this.#before.packetBytes) /
        seconds / (nodes.length - 1);
    }
    const { streamBytesOut: stateBytes } = this.#cluster.node(0).traffic;
    this.#before = { atMs, packetBytes, stateBytes };
  }

  /** The newcomer is the last node, and gets its copy from the first. */
  onEvent(node: SimNode, event: SerfEvent): void {
    const { nodes } = this.#cluster;
    if (event.type !== "member-join" || node !== nodes.at(-1)) return;
    this.#joins += event.members.length;
    if (this.#joins !== nodes.length) return;
    const { streamBytesOut } = this.#cluster.node(0).traffic;
    this.stateBytes = streamBytesOut - this.#before.stateBytes;
  }
}

function scaleRow(report: CurveReport, nodes: number): (string | number)[] {
  const { formedMs, join, event, busyEvent, failure, quiet, forming } = report;
  const { gossipNodes: fanout, gossipIntervalMs: intervalMs } = PROFILES.lan;
  const model: GossipModel = { nodes, fanout, intervalMs, loss: 0, failed: 0 };
  const shares = [0.5, 0.99, 1];
  const spread = (curve: Curve) =>
    shares.map((share) => milliseconds(reachedMs(curve, share))).join(" / ");
  return [
    nodes,
    seconds(formedMs),
    spread(join),
    spread(event),
    spread(busyEvent),
    [0.5, 0.99, 0.9999].map((share) => seconds(modelMs(model, share), 2))
      .join(" / "),
    [
      report.firstDetectionsMs[0],
      ...shares.map((share) => reachedMs(failure, share)),
    ].map((ms) => seconds(ms, 2)).join(" / "),
    quiet.packetsPerNode.toFixed(2),
    quiet.bytesPerNode.toFixed(0),
    forming.packetsPerNode.toFixed(2),
    forming.bytesPerNode.toFixed(0),
    report.falseFailures,
  ];
}

// --- Crowds -------------------------------------------------------------------

/** @returns whether all updates arrived, and no live member was called failed */
export function runCrowd(
  options: { readonly seed: number; readonly nodes: number },
): boolean {
  const startedMs = performance.now();
  const report = measureCrowd(options);
  const { settled, newcomers, crowd, completeMs, falseFailures } = report;
  const { eventMs, joinMs, busiest, missed } = crowd;
  const times = (list: readonly number[]) =>
    [0.5, 0.99, 1].map((share) => seconds(percentile(list, share), 3))
      .join(" / ");
  printTable(
    [
      "members",
      "join them, 20 a second",
      "join known to all, median / 99 % / worst",
      "event, last member",
      "events",
      "complete after the last start",
      "busiest node, packets / bytes in a second",
      "missed",
      "false failures",
      "hash",
      "real time",
    ],
    [[
      settled,
      newcomers,
      times(joinMs),
      times(eventMs),
      eventMs.length,
      seconds(completeMs, 3),
      `${busiest.packets} / ${busiest.bytes}`,
      missed,
      falseFailures,
      report.hash,
      seconds(performance.now() - startedMs),
    ]],
  );
  return missed === 0 && falseFailures === 0 && completeMs !== undefined;
}

// --- Crashes ------------------------------------------------------------------

/** Crashes of each row, one in this time, ms. */
const CRASHES = 60;
const CRASH_EVERY_MS = 400;
/** Survivors for each member that crashes; small clusters need several runs. */
const SURVIVORS_PER_CRASH = 4;

/** @returns whether every survivor heard of every crash, and of no other */
export function runCrashes(
  options: {
    readonly seed: number;
    readonly nodes: number;
    readonly loss: number;
  },
): boolean {
  const { seed, nodes, loss } = options;
  const perRun = Math.min(
    CRASHES,
    Math.max(1, Math.floor(nodes / (SURVIVORS_PER_CRASH + 1))),
  );
  let isGood = true;
  const progress = new ProgressLine();
  const runs = 4 * Math.ceil(CRASHES / perRun);
  let done = 0;
  const rows = [false, true].flatMap((takesMachine) =>
    [true, false].map((crashEvidence) => {
      const knownMs: number[] = [];
      let missed = 0;
      let falseFailures = 0;
      for (let run = 0; run * perRun < CRASHES; run++) {
        const what = takesMachine ? "machines" : "processes";
        progress.at(`${what} crash, run ${run}`, done++ / runs);
        const times = timeCrashes({
          seed: seed + run,
          nodes,
          loss,
          takesMachine,
          crashes: perRun,
          everyMs: CRASH_EVERY_MS,
          settings: { swim: { crashEvidence } },
        });
        knownMs.push(...times.knownMs);
        missed += times.missed;
        falseFailures += times.falseFailures;
      }
      isGood &&= missed === 0 && falseFailures === 0;
      return [
        nodes,
        `${100 * loss} %`,
        takesMachine ? "machine" : "process",
        crashEvidence ? "on" : "off",
        ...[0.5, 0.9, 0.99, 1].map((share) =>
          seconds(percentile(knownMs, share), 2)
        ),
        missed,
        falseFailures,
      ];
    })
  );
  progress.end();
  printTable([
    "nodes",
    "loss",
    "crash of a",
    "evidence",
    "known to all, median",
    "90 %",
    "99 %",
    "worst",
    "not found",
    "false failures",
  ], rows);
  return isGood;
}

// --- Storms -------------------------------------------------------------------

/** A hundred events per second, for a minute. */
const STORM = { events: 6_000, everyMs: 10 };
const STORM_LOSSES = [0, 0.1];

/** @returns whether every member got every event */
export function runStorm(
  options: { readonly seed: number; readonly sizes: readonly number[] },
): boolean {
  const { seed, sizes } = options;
  let isGood = true;
  const progress = new ProgressLine();
  const steps = sizes.length * STORM_LOSSES.length;
  let done = 0;
  const rows = sizes.flatMap((nodes) =>
    STORM_LOSSES.map((loss) => {
      const what = `${nodes} nodes, ${100 * loss} % of packets lost`;
      progress.at(what, done++ / steps);
      const times = measureEventLatency({ seed, nodes, loss, ...STORM });
      isGood &&= times.missed === 0 && times.falseFailures === 0;
      return [
        nodes,
        `${100 * loss} %`,
        ...[0.5, 0.99, 1].map((share) =>
          Math.round(percentile(times.eachMs, share) as number)
        ),
        times.missed,
        times.packets.toFixed(2),
        Math.round(times.bytes),
        times.falseFailures,
      ];
    })
  );
  progress.end();
  printTable([
    "nodes",
    "loss",
    "each member, median ms",
    "99 %",
    "worst",
    "missed",
    "packets per delivery",
    "bytes",
    "false failures",
  ], rows);
  return isGood;
}

// --- Views --------------------------------------------------------------------

/**
 * Compares views with lists that show the members as they are.
 *
 * @returns whether no view broke a rule
 */
export function runViews(
  { seed: first, seeds, nodesOf }: {
    readonly seed: number;
    readonly seeds: number;
    readonly nodesOf: (seed: number) => number;
  },
): boolean {
  let isGood = true;
  const progress = new ProgressLine();
  let done = 0;
  const rows = [
    { name: "members as they are", mutation: UNGUARDED },
    { name: "views", mutation: {} },
  ].map(({ name, mutation }) => {
    const sums = { lists: 0, shrink: 0, alone: 0, cold: 0, expired: 0 };
    const broken = { shrink: 0, alone: 0, cold: 0 };
    let longestMs = 0;
    for (let seed = first; seed < first + seeds; seed++) {
      progress.at(`${name}, seed ${seed}`, done++ / (2 * seeds));
      const report = viewScenario({ seed, nodes: nodesOf(seed), mutation });
      for (const key of Object.keys(sums) as (keyof typeof sums)[]) {
        sums[key] += report.counts[key];
      }
      for (const key of Object.keys(broken) as (keyof typeof broken)[]) {
        broken[key] += report.broken.get(key) ?? 0;
      }
      longestMs = Math.max(longestMs, report.counts.longestHoldMs);
      if (mutation === UNGUARDED) continue;
      for (const { atMs, rule, text } of report.violations) {
        isGood = false;
        console.log(`seed ${seed}, ${seconds(atMs)}, ${rule}: ${text}`);
      }
    }
    const { lists, shrink, alone, cold, expired } = sums;
    return [
      name,
      lists,
      ...Object.values(broken),
      shrink,
      alone,
      cold,
      expired,
      seconds(longestMs),
    ];
  });
  progress.end();
  printTable([
    "",
    "lists published",
    "lost over half of their members",
    "showed failures while cut off",
    "shown too early",
    "holds: shrink",
    "alone",
    "cold",
    "ended by time",
    "longest",
  ], rows);
  return isGood;
}

/**
 * Whether `serf why` is right about each incident, alone and after another one.
 *
 * @returns whether it is in 99 % of the answers, and never blames a healthy member
 */
export function runWhy(
  { seed, seeds }: { readonly seed: number; readonly seeds: number },
): boolean {
  let isGood = true;
  const progress = new ProgressLine();
  const rows = INCIDENT_NAMES.map((name, place) => {
    let [asked, right, slandered] = [0, 0, 0];
    const causes = new Set<string>();
    for (let i = seed; i < seed + seeds; i++) {
      const done = place + (i - seed) / seeds;
      progress.at(`${name}, seed ${i}`, done / INCIDENT_NAMES.length);
      const earlier = (place + i) % INCIDENT_NAMES.length;
      for (const before of [undefined, INCIDENT_NAMES[earlier]]) {
        for (const cell of investigate(name, i, before)) {
          const { moment, asker, subject, all, verdict } = cell;
          asked++;
          if (cell.isRight) right++;
          if (cell.isSlander) slandered++;
          const isMain = moment === "during" && subject === "victim" &&
            asker === "third" && all;
          if (isMain) causes.add(verdict.cause);
          if (cell.isRight) continue;
          progress.end();
          const where = `${name} after ${before}, seed ${i}, ${moment}`;
          const who = `the ${asker} about the ${subject}${all ? ", -all" : ""}`;
          console.log(`${where}, ${who}: ${verdict.cause} ${verdict.blamed}`);
        }
      }
    }
    isGood &&= right >= 0.99 * asked && slandered === 0;
    const { what } = INCIDENTS[name];
    return [what, [...causes].join(", "), asked, right, slandered];
  });
  progress.end();
  printTable(
    ["what happens", "verdict", "asked", "right", "blamed wrongly"],
    rows,
  );
  return isGood;
}
