/**
 * Checks the invariants that must hold at every moment, whatever the faults.
 *
 * 1. A node's record of a member never goes back: not to an older incarnation,
 *    and within one incarnation only from alive to suspect to dead or left,
 *    which are final. (A record ends when the member is forgotten, or when
 *    another address takes the name of a dead or left member.)
 * 2. Only the owner of a name raises its incarnation.
 * 3. A serving node never lists itself as dead.
 * 4. A live, reachable node is not listed as dead for longer than `repairMs`.
 * 5. Member events are in a possible order: no member joins twice, or fails
 *    before it joined. The join may be in the snapshot.
 * 6. A user event is delivered at most once per process of a node, and also across restarts
 *    that keep the snapshot.
 * 7. Lamport clocks never decrease.
 * 8. Queues stay under their limits, and streams end within their time limit, except for the
 *    watch connections between neighbours. Each crash check waits for a timer or a
 *    dial.
 * 9. The user events of one sender are delivered in the order in which they were sent.
 * 10. A node that starts with an empty disk delivers no user event from before its start.
 * 11. No node lists a member of another cluster, or gets its events (`foreign_cluster_checker.ts`).
 * 12. A node never moves to an address at which no member reaches it.
 *
 * Small clusters are checked after every input, rules 7 and 8 after some. In large ones,
 * rules 1 to 3, 7 and 8 are checked from time to time for a few nodes, to keep the checks
 * cheap. Rules 4 to 6, 9 and 10 are in `event_checkers.ts`.
 */

import type { SerfConfig } from "../../serf/config.ts";
import type { SwimView } from "../../serf/engine.ts";
import { WAIT_MAX_MS } from "../../serf/order/missed_events.ts";
import { EARLY_MS_MAX } from "../../serf/old_events/own_events.ts";
import { isMemberEvent, type SerfEvent } from "../../serf/event.ts";
import type { SwimMember } from "../../swim/protocol/member.ts";
import type { NodeStateName } from "../../wire/messages.ts";
import { streamLifeMs } from "./bounds.ts";
import type { Cluster, ClusterObserver, Lifecycle } from "../cluster.ts";
import {
  CalledDeadChecker,
  EventChecker,
  OldEventChecker,
  OrderChecker,
} from "./event_checkers.ts";
import type { Action } from "../actions.ts";
import { VPN_IP } from "../machines.ts";
import type { SimNode } from "../node.ts";
import { metMembers, type SimEngine } from "../sim_engine.ts";
import { checkOwnCluster } from "./foreign_cluster_checker.ts";
import type { ReportViolation, Violation } from "./violation.ts";

/** The statistics count three queues as one: our leaves, other leaves, other intents. */
const INTENT_QUEUES = 3;
/** Violations kept per rule. One bug can break a rule many times. */
const VIOLATIONS_KEPT = 3;
/** Largest cluster that is checked after every input by default. */
const SMALL_CLUSTER = 16;
/** In a large cluster, only one in this many nodes is checked. */
const WATCHED_EVERY = 53;
/** Such a node is checked after one in this many inputs. */
const INPUTS_PER_CHECK = 101;
/** In a small cluster, rules 7 and 8 are checked after one of this many inputs. */
const INPUTS_PER_STATISTICS = 7;
const CALLED_DEAD_EVERY_MS = 1_000;

/** The largest share of each limit that a run used, above 1 if it exceeded the limit. */
export interface UsedLimits {
  /** Time until all nodes agree after the faults. */
  readonly agreement: number;
  /** Time for which a live, reachable node is listed as dead. */
  readonly calledDead: number;
  /** Length of a queue of intents or user events. */
  readonly queues: number;
  /** Lifetime of a stream. */
  readonly streams: number;
}

/** Checks all rules in one cluster. */
export class Checkers implements ClusterObserver {
  readonly violations: Violation[] = [];
  readonly #cluster: Cluster;
  readonly #isSmall: boolean;
  readonly #isForeign: (node: SimNode) => boolean;
  readonly #tables: TableChecker;
  readonly #clocksAndLimits: ClockAndLimitChecker;
  readonly #events: EventChecker;
  readonly #order: OrderChecker;
  readonly #oldEvents: OldEventChecker;
  readonly #calledDead: CalledDeadChecker;
  readonly #report: ReportViolation = (rule, text) => this.report(rule, text);
  #settled = 0;
  #nextCalledDeadMs = 0;

