/**
 * Measures how quickly all members detect a crash. Members crash one at a time, by process exit or
 * by machine failure.
 */

import { isMemberEvent, type SerfEvent } from "../../../lib/serf/event.ts";
import { detectionMs } from "../../../lib/sim/check/bounds.ts";
import type { Cluster, ClusterObserver } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import { encodeMessage } from "../../../lib/wire/messages.ts";
import { type ScenarioOptions, ScenarioRun } from "./scenarios.ts";

export interface CrashOptions extends ScenarioOptions {
  /** Members that crash, one in this time, ms. */
  readonly crashes: number;
  readonly everyMs: number;
  /** Whether the machine dies with the process, so that nothing refuses dials. */
  readonly takesMachine: boolean;
  /** Share of packets lost. */
  readonly loss?: number;
}

export interface CrashTimes {
  /** From each crash until all survivors had called the member failed, ms. */
  readonly knownMs: readonly number[];
  /** Crashes that some survivor never heard of. */
  readonly missed: number;
  /** Live members that were called failed. */
  readonly falseFailures: number;
}

/** Time to become quiet, ms. */
const QUIET_MS = 5_000;

/** How long a member is cut off, ms: well below the shortest suspicion of 30 members, 5.9 s. */
const BLINK_MS = 3_000;
/** How many members are. */
const BLINKS = 5;

/**
 * Cuts members off for a moment, one after the other, as when a cable is pulled and
 * put back. Nothing refuses anything, so no member has a reason to call them failed.
 *
 * @returns how often a member was called failed, by anybody
 */
export function failuresInBriefOutage(options: ScenarioOptions): number {
  const stage = new ScenarioRun(options);
  const { cluster } = stage;
  let deaths = 0;
  cluster.observers.push({
    onEvent: (_, event) => {
      if (event.type === "member-failed") deaths++;
    },
  });
  stage.playStart();
  cluster.runUntil(cluster.nowMs + QUIET_MS);
  for (const node of cluster.nodes.slice(0, BLINKS)) {
    cluster.partition(
      cluster.nodes.map((other) => Number(other === node)),
      { fault: "isolation" },
    );
    cluster.runUntil(cluster.nowMs + BLINK_MS);
    cluster.heal();
    cluster.runUntil(cluster.nowMs + QUIET_MS);
  }
  return deaths;
}

/**
 * Forges suspicions of one member, ten a second at everybody, and counts the
 * connections that this makes members open to it.
 *
 * @returns connections a second
 */
export function dialRateWhenAccused(options: ScenarioOptions): number {
  const stage = new ScenarioRun(options);
  const { cluster } = stage;
  stage.playStart();
  cluster.runUntil(cluster.nowMs + QUIET_MS);
  const victim = cluster.node(1);
  const others = cluster.nodes.filter((node) => node !== victim);
  const dials = () =>
    others.reduce((sum, { traffic }) => sum + traffic.streamsOut, 0);
  const before = dials();
  const seconds = 30;
  for (let i = 0; i < 10 * seconds; i++) {
    const incarnation = victim.engine?.swim.member(victim.name)?.incarnation;
    const forged = encodeMessage({
      kind: "suspect",
      incarnation: incarnation ?? 0,
      node: victim.name,
      from: "nobody",
    });
    for (const node of others) {
      cluster.call(
        node,
        (engine, nowMs) => engine.handlePacket("10.9.9.9:7946", forged, nowMs),
      );
    }
    cluster.runUntil(cluster.nowMs + 100);
  }
  return (dials() - before) / seconds;
}

/** Crashes members, and tracks each failure until it reaches all surviving members. */
export function timeCrashes(options: CrashOptions): CrashTimes {
  const { crashes, everyMs, takesMachine, loss = 0, nodes } = options;
  const stage = new ScenarioRun({ ...options, link: { loss } });
  const { cluster, views } = stage;
  stage.playStart();
  cluster.runUntil(cluster.nowMs + QUIET_MS);
  const victims = Array.from(
    { length: crashes },
    (_, i) => cluster.node(1 + Math.floor(i * (nodes - 1) / crashes)),
  );
  const witness = new Witness(cluster, victims);
  for (const [i, victim] of victims.entries()) {
    cluster.after(i * everyMs, () => {
      witness.crashedMs.set(victim.name, cluster.nowMs);
      cluster.crash(victim, takesMachine ? "machineCrash" : "crash");
    });
  }
  const limitMs = detectionMs(cluster.configOf(cluster.node(0)), nodes);
  cluster.runUntil(
    cluster.nowMs + crashes * everyMs + limitMs,
    () => witness.knownMs.length === crashes,
  );
  return {
    knownMs: witness.knownMs,
    missed: crashes - witness.knownMs.length,
    falseFailures: views.falseFailureCount,
  };
}

/** Knows who has called which of the victims failed. */
class Witness implements ClusterObserver {
  /** When each victim crashed, ms. */
  readonly crashedMs = new Map<string, number>();
  readonly knownMs: number[] = [];
  readonly #cluster: Cluster;
  readonly #survivors: ReadonlySet<SimNode>;
  readonly #foundBy = new Map<string, Set<SimNode>>();

  constructor(cluster: Cluster, victims: readonly SimNode[]) {
    this.#cluster = cluster;
    this.#survivors = new Set(
      cluster.nodes.filter((node) => !victims.includes(node)),
    );
    cluster.observers.push(this);
  }

  onEvent(node: SimNode, event: SerfEvent): void {
    if (!isMemberEvent(event) || event.type !== "member-failed") return;
    if (!this.#survivors.has(node)) return;
    for (const { name } of event.members) {
      const crashedMs = this.crashedMs.get(name);
      if (crashedMs === undefined) continue;
      const foundBy = this.#foundBy.get(name) ?? new Set();
      this.#foundBy.set(name, foundBy);
      if (foundBy.has(node)) continue;
      foundBy.add(node);
      if (foundBy.size < this.#survivors.size) continue;
      this.knownMs.push(this.#cluster.nowMs - crashedMs);
    }
  }
}
