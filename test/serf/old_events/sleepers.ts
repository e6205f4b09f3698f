/**
 * Simulated members with the packages' settings, whose machines can sleep.
 *
 * A sleeping machine is paused and unreachable. When it wakes, its monotonic clock continues where
 * it stood, and the sleep meter and the wall clock have the difference.
 */

import { SerfEngine } from "../../../lib/serf/engine.ts";
import { Cluster } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";

/** The machines' clocks begin here, ms. A clock behind the simulator's would miss deadlines by rounding. */
const UPTIME_MS = 2 ** 30;

/** An event that was on its way when a sleep began arrives this soon after the sleep, ms. */
const ON_ITS_WAY_MS = 1_000;

/** A crash, a stop with a leave, or a planned restart, which starts the agent again at once. */
export type Stop = "crash" | "leave" | "restart";

/** A run of an event's handler. */
export interface Run {
  readonly member: number;
  readonly ageMs: number;
  /** The number of the member's process. */
  readonly life: number;
  /** Whether the event was sent before the machine's last sleep, and has run right after it. */
  readonly wasOnItsWay: boolean;
}

export interface SentEvent {
  readonly sender: number;
  /** The number of the sender's process. */
  readonly life: number;
  readonly atMs: number;
  readonly runs: Run[];
}

export class Sleepers {
  /** By their names. */
  readonly events: Map<string, SentEvent> = new Map();
  readonly cluster: Cluster;
  /** The total sleep of each machine that has slept, by its name, ms. */
  readonly #sleptMs = new Map<string, number>();
  readonly #asleepSince = new Map<
    SimNode,
    { trueMs: number; clockMs: number }
  >();
  /** In true time. */
  readonly #lastSleeps = new Map<
    SimNode,
    { fromMs: number; untilMs: number }
  >();
  /** The side of the partition that each member is on. */
  #sides: readonly number[] = [];
  /** How long all machines have slept together, ms. The simulator's clock omits that. */
  #skippedMs = 0;

  /** Starts the members, which join the first one. */
  constructor(count: number, seed: number) {
    this.cluster = new Cluster({
      seed,
      snapshots: { rejoinAfterLeave: true },
      makeEngine: (config, dependencies) => {
        const totalMs = () => this.#sleptMs.get(config.swim.name) ?? 0;
        const beforeMs = totalMs();
        const sleptMs = () => totalMs() - beforeMs;
        return new SerfEngine(config, { ...dependencies, sleptMs });
      },
    });
    this.cluster.observers.push({
      onEvent: (node, event) => {
        const sent = event.type === "user" && this.events.get(event.name);
        if (!sent) return;
        const sleep = this.#lastSleeps.get(node);
        sent.runs.push({
          member: node.index,
          ageMs: this.nowMs - sent.atMs,
          life: node.life,
          wasOnItsWay: sleep !== undefined && sent.atMs <= sleep.fromMs &&
            this.nowMs < sleep.untilMs + ON_ITS_WAY_MS,
        });
      },
    });
    const nodes = this.cluster.addNodes(count);
    for (const node of nodes) {
      this.cluster.jumpClock(node, UPTIME_MS);
      this.cluster.start(node, node.index === 0 ? [] : nodes.slice(0, 1));
    }
    this.wait(1_000);
  }

  /** The true time, ms. */
  get nowMs(): number {
    return this.cluster.nowMs + this.#skippedMs;
  }

  wait(ms: number, isDone?: () => boolean): void {
    this.cluster.runUntil(this.cluster.nowMs + ms, isDone);
  }

  /** Sends an event with a name of its own, if the member is running. */
  send(member: number): void {
    const { isServing, life } = this.cluster.node(member);
    if (!isServing) return;
    const name = `e${this.events.size}`;
    this.events.set(name, { sender: member, life, atMs: this.nowMs, runs: [] });
    this.cluster.perform({ kind: "userEvent", node: member, name });
  }

  /** Suspends a machine, if its agent is running. */
  sleep(member: number): void {
    const node = this.cluster.node(member);
    if (!node.isServing) return;
    this.#asleepSince.set(node, {
      trueMs: this.nowMs,
      clockMs: this.cluster.nowMs,
    });
    this.cluster.pause(node);
    this.partition(this.#sides);
  }

  /** Suspends all machines for this long, as the host of virtual machines does. */
  sleepTogether(ms: number): void {
    this.#skippedMs += ms;
    for (const node of this.cluster.nodes) {
      if (!this.#asleepSince.has(node)) this.#addSleep(node, ms);
    }
  }

  /** Wakes a machine, or starts its agent if that has stopped. */
  bringBack(member: number): void {
    const node = this.cluster.node(member);
    const since = this.#asleepSince.get(node);
    if (since === undefined) return this.cluster.restart(node, []);
    this.#asleepSince.delete(node);
    this.cluster.jumpClock(node, since.clockMs - this.cluster.nowMs);
    this.#addSleep(node, this.nowMs - since.trueMs);
    this.partition(this.#sides);
    this.cluster.resume(node);
  }

  /** Ends an agent, if it is running. */
  stop(member: number, how: Stop): void {
    const { cluster } = this;
    const node = cluster.node(member);
    if (!node.isServing) return;
    if (how !== "restart") return cluster[how](node);
    const memory = cluster.call(
      node,
      (engine, nowMs) => (engine as SerfEngine).handOver(nowMs),
    );
    cluster.crash(node);
    cluster.restart(node, []);
    if (memory === undefined) return;
    cluster.call(
      node,
      (engine, nowMs) => (engine as SerfEngine).takeOver(memory, nowMs),
    );
  }

  /** @param sides a number for each member; without any, the partition heals */
  partition(sides: readonly number[]): void {
    this.#sides = sides;
    this.cluster.partition(
      this.cluster.nodes.map((node) =>
        this.#asleepSince.has(node) ? -1 - node.index : sides[node.index] ?? 0
      ),
    );
  }

  #addSleep(node: SimNode, ms: number): void {
    this.#sleptMs.set(node.name, (this.#sleptMs.get(node.name) ?? 0) + ms);
    this.#lastSleeps.set(node, {
      fromMs: this.nowMs - ms,
      untilMs: this.nowMs,
    });
    node.wallErrorMs += ms;
  }
}
