/**
 * The members of the cluster by name, and how their statuses change.
 *
 *                       join intent
 *                 +-------------------+
 *                 v                   |
 *     (join) -> alive --leave intent--> leaving --gone--> left --> reaped
 *                 |                                        ^
 *                 +--gone--> failed --leave intent---------+
 *                              |
 *                              +--> reaped
 *
 *     left, failed --join--> alive
 *
 * *Notifications* come from the SWIM layer: a member has joined, is gone, or has new meta.
 * *Intents* come from members, and count only if their Lamport time is newer than the member's
 * status time. A member that is gone has left if a leave intent came first, or if it told the
 * SWIM layer that it is leaving; otherwise it has failed.
 *
 * A newer leave intent always moves the status time, or it would be passed on forever.
 *
 * Source: serf `serf.go` (handleNodeJoin and its neighbours).
 */

import type { Timer } from "../../kit/deadlines.ts";
import type { JoinTarget } from "../../swim/engine.ts";
import type { NodeDescriptor } from "../../wire/messages.ts";
import type { LeaveIntent } from "../../wire/serf_messages.ts";
import type { Coordinates } from "../coordinates.ts";
import type { SerfBase } from "../base.ts";
import type { MemberEventType } from "../event.ts";
import { RecentIntents } from "./intent.ts";
import {
  type Member,
  memberOf,
  type MemberStatus,
  nodeAddress,
  nodeFacts,
  STATUS_NUMBERS,
} from "./member.ts";
import { PrunedNames } from "./pruned.ts";

/** Oldest gossip protocol that relays. Source: serf `query.go` (kRandomMembers). */
const RELAY_PROTOCOL_MIN = 5;

/** No leave takes longer, even with the longest waits on a slow network. */
const LEAVE_MAX_MS = 60_000;

/** The metric for the number of members with a status. */
const GAUGES = {
  none: undefined,
  alive: "membersAlive",
  leaving: "membersLeaving",
  left: "membersLeft",
  failed: "membersFailed",
} as const;

/** What to do about an intent: pass on a `new` one; `refute` one that is about us and wrong. */
export type LeaveVerdict = "new" | "known" | "refute";

/** The members that we knew before our start, as the snapshot remembers them. */
export interface EarlierMembers {
  /** As `Roster.awaySince`. It may also name members of the roster, which knows better. */
  awaySince(): Iterable<[string, number]>;
  /** A member that is gone was forced to leave, so it is not expected back. */
  forcedOut(name: string): void;
  /** Another member lists this one as left, and knows more about it than we do. */
  leftElsewhere(name: string): void;
}

/** A member that may be changed. Simulations have very many of these, so it must stay small. */
export class Row {
  /** Tells the compiler that a `KnownRow` is none of these. */
  declare protected readonly isOwn: true;
  /** The time of the newest intent about it that counted. */
  statusLTime = 0n;
  /** When it got its status, as far as we know. */
  statusMs = 0;
  status: MemberStatus = "none";
  constructor(public node: NodeDescriptor) {}
}

/** The same for all who only read it. Simulated nodes share some, which are frozen. */
export type KnownRow = Readonly<Row>;

