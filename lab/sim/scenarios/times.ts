/**
 * Measures the user-visible latencies in one cluster:
 *
 *     nodes join, 20 a second, with an event now and then --> quiet --> events
 *         --> queries --> single joins --> leaves --> crashes
 *
 * Packet loss begins with the quiet phase. An update counts as delivered when the last member has
 * received it. Members that crash do not count as observers of other crashes.
 */

import { Random } from "../../../lib/kit/random.ts";
import { isMemberEvent, type SerfEvent } from "../../../lib/serf/event.ts";
import type { OperationResult, QueryReply } from "../../../lib/serf/output.ts";
import { detectionMs } from "../../../lib/sim/check/bounds.ts";
import { Views } from "../../../lib/sim/check/views.ts";
import {
  Cluster,
  type ClusterObserver,
  type Lifecycle,
} from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import { startPlan } from "../../../lib/sim/runs/simulate.ts";
import type { SwimConfig } from "../../../lib/swim/config.ts";
import type { OperationId } from "../../../lib/swim/output.ts";

export interface TimesOptions {
  readonly seed: number;
  /** Members that are there all the time, and those that crash at the end; at least 5. */
  readonly nodes: number;
  /** Share of packets lost. */
  readonly loss: number;
  readonly swim?: Partial<SwimConfig>;
}

/** What is timed. */
export type Timed =
  | "eventWhileJoining"
  | "event"
  | "query"
  | "join"
  | "leave"
  | "leaveReturns"
  | "crash";

export interface Times {
  /** From each update until the last member knew, or the last ack came, ms. */
  readonly lastMs: Readonly<Record<Timed, number[]>>;
  /** From each event until another member had it, ms. */
  readonly eventMs: number[];
  /** Updates that some member never received, excluding acks. */
  missed: number;
  /** Share of the acks that came. */
  ackShare: number;
  /** Live members that were called failed. */
  falseFailures: number;
  /** Sent per member and second, in the quiet time and while there are events. */
  readonly quiet: Traffic;
  readonly busy: Traffic;
}

interface Traffic {
  packets: number;
  bytes: number;
}

const START_EVERY_MS = 50;
/** Time between two events or queries, ms: random, so that it does not beat with gossip. */
const UPDATE_EVERY_MS = { min: 200, max: 400 };
const JOIN_EVERY_MS = 1_000;
const CRASH_EVERY_MS = 400;
const QUIET_MS = 20_000;
/** Longest wait for the updates of a phase to arrive, ms; two push/pulls. */
const REST_MS = 70_000;
const EVENTS = 30;
const QUERIES = 10;
/** Joins, leaves and crashes: one for so many members, up to a maximum. */
const MEMBERS_PER_CHANGE = 5;
const CHANGES_MAX = 20;

/** How many joins, leaves and crashes, each, one run times. */
export function changesPerRun(nodes: number): number {
  return Math.min(CHANGES_MAX, Math.floor(nodes / MEMBERS_PER_CHANGE));
}

/** Runs one cluster, and times what happens in it. */
export function measureTimes(options: TimesOptions): Times {
  return new TimedCluster(options).play();
}

