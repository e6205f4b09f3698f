/**
 * How fast user events from random members reach all others: one every 200 to 400 ms,
 * so that the cluster is never quiet, or a storm of them.
 */

import type { SwimConfig } from "../../../lib/swim/config.ts";
import { Random } from "../../../lib/kit/random.ts";
import type { Traffic } from "../../../lib/sim/node.ts";
import { type ScenarioOptions, ScenarioRun } from "./scenarios.ts";

export interface EventLatencyOptions extends ScenarioOptions {
  readonly events: number;
  /** Time between two events, ms; by default random, 200 to 400. */
  readonly everyMs?: number;
  /** Share of packets lost. */
  readonly loss: number;
  readonly swim?: Partial<SwimConfig>;
}

export interface EventLatencies {
  /** From each event until another member delivered it, ms. */
  readonly eachMs: readonly number[];
  /** From each event until the last member delivered it, ms. */
  readonly lastMs: readonly number[];
  /** Deliveries that never happened. */
  readonly missed: number;
  /** Sent per event and member, with all other packets of that time. */
  readonly packets: number;
  readonly bytes: number;
  /** Live members that were called failed. */
  readonly falseFailures: number;
}

const QUIET_MS = 5_000;
/** Time for the last events to arrive: two periodic push/pulls, ms. */
const REST_MS = 70_000;

export function measureEventLatency(
  options: EventLatencyOptions,
): EventLatencies {
  const { events, everyMs, loss, swim = {}, ...story } = options;
  const stage = new ScenarioRun({
    ...story,
    link: { loss },
    settings: { swim },
  });
  const { cluster, views } = stage;
  stage.playStart();
  cluster.runUntil(cluster.nowMs + QUIET_MS);
  const deliveries = events * cluster.nodes.length;
  let delivered = 0;
  const sentMs = new Map<string, number>();
  const times = new Map<string, number[]>();
  cluster.observers.push({
    onEvent: (_, event) => {
      if (event.type !== "user") return;
      delivered++;
      const delays = times.get(event.name) ?? [];
      times.set(event.name, delays);
      delays.push(cluster.nowMs - (sentMs.get(event.name) as number));
    },
  });
  const sum = (of: (traffic: Traffic) => number) =>
    cluster.nodes.reduce((total, { traffic }) => total + of(traffic), 0);
  const packetsOut = () => sum((traffic) => traffic.packetsOut);
  const bytesOut = () => sum((traffic) => traffic.bytesOut);
  const random = new Random(options.seed);
  const [packetsBefore, bytesBefore] = [packetsOut(), bytesOut()];
  for (let i = 0; i < events; i++) {
    const name = `event${i}`;
    sentMs.set(name, cluster.nowMs);
    const node = random.below(cluster.nodes.length);
    cluster.perform({ kind: "userEvent", node, name });
    cluster.runUntil(cluster.nowMs + (everyMs ?? 200 + random.below(200)));
  }
  const [packets, bytes] = [packetsOut(), bytesOut()];
  cluster.runUntil(cluster.nowMs + REST_MS, () => delivered === deliveries);
  // The sender's own delivery is the first.
  const others = [...times.values()].map((delays) => delays.slice(1));
  const eachMs = others.flat();
  return {
    eachMs,
    lastMs: others.map((delays) => delays.at(-1) ?? 0),
    missed: deliveries - delivered,
    packets: (packets - packetsBefore) / (deliveries - events),
    bytes: (bytes - bytesBefore) / (deliveries - events),
    falseFailures: views.falseFailureCount,
  };
}

/** Time in which gossip about an event must end, ms. */
const GOSSIP_MS = 2_000;
/** Time in which packets are counted, ms. */
const COUNTED_MS = 5_000;
/** One-way delay of a packet, ms. It limits how fast an endless echo can be. */
const PATH_MS = 20;

/**
 * Sends an event in a quiet cluster and waits until it should no longer be gossiped.
 *
 * @returns packets that a member still sends per second
 */
export function packetsAfterEvents(options: ScenarioOptions): number {
  const stage = new ScenarioRun({ ...options, pathMs: () => PATH_MS });
  stage.playStart();
  stage.play("quiet", QUIET_MS);
  stage.cluster.perform({ kind: "userEvent", node: 1, name: "deploy" });
  stage.play("gossip", GOSSIP_MS);
  return stage.play("quiet again", COUNTED_MS).packetsPerNode;
}