  /**
   * @param cluster with all its nodes; it must not grow afterwards
   * @param everyInputUpTo largest cluster that is checked after every input
   * @param isForeign whether a node handles user events by the rules of another implementation;
   * rules 6, 9 and 10 do not apply to such a node
   */
  constructor(
    cluster: Cluster,
    everyInputUpTo = SMALL_CLUSTER,
    isForeign: (node: SimNode) => boolean = () => false,
  ) {
    const { nodes } = cluster;
    const report = this.#report;
    this.#cluster = cluster;
    this.#isForeign = isForeign;
    this.#isSmall = nodes.length <= everyInputUpTo;
    const indexOf = (name: string) => cluster.byName(name)?.index;
    const isSampled = !this.#isSmall;
    this.#tables = new TableChecker(nodes.length, indexOf, report, isSampled);
    this.#clocksAndLimits = new ClockAndLimitChecker(cluster, report);
    this.#events = new EventChecker(nodes.length, indexOf, report);
    this.#order = new OrderChecker(report, WAIT_MAX_MS);
    this.#oldEvents = new OldEventChecker(report);
    this.#calledDead = new CalledDeadChecker(cluster, report);
    cluster.observers.push(this);
  }

  /** The largest share of each limit that was used so far. */
  get used(): Omit<UsedLimits, "agreement"> {
    const { queues, streams } = this.#clocksAndLimits.used;
    return { calledDead: this.#calledDead.longest, queues, streams };
  }

  /** Records a violation, up to `VIOLATIONS_KEPT` for each rule. */
  report(rule: string, text: string): void {
    const same = this.violations.filter((violation) => violation.rule === rule);
    if (same.length >= VIOLATIONS_KEPT) return;
    this.violations.push({ atMs: this.#cluster.nowMs, rule, text });
  }

  onAction(action: Action): void {
    if (action.kind === "jumpClock") {
      this.#oldEvents.jumps(this.#cluster.node(action.node), action.byMs);
    }
    if (action.kind !== "userEvent") return;
    const node = this.#cluster.node(action.node);
    if (!node.isUp) return;
    // An event from before the first join may wait for it.
    const isAlone = node.engine && metMembers(node.engine).length === 1;
    const waitMs = isAlone ? EARLY_MS_MAX : 0;
    this.#oldEvents.recordSpreading(action.name, this.#cluster.nowMs + waitMs);
    if (this.#isForeign(node)) return;
    this.#order.sends(node, action.name, this.#cluster.nowMs);
  }

  onLifecycle(node: SimNode, change: Lifecycle): void {
    this.#calledDead.disturb(node);
    this.#clocksAndLimits.disturb(node);
    if (change !== "started") return;
    this.#tables.forget(node.index);
    this.#clocksAndLimits.forget(node);
    // Events in the snapshot are not delivered again, unless a leave emptied it.
    const remembers = node.disk !== "" && !node.hasLeft;
    this.#events.forget(node.index, remembers);
    this.#events.restore(node);
    this.#order.forget(node.index);
    this.#oldEvents.starts(node, this.#cluster.nowMs);
    this.#calledDead.forget(node);
  }

  onMove(node: SimNode, ip: string): void {
    this.#calledDead.disturb(node);
    if (ip !== VPN_IP) return;
    this.report(
      "reachable address",
      `${node.name} moves to ${ip}, which no member reaches`,
    );
  }

  onTopology(): void {
    for (const node of this.#cluster.nodes) this.#calledDead.disturb(node);
  }

  onStrangerEvent(node: SimNode, event: SerfEvent): void {
    checkOwnCluster(node, event, this.#report);
  }

  onEvent(node: SimNode, event: SerfEvent): void {
    if (!checkOwnCluster(node, event, this.#report)) return;
    if (event.type === "user") {
      const isForeign = this.#isForeign(node);
      this.#oldEvents.check(node, event, this.#cluster.nowMs, isForeign);
      if (isForeign) return;
      this.#order.check(node, event, this.#cluster.nowMs);
    }
    this.#events.check(node, event);
    if (isMemberEvent(event)) this.#calledDead.note(node, event);
  }

  onSettled(node: SimNode): void {
    const { engine } = node;
    if (engine === undefined) return;
    this.#tables.noteOwn(node, engine.swim);
    // A node that has lost a name conflict has shut down and cancelled all timers.
    const stalled = engine.state === "shutdown"
      ? []
      : engine.swim.stalledInquiries?.();
    for (const name of stalled ?? []) {
      const text = `${node.name} has no timer and no dial for ${name}`;
      this.report("inquiries go on", text);
    }
    if (this.#isDue(node)) {
      this.#tables.check(node, engine.swim);
      // An engine writes its statistics as text, which takes longer than many inputs.
      if (!this.#isSmall || this.#settled++ % INPUTS_PER_STATISTICS === 0) {
        this.#clocksAndLimits.check(node, engine);
      }
    }
    if (this.#cluster.nowMs >= this.#nextCalledDeadMs) {
      this.#nextCalledDeadMs = this.#cluster.nowMs + CALLED_DEAD_EVERY_MS;
      this.#calledDead.check();
    }
  }

  #isDue(node: SimNode): boolean {
    if (this.#isSmall) return true;
    return node.index % WATCHED_EVERY === 0 &&
      this.#settled++ % INPUTS_PER_CHECK === 0;
  }
}

/** A node's record of a member, as of the last check. */
interface CheckedRecord {
  /** The engine's own record. A new object means that the member was forgotten meanwhile. */
  readonly record: SwimMember;
  incarnation: number;
  state: NodeStateName;
  address: string;
}

/** Order of states within one incarnation. Dead and left are both final. */
const STATE_RANKS: Readonly<Record<NodeStateName, number>> = {
  alive: 0,
  suspect: 1,
  dead: 2,
  left: 2,
};

/** The node that holds a member table. */
type Owner =
  & Pick<SimNode, "index" | "name" | "isServing">
  & Partial<Pick<SimNode, "engine">>;

/** Rules 1 to 3: what member tables may hold. */
export class TableChecker {
  readonly #indexOf: (name: string) => number | undefined;
  readonly #report: ReportViolation;
  /** The records of the last check, by observer and member name. */
  readonly #held: Map<string, CheckedRecord>[];
  /** The same records in the order of each table, which seldom changes. This saves a look-up. */
  readonly #heldInOrder: CheckedRecord[][];
  /** Highest incarnation that the owner of a name has given itself, across all restarts. */
  readonly #announced: number[];
  readonly #isSampled: boolean;

  /** @param isSampled whether a member may have had other states between two checks */
  constructor(
    nodes: number,
    indexOf: (name: string) => number | undefined,
    report: ReportViolation,
    isSampled = false,
  ) {
    this.#indexOf = indexOf;
    this.#report = report;
    this.#isSampled = isSampled;
    this.#held = Array.from({ length: nodes }, () => new Map());
    this.#heldInOrder = Array.from({ length: nodes }, () => []);
    this.#announced = Array.from({ length: nodes }, () => 0);
  }

  /** Forgets the table of a node that has just started. */
  forget(observer: number): void {
    this.#held[observer]?.clear();
    this.#heldInOrder[observer] = [];
  }

  /** Notes the incarnation that a node gave itself. Call it after each of its inputs. */
  noteOwn(node: Owner, view: Pick<SwimView, "member">): void {
    const own = view.member(node.name)?.incarnation ?? 0;
    const announced = this.#announced[node.index] as number;
    if (own > announced) this.#announced[node.index] = own;
  }

  check(observer: Owner, view: Pick<SwimView, "members">): void {
    const held = this.#held[observer.index] as Map<string, CheckedRecord>;
    const inOrder = this.#heldInOrder[observer.index] as CheckedRecord[];
    let position = 0;
    for (const record of view.members()) {
      let known: CheckedRecord | undefined = inOrder[position];
      if (known?.record !== record) known = held.get(record.name);
      const { incarnation, state, address } = record;
      if (known?.record !== record) {
        held.set(record.name, known = { record, incarnation, state, address });
        this.#checkRecord(observer, record);
      } else if (
        known.state !== state || known.incarnation !== incarnation ||
        known.address !== address
      ) {
        this.#checkOrder(observer, known, record);
        Object.assign(known, { incarnation, state, address });
        this.#checkRecord(observer, record);
      } else if (state !== "alive" && record.name === observer.name) {
        // Our own record may become wrong without a change: when we begin to serve.
        this.#checkRecord(observer, record);
      }
      inOrder[position++] = known;
    }
  }

  #checkOrder(observer: Owner, before: CheckedRecord, after: SwimMember): void {
    if (after.incarnation > before.incarnation) return;
    // Another machine may take a free name; its incarnations start at 1.
    const wasFree = this.#isSampled || STATE_RANKS[before.state] === 2;
    if (wasFree && after.address !== before.address) return;
    if (after.incarnation === before.incarnation) {
      if (after.state === before.state) return;
      if (STATE_RANKS[after.state] > STATE_RANKS[before.state]) return;
    }
    this.#report(
      "never back",
      `${observer.name} held ${after.name} ${before.state}@${before.incarnation}, now ${after.state}@${after.incarnation}`,
    );
  }

  #checkRecord(observer: Owner, record: SwimMember): void {
    const subject = this.#indexOf(record.name);
    if (subject === undefined) {
      this.#report(
        "no inventions",
        `${observer.name} lists ${record.name}, which never existed`,
      );
    } else if (subject === observer.index) {
      // A node that moves has left for a moment.
      const isMoving = record.state === "left" &&
        observer.engine?.state === "leaving";
      if (observer.isServing && record.state !== "alive" && !isMoving) {
        this.#report(
          "self alive",
          `${observer.name} calls itself ${record.state}`,
        );
      }
    } else if (record.incarnation > (this.#announced[subject] as number)) {
      this.#report(
        "owner raises",
        `${observer.name} holds ${record.name} at incarnation ${record.incarnation}, which ${record.name} never took`,
      );
    }
  }
}

/** How long a stream may outlive its limit, ms. */
const STREAM_SLACK_MS = 1_000;
const CLOCKS = ["member_time", "event_time", "query_time"] as const;

/** Rules 7 and 8: clocks, queues and streams. */
class ClockAndLimitChecker {
  /** The largest shares of their limits so far, see `UsedLimits`. */
  #queues = 0;
  #streams = 0;
  readonly #cluster: Cluster;
  readonly #config: SerfConfig;
  readonly #report: ReportViolation;
  readonly #clocks = new Map<SimNode, readonly bigint[]>();
  /** Last instant at which a node was started, paused or resumed, ms. */
  readonly #disturbedMs = new Map<SimNode, number>();

  constructor(cluster: Cluster, report: ReportViolation) {
    this.#cluster = cluster;
    this.#config = cluster.configOf(cluster.node(0));
    this.#report = report;
  }

  get used(): Pick<UsedLimits, "queues" | "streams"> {
    return { queues: this.#queues, streams: this.#streams };
  }

  /** Restarts the time limits of a node's streams, after a change of its process. */
  disturb(node: SimNode): void {
    this.#disturbedMs.set(node, this.#cluster.nowMs);
  }

  forget(node: SimNode): void {
    this.#clocks.delete(node);
  }

  check(node: SimNode, engine: SimEngine): void {
    const stats = engine.stats();
    const clocks = CLOCKS.map((name) => BigInt(stats.get(name) ?? "0"));
    this.#checkClocks(node, clocks);
    const { queueDepthMax } = this.#config;
    const intents = Number(stats.get("intent_queue"));
    const events = Number(stats.get("event_queue"));
    const depths = [
      ["intent", intents, INTENT_QUEUES * queueDepthMax],
      ["event", events, queueDepthMax],
      // A member has one claim at most. A node that has moved also has its departure.
      [
        "swim",
        engine.swim.queueDepth,
        this.#cluster.nodes.length + Number(node.hasLeft),
      ],
    ] as const;
    for (const [queue, depth, limit] of depths) {
      if (queue !== "swim") {
        this.#queues = Math.max(this.#queues, depth / limit);
      }
      if (depth <= limit) continue;
      this.#report(
        "bounded queues",
        `the ${queue} queue of ${node.name} holds ${depth}, at most ${limit} are allowed`,
      );
    }
    this.#checkStreams(node, engine.swim);
  }

  #checkClocks(node: SimNode, clocks: bigint[]): void {
    for (const [i, before] of (this.#clocks.get(node) ?? []).entries()) {
      const time = clocks[i] as bigint;
      if (time >= before) continue;
      this.#report(
        "clocks rise",
        `${CLOCKS[i]} of ${node.name} went from ${before} to ${time}`,
      );
    }
    this.#clocks.set(node, clocks);
  }

  #checkStreams(node: SimNode, swim: SimEngine["swim"]): void {
    const limitMs = streamLifeMs(this.#config) + STREAM_SLACK_MS;
    const disturbedMs = this.#disturbedMs.get(node) ?? 0;
    for (const [id, { startedMs }] of node.streams) {
      if (swim.isLine?.(id)) continue;
      const ageMs = this.#cluster.nowMs - Math.max(startedMs, disturbedMs);
      this.#streams = Math.max(this.#streams, ageMs / limitMs);
      if (ageMs <= limitMs) continue;
      this.#report(
        "streams end",
        `${node.name} keeps stream ${id}, opened at ${startedMs} ms`,
      );
    }
  }
}