class TimedCluster {
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #members: readonly SimNode[];
  readonly #newcomers: readonly SimNode[];
  readonly #views: Views;
  readonly #watch: Watch;
  readonly #times: Times = {
    lastMs: {
      eventWhileJoining: [],
      event: [],
      query: [],
      join: [],
      leave: [],
      leaveReturns: [],
      crash: [],
    },
    eventMs: [],
    missed: 0,
    ackShare: 0,
    falseFailures: 0,
    quiet: { packets: 0, bytes: 0 },
    busy: { packets: 0, bytes: 0 },
  };
  #events = 0;

  constructor({ seed, nodes, loss, swim = {} }: TimesOptions) {
    const cluster = new Cluster({ seed, link: { loss }, settings: { swim } });
    this.#cluster = cluster;
    this.#random = new Random(seed);
    const all = cluster.addNodes(nodes + changesPerRun(nodes));
    this.#members = all.slice(0, nodes);
    this.#newcomers = all.slice(nodes);
    this.#views = new Views(cluster);
    this.#watch = new Watch(cluster, this.#times);
  }

  play(): Times {
    const times = this.#times;
    this.#cluster.network.setNoise(false);
    this.#form();
    this.#cluster.network.setNoise(true);
    this.#metered(times.quiet, () => this.#pass(QUIET_MS));
    this.#metered(times.busy, () => this.#sendEvents());
    this.#rest();
    this.#ask();
    this.#join();
    this.#leave();
    this.#crash();
    times.falseFailures = this.#views.falseFailureCount;
    return times;
  }

  /** Starts all members. While the second half joins, the first members send events. */
  #form(): void {
    const { length } = this.#members;
    const overMs = length * START_EVERY_MS;
    this.#cluster.schedule(startPlan(length, { overMs }));
    this.#pass(overMs / 2);
    const settled = this.#members.slice(0, Math.floor(length / 2));
    while (this.#cluster.nowMs < overMs) {
      this.#sendEvent("eventWhileJoining", settled);
      this.#pass(this.#gapMs());
    }
    this.#rest(() => this.#views.wrong === 0);
  }

  #sendEvents(): void {
    for (let i = 0; i < EVENTS; i++) {
      this.#sendEvent("event", this.#members);
      this.#pass(this.#gapMs());
    }
  }

  #sendEvent(timed: Timed, members: readonly SimNode[]): void {
    const name = `event${this.#events++}`;
    const sender = this.#anyOf(members);
    this.#watch.follow(timed, `user ${name}`, members, sender);
    this.#cluster.perform({ kind: "userEvent", node: sender.index, name });
  }

  #ask(): void {
    for (let i = 0; i < QUERIES; i++) {
      const originator = this.#anyOf(this.#members);
      const operation = this.#cluster.call(
        originator,
        (engine, nowMs) =>
          engine.query({ name: "load", requestAck: true }, nowMs),
      );
      this.#watch.asked(originator, operation);
      this.#pass(this.#gapMs());
    }
    this.#rest();
    const expected = QUERIES * (this.#members.length - 1);
    this.#times.ackShare = this.#watch.acks / expected;
  }

  #join(): void {
    for (const node of this.#newcomers) {
      this.#watch.follow("join", `member-join ${node.name}`, this.#members);
      this.#cluster.start(node, [this.#anyOf(this.#members)]);
      this.#pass(JOIN_EVERY_MS);
    }
    this.#rest();
  }

  #leave(): void {
    for (const node of this.#newcomers) {
      this.#watch.follow("leave", `member-leave ${node.name}`, this.#members);
      this.#watch.leaves(node);
      this.#cluster.leave(node);
      this.#pass(JOIN_EVERY_MS);
    }
    this.#rest();
  }

  #crash(): void {
    const { length } = this.#newcomers;
    const step = this.#members.length / length;
    const victims = this.#newcomers.map((_, i) =>
      this.#members[Math.floor((i + 0.5) * step)] as SimNode
    );
    const survivors = this.#members.filter((node) => !victims.includes(node));
    for (const node of victims) {
      this.#watch.follow("crash", `member-failed ${node.name}`, survivors);
      this.#cluster.crash(node);
      this.#pass(CRASH_EVERY_MS);
    }
    const config = this.#cluster.configOf(this.#cluster.node(0));
    this.#rest(undefined, detectionMs(config, this.#members.length));
  }

  // --- Time -----------------------------------------------------------------

  #pass(ms: number): void {
    this.#cluster.runUntil(this.#cluster.nowMs + ms);
  }

  /** Waits until all updates of the phase have arrived or timed out. */
  #rest(isDone = () => true, limitMs = REST_MS): void {
    this.#cluster.runUntil(
      this.#cluster.nowMs + limitMs,
      () => this.#watch.open === 0 && isDone(),
    );
    this.#watch.giveUp();
  }

  #gapMs(): number {
    const { min, max } = UPDATE_EVERY_MS;
    return min + this.#random.below(max - min);
  }

  #anyOf(nodes: readonly SimNode[]): SimNode {
    return nodes[this.#random.below(nodes.length)] as SimNode;
  }

  #metered(traffic: Traffic, play: () => void): void {
    const startMs = this.#cluster.nowMs;
    const before = this.#sent();
    play();
    const after = this.#sent();
    const memberSeconds = this.#members.length *
      (this.#cluster.nowMs - startMs) / 1_000;
    traffic.packets = (after.packets - before.packets) / memberSeconds;
    traffic.bytes = (after.bytes - before.bytes) / memberSeconds;
  }

  #sent(): Traffic {
    const sum = { packets: 0, bytes: 0 };
    for (const { traffic } of this.#members) {
      sum.packets += traffic.packetsOut;
      sum.bytes += traffic.bytesOut + traffic.streamBytesOut;
    }
    return sum;
  }
}

