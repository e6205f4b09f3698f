/**
 * Measures how often member lists change while 1 % of the members have faults, both in the raw
 * membership and in views, which load balancers follow.
 *
 * Source of the faults: Rapid (Suresh et al., USENIX ATC 2018), section 7: crashes, 80 % of the
 * sent packets lost, and members that receive nothing for 20 s in every 40 s.
 */

import { Cluster, type ClusterObserver } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import { type MemberChange, ViewEngine } from "../../../lib/views/engine.ts";
import { acceptsTraffic, viewMember } from "../../../lib/views/member.ts";
import type { StableList } from "../../../lib/views/stable_list.ts";
import { VIEW_RULES } from "./views.ts";

export const TROUBLES = [
  "1 % crash",
  "1 % lose 80 % of what they send",
  "1 % receive nothing for 20 s in every 40 s",
  "checks of 1 % fail for 20 s in every 40 s",
  "all checks fail at once, for 20 s in every 2 min",
] as const;
export type Trouble = typeof TROUBLES[number];

export interface StabilityOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly trouble: Trouble;
  readonly minutes: number;
}

/** How often a list changes for a member that it has: it leaves, or returns. */
export interface Changes {
  /** Of a member with trouble, for the subscriber who saw most. */
  readonly most: number;
  /** The same on average of all subscribers and such members. */
  readonly mean: number;
  /** Of all other members together, as all subscribers saw them. */
  readonly healthy: number;
}

export interface StabilityReport {
  readonly members: Changes;
  readonly views: Changes;
  /** Fewest members that a view has given work to, in percent. */
  readonly fewest: number;
  /** Most suspects that a subscriber had at a time, without members with trouble. */
  readonly suspects: number;
  /** Average of all nodes, and the busiest node in its busiest second. */
  readonly packets: number;
  readonly bytes: number;
  readonly busiestPackets: number;
  readonly busiestBytes: number;
}

/** Healthy members whose lists are followed. */
const READERS = 10;
const QUIET_MS = 20_000;
const SECOND_MS = 1_000;
const REFRESH_INTERVAL_MS = 100;
const CRITICAL: ReadonlyMap<string, string> = new Map([[
  "check",
  "critical:http",
]]);
const WELL: ReadonlyMap<string, string> = new Map();

/** Counts how often each member leaves a list or returns to it. */
class ChangeCounter {
  readonly counts = new Map<string, number>();
  #listed: ReadonlySet<string> | undefined;

  see(names: Iterable<string>): void {
    const listed = new Set(names);
    const changed = this.#listed?.symmetricDifference(listed) ?? [];
    for (const name of changed) {
      this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    }
    this.#listed = listed;
  }
}

/** A healthy member, with what programs beside it would see. */
class Reader implements ClusterObserver {
  readonly members = new ChangeCounter();
  readonly views = new ChangeCounter();
  /** Fewest members that the view has given work to. */
  fewest = Infinity;
  readonly #cluster: Cluster;
  readonly #node: SimNode;
  readonly #engine: ViewEngine;
  readonly #list: StableList;
  #lookedMs = -Infinity;

  constructor(cluster: Cluster, node: SimNode) {
    this.#cluster = cluster;
    this.#node = node;
    this.#engine = new ViewEngine({
      rules: { ...VIEW_RULES, expect: 1 },
      startedMs: cluster.nowMs,
      wallMs: (nowMs) => nowMs,
    });
    const all = node.engine?.members() ?? [];
    this.#take(all.map(({ name }) => name), cluster.nowMs);
    this.#list = this.#engine.open(
      {
        hasNameAndTags: () => true,
        hasStatus: () => true,
      },
      "",
      cluster.nowMs,
    );
    this.#count();
    cluster.observers.push(this);
  }

  onSettled(node: SimNode): void {
    const { nowMs } = this.#cluster;
    if (node !== this.#node || nowMs - this.#lookedMs < REFRESH_INTERVAL_MS) {
      return;
    }
    this.#lookedMs = nowMs;
    const { published } = this.#list;
    const changed = node.engine?.takeChangedMembers?.() ?? new Set();
    if (changed.size > 0) this.#take(changed, nowMs);
    this.#engine.handleTimeout(nowMs);
    if (this.#list.published !== published) this.#count();
  }

  #take(names: Iterable<string>, nowMs: number): void {
    const members = new Map(
      this.#node.engine?.members().map((member) => [member.name, member]),
    );
    const changes = [...names].map((name): MemberChange => {
      const member = members.get(name);
      return [name, member && viewMember(member, nowMs)];
    });
    this.#engine.handleMembers(changes, nowMs);
  }

  #count(): void {
    const namesOf = (members: StableList["published"]["members"]) =>
      members.filter((each) => acceptsTraffic(each)).map(({ name }) => name);
    const { members, current } = this.#list.published;
    this.members.see(namesOf(current));
    const listed = namesOf(members);
    this.views.see(listed);
    this.fewest = Math.min(this.fewest, listed.length);
  }
}