export class Roster {
  readonly #core: SerfBase;
  readonly #coordinates: Coordinates;
  readonly intents = new RecentIntents();
  readonly pruned = new PrunedNames();
  /** Absent without a snapshot. */
  earlier: EarlierMembers | undefined;
  readonly #rows: Map<string, KnownRow>;
  /** Exactly the rows with these statuses, and since when each is gone, in that order. */
  readonly #gone = {
    failed: new Map<KnownRow, number>(),
    left: new Map<KnownRow, number>(),
  };
  /** Names of the members that were forced to leave after they had failed or left. */
  readonly #forcedOut = new Set<string>();
  /** Leaving members that will be erased, with the time when that is due. */
  readonly #prunes = new Map<string, Timer>();
  /** The result of `members` until a member changes, or the memory is needed. */
  #list: WeakRef<readonly Member[]> | undefined;
  /** The wraps of the member clock that we have taken into account. */
  #wraps = 0;
  /** Counts every change of a member, also those without an event. */
  changes = 0;
  /** See `takeChanged`; absent before its first call. */
  #changed: Set<string> | undefined;

  /**
   * @param coordinates forgets each member that is erased here
   * @param rows may have members from the start, see `SerfSeeds.formedRows`
   */
  constructor(
    core: SerfBase,
    coordinates: Coordinates,
    rows = new Map<string, KnownRow>(),
  ) {
    this.#rows = rows;
    if (rows.size > 0) core.metrics.membersAlive.set(rows.size);
    this.#core = core;
    this.#coordinates = coordinates;
  }

  // --- Views ----------------------------------------------------------------

  /** Members of every status. */
  get size(): number {
    return this.#rows.size;
  }

  /**
   * The names of the members that have changed since the last call, forgotten ones included.
   * They are collected from the first call on: simulated nodes need none.
   */
  takeChanged(): ReadonlySet<string> {
    const changed = this.#changed;
    if (changed?.size !== 0) this.#changed = new Set();
    return changed ?? new Set();
  }

  get failedCount(): number {
    return this.#gone.failed.size;
  }

  get leftCount(): number {
    return this.#gone.left.size;
  }

  has(name: string): boolean {
    return this.#rows.has(name);
  }

  member(name: string): Member | undefined {
    const row = this.#rows.get(name);
    return row && memberOf(row.node, row.status);
  }

  /** What we know of a member: how it was announced last, and since when it has its status. */
  row(name: string): KnownRow | undefined {
    return this.#rows.get(name);
  }

  /** Members of every status, sorted by name. The same array until one changes. */
  members(): readonly Member[] {
    const known = this.#list?.deref();
    if (known !== undefined) return known;
    const list = [...this.#rows.values()]
      .map((row) => memberOf(row.node, row.status))
      .sort((a, b) => a.name < b.name ? -1 : 1);
    this.#list = new WeakRef(list);
    return list;
  }

  /**
   * Status times of every member, for a push/pull. For a leaving member, this is the time
   * before its leave. A status time implies a join at that time, and a member that has yet to
   * receive the intent would then ignore it, and later show the leaving member as failed.
   */
  statusLTimes(): Map<string, bigint> {
    const ltimes = new Map<string, bigint>();
    for (const [name, { status, statusLTime }] of this.#rows) {
      const isTooLate = status === "leaving" && statusLTime > 0n;
      ltimes.set(name, isTooLate ? statusLTime - 1n : statusLTime);
    }
    return ltimes;
  }

  /** The addresses of all members as `ip:port`, in no order. */
  *addresses(): Iterable<string> {
    for (const { node } of this.#rows.values()) yield nodeAddress(node);
  }

  /** The member at an address, `ip:port`; of several, a live one. */
  rowAt(address: string): KnownRow | undefined {
    let found: KnownRow | undefined;
    for (const row of this.#rows.values()) {
      if (nodeAddress(row.node) !== address) continue;
      if (row.status === "alive") return row;
      found = row;
    }
    return found;
  }

  goneForMs(name: string, nowMs: number): number | undefined {
    const row = this.#rows.get(name);
    const goneMs = row && this.#goneMs(row);
    return goneMs === undefined ? undefined : nowMs - goneMs;
  }

  leftNames(): string[] {
    return [...this.#gone.left.keys()].map(({ node }) => node.name);
  }

  /**
   * The members that have failed or left, and may come back: a leave is often the first half of
   * a restart. Only a forced leave says that a member is gone for good.
   *
   * @returns their names, and since when each is gone, ms
   */
  *awaySince(status: "failed" | "left"): Generator<[string, number]> {
    for (const [{ node: { name } }, goneMs] of this.#gone[status]) {
      if (!this.#forcedOut.has(name)) yield [name, goneMs];
    }
    if (status === "failed") return;
    // These count as left, which keeps the wait short: they may have been retired meanwhile.
    for (const [name, goneMs] of this.earlier?.awaySince() ?? []) {
      if (!this.#rows.has(name)) yield [name, goneMs];
    }
  }

  hasOthersAlive(): boolean {
    for (const [name, { status }] of this.#rows) {
      if (status === "alive" && name !== this.#core.name) return true;
    }
    return false;
  }

  /** Where the failed members were, those that failed first at the front. */
  failedTargets(): JoinTarget[] {
    return [...this.#gone.failed.keys()].map(({ node }) => ({
      name: node.name,
      address: nodeAddress(node),
    }));
  }

  /** How many members have neither failed nor left. */
  get upCount(): number {
    return this.#rows.size - this.failedCount - this.leftCount;
  }

  /** Their names, in no order. */
  *upNames(): Generator<string> {
    for (const [name, { status }] of this.#rows) {
      if (status !== "failed" && status !== "left") yield name;
    }
  }

  /** Picks random members that can relay a message. @returns their addresses as `ip:port` */
  pickRelays(count: number): string[] {
    const { random, name: own } = this.#core;
    const able: NodeDescriptor[] = [];
    for (const [name, { node, status }] of this.#rows) {
      const protocolMax = node.vsn[1] ?? 0;
      if (status !== "alive" || name === own) continue;
      if (protocolMax >= RELAY_PROTOCOL_MIN) able.push(node);
    }
    random.shuffle(able);
    return able.slice(0, count).map(nodeAddress);
  }

  // --- Notifications of the SWIM layer --------------------------------------

  /** A member has joined, for the first time or again. */
  joined(node: NodeDescriptor): void {
    const core = this.#core;
    this.pruned.delete(node.name);
    const known = this.#change(node.name);
    const row = known ?? new Row(node);
    if (known === undefined) {
      this.#rows.set(node.name, row);
      const intent = this.intents.get(node.name);
      row.statusLTime = intent?.ltime ?? 0n;
      this.#become(row, intent?.type === "leave" ? "leaving" : "alive");
    } else {
      const hasFlapped = row.status === "failed" &&
        core.nowMs - row.statusMs < core.config.flapTimeoutMs;
      if (hasFlapped) core.metrics.memberFlap.add();
      row.node = node;
      this.#become(row, "alive");
    }
    this.#checkTags(node);
    core.metrics.memberJoin.add();
    this.#log("EventMemberJoin", row);
    this.#deliver("member-join", row);
  }

  /**
   * A member is gone; its intents decide whether it has left or failed. @param hasLeft whether
   * it has told the SWIM layer that it is leaving, which counts like one
   */
  gone(name: string, hasLeft = false): void {
    const core = this.#core;
    const row = this.#change(name);
    if (row === undefined) return;
    if (row.status === "leaving" || (row.status === "alive" && hasLeft)) {
      this.#become(row, "left");
      core.metrics.memberLeft.add();
      this.#log("EventMemberLeave", row);
      this.#deliver("member-leave", row);
    } else if (row.status === "alive") {
      this.#become(row, "failed");
      core.metrics.memberFailed.add();
      this.#log("EventMemberFailed", row);
      this.#deliver("member-failed", row);
    } else {
      core.log("WARN", `Bad state when leave: ${STATUS_NUMBERS[row.status]}`);
    }
  }

  updated(node: NodeDescriptor): void {
    const core = this.#core;
    const row = this.#change(node.name);
    if (row === undefined) return;
    row.node = node;
    this.#noteChange(row);
    this.#checkTags(node);
    core.metrics.memberUpdate.add();
    core.log("INFO", `EventMemberUpdate: ${node.name}`);
    this.#deliver("member-update", row);
  }

  // --- Intents --------------------------------------------------------------

  /**
   * A member has joined, which also corrects a wrong leave intent. @returns whether the intent
   * is new, and so may be passed on
   */
  joinIntent(name: string, ltime: bigint): boolean {
    this.#core.clock.witness(ltime);
    const isNew = this.#applyJoin(name, ltime);
    this.#followClock();
    return isNew;
  }

  #applyJoin(name: string, ltime: bigint): boolean {
    const known = this.#rows.get(name);
    if (known === undefined) {
      return this.intents.upsert(name, "join", ltime, this.#core.nowMs);
    }
    if (ltime <= known.statusLTime) return false;
    const row = this.#change(name) as Row;
    row.statusLTime = ltime;
    if (row.status === "leaving") this.#become(row, "alive");
    return true;
  }

  /** Handles an intent that a member is leaving, from itself or another member. */
  leaveIntent(intent: Omit<LeaveIntent, "kind">): LeaveVerdict {
    const row = this.#rows.get(intent.node);
    const wasGone = row === undefined || this.#goneMs(row) !== undefined;
    const verdict = this.#takeLeave(intent);
    // A member that is gone sends nothing, so this intent is from another one.
    if (wasGone && verdict === "new") {
      if (this.#rows.has(intent.node)) this.#forcedOut.add(intent.node);
      this.earlier?.forcedOut(intent.node);
    }
    return verdict;
  }

  #takeLeave(intent: Omit<LeaveIntent, "kind">): LeaveVerdict {
    this.#core.clock.witness(intent.ltime);
    const verdict = this.#applyLeave(intent);
    this.#followClock();
    return verdict;
  }

  #applyLeave(intent: Omit<LeaveIntent, "kind">): LeaveVerdict {
    const core = this.#core;
    const { node: name, ltime, prune } = intent;
    const row = this.#change(name);
    if (row === undefined) {
      // Copies of the intent that has removed a member say nothing about its next life.
      const isNew = !this.pruned.isKnown(name, ltime) &&
        this.intents.upsert(name, "leave", ltime, core.nowMs);
      return isNew ? "new" : "known";
    }
    if (ltime <= row.statusLTime) return "known";
    if (name === core.name && core.state === "alive") {
      core.log("DEBUG", "Refuting an older leave intent");
      return "refute";
    }
    row.statusLTime = ltime;
    switch (row.status) {
      case "none":
        return "known";
      case "alive":
        this.#become(row, "leaving");
        break;
      case "failed":
        this.#become(row, "left");
        this.#log("EventMemberLeave (forced)", row);
        this.#deliver("member-leave", row);
        break;
      case "leaving":
      case "left":
        break;
    }
    if (prune) this.#prune(row);
    return "new";
  }

  /**
   * Another member lists this one as left. If it has left here too, its status time must not
   * rise, or a forced leave that is sent soon after would seem old. One that we do not know was
   * gone before we joined. If it appears, it has returned.
   *
   * @param ltime just after the status time of the other side
   */
  leftElsewhere(node: string, ltime: bigint): LeaveVerdict {
    const row = this.#rows.get(node);
    if (row?.status === "left") return "known";
    if (row !== undefined) {
      return this.#takeLeave({ ltime, node, prune: false });
    }
    this.#core.clock.witness(ltime);
    this.earlier?.leftElsewhere(node);
    this.intents.upsert(node, "left", ltime, this.#core.nowMs);
    this.#followClock();
    return "known";
  }

  /** After a wrap of the clock, the old status times would hide all new intents. */
  #followClock(): void {
    const { wraps } = this.#core.clock;
    if (wraps === this.#wraps) return;
    this.#wraps = wraps;
    for (const name of this.#rows.keys()) {
      (this.#change(name) as Row).statusLTime = 0n;
    }
    this.intents.clear();
    this.pruned.clear();
  }

  // --- Forgetting -----------------------------------------------------------

  /**
   * Erases a member. One that is leaving may finish first, for the longest time that a leave
   * takes. So the application hears that it left before it hears that it was reaped.
   */
  #prune(row: KnownRow): void {
    const { config, deadlines, nowMs } = this.#core;
    const { name } = row.node;
    if (row.status !== "leaving") {
      this.#pruneNow(row);
    } else if (!this.#prunes.has(name)) {
      const leaveMs = config.broadcastTimeoutMs + config.leavePropagateDelayMs;
      const timer = deadlines.add(nowMs + leaveMs, () => {
        this.#prunes.delete(name);
        const row = this.#rows.get(name);
        if (row !== undefined) this.#pruneNow(row);
      });
      this.#prunes.set(name, timer);
    }
  }

  #pruneNow(row: KnownRow): void {
    this.#log("EventMemberReap (forced)", row);
    this.pruned.add(row.node.name, row.statusLTime, this.#core.nowMs);
    this.#erase(row);
  }

  /** Forgets members that failed or left long ago, and old intents. */
  reap(): void {
    const { config, nowMs } = this.#core;
    this.#reapOf("failed", config.reconnectTimeoutMs);
    this.#reapOf("left", config.tombstoneTimeoutMs);
    this.intents.expire(config.recentIntentTimeoutMs, nowMs);
    this.pruned.expire(config.tombstoneTimeoutMs, nowMs);
    this.#mendLeaving();
  }

  /**
   * Calls members alive again that never finish their leave. A leave of an earlier life can
   * come back in an exchange of state, and the member may not hear of it, and so not refute.
   * But the SWIM layer says when a member is gone, and a real leave takes seconds.
   */
  #mendLeaving(): void {
    const core = this.#core;
    if (core.metrics.membersLeaving.value === 0) return;
    for (const row of this.#rows.values()) {
      const isStuck = row.status === "leaving" &&
        row.node.name !== core.name && core.nowMs - row.statusMs > LEAVE_MAX_MS;
      if (!isStuck) continue;
      const { name } = row.node;
      core.log("INFO", `${name} has not left, and is alive again`);
      this.#become(this.#change(name) as Row, "alive");
    }
  }

  #reapOf(status: "failed" | "left", timeoutMs: number): void {
    const core = this.#core;
    for (const [row, goneMs] of this.#gone[status]) {
      if (core.nowMs - goneMs <= timeoutMs) continue;
      core.log("INFO", `EventMemberReap: ${row.node.name}`);
      this.#erase(row);
    }
  }

  #erase(row: KnownRow): void {
    this.#rows.delete(row.node.name);
    this.#forcedOut.delete(row.node.name);
    this.#noteChange(row);
    this.#countStatus(row.status, -1);
    this.#gone.failed.delete(row);
    this.#gone.left.delete(row);
    this.#cancelPrune(row);
    this.#coordinates.forget(row.node.name);
    this.#deliver("member-reap", row);
  }

  /** When a member failed or left; `undefined` if it has not. */
  #goneMs(row: KnownRow): number | undefined {
    return this.#gone.failed.get(row) ?? this.#gone.left.get(row);
  }

  /** The row of a member, to be changed; of a frozen one, a copy takes its place. */
  #change(name: string): Row | undefined {
    const row = this.#rows.get(name);
    if (row === undefined || !Object.isFrozen(row)) {
      return row as Row | undefined;
    }
    const own = Object.assign(new Row(row.node), row);
    this.#rows.set(name, own);
    return own;
  }

  #noteChange({ node }: KnownRow): void {
    this.changes++;
    this.#changed?.add(node.name);
    this.#list = undefined;
  }

  /** Changes the status of a member. Nothing else may. */
  #become(row: Row, status: MemberStatus): void {
    const { nowMs } = this.#core;
    const goneMs = this.#goneMs(row);
    if (status !== row.status) {
      this.#countStatus(row.status, -1);
      this.#countStatus(status, 1);
      row.statusMs = nowMs;
    }
    row.status = status;
    this.#noteChange(row);
    this.#gone.failed.delete(row);
    this.#gone.left.delete(row);
    // A failed member that is forced to leave is gone since its failure.
    if (status === "failed" || status === "left") {
      this.#gone[status].set(row, goneMs ?? nowMs);
    }
    if (status === "alive") this.#cancelPrune(row);
    if (status !== "left") this.#forcedOut.delete(row.node.name);
  }

  #countStatus(status: MemberStatus, change: 1 | -1): void {
    const key = GAUGES[status];
    if (key === undefined) return;
    const gauge = this.#core.metrics[key];
    gauge.set(gauge.value + change);
  }

  #cancelPrune(row: KnownRow): void {
    if (this.#prunes.size === 0) return;
    const timer = this.#prunes.get(row.node.name);
    if (timer === undefined) return;
    timer.close();
    this.#prunes.delete(row.node.name);
  }

  #checkTags(node: NodeDescriptor): void {
    const { tagsError, ip } = nodeFacts(node);
    if (tagsError === undefined) return;
    this.#core.log("ERR", `${tagsError.detail} (member ${node.name} at ${ip})`);
  }

  #log(what: string, row: KnownRow): void {
    const core = this.#core;
    if (!core.isLogged("INFO")) return;
    core.log("INFO", `${what}: ${row.node.name} ${nodeFacts(row.node).ip}`);
  }

  #deliver(type: MemberEventType, row: KnownRow): void {
    const member = memberOf(row.node, row.status);
    this.#core.deliver({ type, members: [member] });
  }
}