/** An update in transit. */
interface Scenario {
  readonly timed: Timed;
  readonly startMs: number;
  readonly waiting: Set<SimNode>;
}

/** A query that still runs. */
interface ObservationCollector {
  readonly originator: SimNode;
  readonly operation: OperationId;
  readonly startMs: number;
  latestMs: number;
}

/** Follows each update until the last member has heard it. */
class Watch implements ClusterObserver {
  /** Acks of all queries so far. */
  acks = 0;
  readonly #cluster: Cluster;
  readonly #times: Times;
  /** By the type of the event, and what it is about. */
  readonly #scenarios = new Map<string, Scenario>();
  #collectors: ObservationCollector[] = [];
  readonly #leavesMs = new Map<SimNode, number>();

  constructor(cluster: Cluster, times: Times) {
    this.#cluster = cluster;
    this.#times = times;
    cluster.observers.push(this);
  }

  /** Number of things that are not over. */
  get open(): number {
    return this.#scenarios.size + this.#collectors.length + this.#leavesMs.size;
  }

  follow(
    timed: Timed,
    update: string,
    audience: readonly SimNode[],
    teller?: SimNode,
  ): void {
    const waiting = new Set(audience);
    if (teller !== undefined) waiting.delete(teller);
    const startMs = this.#cluster.nowMs;
    this.#scenarios.set(update, { timed, startMs, waiting });
  }

  asked(originator: SimNode, operation: OperationId): void {
    const startMs = this.#cluster.nowMs;
    this.#collectors.push({
      originator,
      operation,
      startMs,
      latestMs: startMs,
    });
  }

  leaves(node: SimNode): void {
    this.#leavesMs.set(node, this.#cluster.nowMs);
  }

  /** Counts everything that is not over as missed. */
  giveUp(): void {
    this.#times.missed += this.open;
    this.#scenarios.clear();
    this.#collectors = [];
    this.#leavesMs.clear();
  }

  onEvent(node: SimNode, event: SerfEvent): void {
    if (event.type === "user") this.#heard(node, `user ${event.name}`);
    if (!isMemberEvent(event)) return;
    for (const { name } of event.members) {
      this.#heard(node, `${event.type} ${name}`);
    }
  }

  #heard(node: SimNode, update: string): void {
    const scenario = this.#scenarios.get(update);
    if (scenario === undefined || !scenario.waiting.delete(node)) return;
    const { timed, startMs, waiting } = scenario;
    const afterMs = this.#cluster.nowMs - startMs;
    if (timed === "event") this.#times.eventMs.push(afterMs);
    if (waiting.size > 0) return;
    this.#scenarios.delete(update);
    this.#times.lastMs[timed].push(afterMs);
  }

  onReply(node: SimNode, operation: OperationId, reply: QueryReply): void {
    const collector = this.#collectorOf(node, operation);
    if (collector === undefined || reply.from === node.name) return;
    this.acks++;
    collector.latestMs = this.#cluster.nowMs;
  }

  onDone(node: SimNode, { operation }: OperationResult): void {
    const collector = this.#collectorOf(node, operation);
    if (collector === undefined) return;
    this.#collectors = this.#collectors.filter((other) => other !== collector);
    this.#times.lastMs.query.push(collector.latestMs - collector.startMs);
  }

  #collectorOf(
    node: SimNode,
    operation: OperationId,
  ): ObservationCollector | undefined {
    return this.#collectors.find((collector) =>
      collector.originator === node && collector.operation === operation
    );
  }

  onLifecycle(node: SimNode, change: Lifecycle): void {
    const startMs = this.#leavesMs.get(node);
    if (change !== "stopped" || startMs === undefined) return;
    this.#leavesMs.delete(node);
    this.#times.lastMs.leaveReturns.push(this.#cluster.nowMs - startMs);
  }
}