export function measureStability(options: StabilityOptions): StabilityReport {
  const { seed, nodes, trouble, minutes } = options;
  const cluster = new Cluster({ seed });
  const all = cluster.addNodes(nodes);
  cluster.startFormed(all);
  cluster.runUntil(cluster.nowMs + QUIET_MS);
  const troubled = trouble.startsWith("all")
    ? all
    : all.slice(0, Math.max(1, Math.round(nodes / 100)));
  // A member with a bad network suspects healthy ones, so it must not be a reader.
  const readingNodes = all.slice(troubled === all ? 0 : troubled.length).slice(
    -READERS,
  );
  const readers = readingNodes.map((node) => new Reader(cluster, node));
  const untilMs = cluster.nowMs + minutes * 60 * SECOND_MS;
  begin(cluster, { trouble, troubled, untilMs });
  const names = new Set(troubled.map(({ name }) => name));
  const before = all.map(sentBy);
  let last = before;
  const busiest = { packets: 0, bytes: 0 };
  let suspects = 0;
  while (cluster.nowMs < untilMs) {
    cluster.runUntil(cluster.nowMs + SECOND_MS);
    const now = all.map(sentBy);
    for (const [i, { packets, bytes }] of now.entries()) {
      const earlier = last[i] as Sent;
      busiest.packets = Math.max(busiest.packets, packets - earlier.packets);
      busiest.bytes = Math.max(busiest.bytes, bytes - earlier.bytes);
    }
    last = now;
    for (const { engine } of readingNodes) {
      const found = engine?.swim.members().filter(({ node, state }) =>
        state === "suspect" && !names.has(node.name)
      );
      suspects = Math.max(suspects, found?.length ?? 0);
    }
  }
  const seconds = nodes * minutes * 60;
  const total = (what: keyof Sent) =>
    last.reduce(
      (sum, each, i) => sum + each[what] - (before[i]?.[what] ?? 0),
      0,
    );
  const changesIn = (what: "members" | "views") =>
    changesOf(readers.map((reader) => reader[what].counts), troubled);
  return {
    members: changesIn("members"),
    views: changesIn("views"),
    fewest: 100 * Math.min(...readers.map(({ fewest }) => fewest)) / nodes,
    suspects,
    packets: total("packets") / seconds,
    bytes: total("bytes") / seconds,
    busiestPackets: busiest.packets,
    busiestBytes: busiest.bytes,
  };
}

interface Scenario {
  readonly trouble: Trouble;
  readonly troubled: readonly SimNode[];
  readonly untilMs: number;
}

function begin(cluster: Cluster, scenario: Scenario): void {
  const { trouble, troubled, untilMs } = scenario;
  /** Does something now and every `everyMs`, and undoes it 20 s later. */
  const alternate = (everyMs: number, change: (isBad: boolean) => void) => {
    for (let atMs = 0; cluster.nowMs + atMs < untilMs; atMs += everyMs) {
      cluster.after(atMs, () => change(true));
      cluster.after(atMs + 20 * SECOND_MS, () => change(false));
    }
  };
  const check = (isBad: boolean) => {
    for (const { index } of troubled) {
      const tags = isBad ? CRITICAL : WELL;
      cluster.perform({ kind: "setTags", node: index, tags });
    }
  };
  switch (trouble) {
    case "1 % crash":
      for (const node of troubled) cluster.crash(node);
      break;
    case "1 % lose 80 % of what they send":
      for (const { index } of troubled) {
        cluster.network.impair(index, { sent: 0.8, received: 0 });
      }
      break;
    case "1 % receive nothing for 20 s in every 40 s":
      alternate(40 * SECOND_MS, (isBad) => {
        for (const { index } of troubled) {
          const loss = isBad ? { sent: 0, received: 1 } : undefined;
          cluster.network.impair(index, loss);
        }
      });
      break;
    case "checks of 1 % fail for 20 s in every 40 s":
      alternate(40 * SECOND_MS, check);
      break;
    case "all checks fail at once, for 20 s in every 2 min":
      alternate(120 * SECOND_MS, check);
  }
}

interface Sent {
  readonly packets: number;
  /** In packets and streams. */
  readonly bytes: number;
}

function sentBy({ traffic }: SimNode): Sent {
  const { packetsOut, bytesOut, streamBytesOut } = traffic;
  return { packets: packetsOut, bytes: bytesOut + streamBytesOut };
}

function changesOf(
  readers: readonly ReadonlyMap<string, number>[],
  troubled: readonly SimNode[],
): Changes {
  const names = new Set(troubled.map(({ name }) => name));
  const all = readers.flatMap((counts) => [...counts]);
  const counts = all.filter(([name]) => names.has(name))
    .map(([, count]) => count);
  const sum = (numbers: readonly number[]) =>
    numbers.reduce((total, each) => total + each, 0);
  return {
    most: Math.max(0, ...counts),
    mean: sum(counts) / readers.length / troubled.length,
    healthy: sum(
      all.filter(([name]) => !names.has(name)).map(([, count]) => count),
    ),
  };
}
