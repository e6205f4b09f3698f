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
 * status Lamport time. A member that is gone has left if a leave intent came first, or if it told
 * the SWIM layer that it is leaving; otherwise it has failed.
 *
 * A newer leave intent always advances the status Lamport time, or it would be rebroadcast forever.
 *
 * Source: serf `serf.go` (handleNodeJoin and the related handlers).
 */

import type { Timer } from "../../kit/deadlines.ts";
import type { JoinTarget } from "../../swim/engine.ts";
import type { NodeDescriptor } from "../../wire/messages.ts";
import type { LeaveIntent } from "../../wire/serf_messages.ts";
import type { Coordinates } from "../coordinates.ts";
import type { SerfBase } from "../base.ts";
import type { MemberEventType } from "../event.ts";
import { RestoredMembers, type SnapshotMembers } from "./restored_members.ts";
import { ForcedOut } from "./forced_out.ts";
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

/** An upper bound on the duration of a leave, even with the longest timeouts on a slow network. */
const LEAVE_MAX_MS = 60_000;

/** The metric for the number of members with a status. */
const GAUGES = {
  alive: "membersAlive",
  leaving: "membersLeaving",
  left: "membersLeft",
  failed: "membersFailed",
} as const;

/**
 * The result of a leave intent. The caller rebroadcasts a `new` intent. `refute` means a false
 * intent about this node, which the caller refutes with a join intent.
 */
export type LeaveIntentResult = "new" | "known" | "refute";

/** The writable record of one member. Simulations have millions of these, so it must stay small. */
export class MemberEntry {
  /** A type brand: a read-only `KnownEntry` cannot be passed as a writable `MemberEntry`. */
  declare protected readonly isOwn: true;
  /**
   * The *status Lamport time*: the Lamport time of the newest intent that was applied to this
   * member.
   */
  statusLTime = 0n;
  /** When it got its status, as far as we know. */
  statusMs = 0;
  status: MemberStatus = "none";
  constructor(public node: NodeDescriptor) {}
}

/**
 * A read-only entry. Simulated nodes share frozen entries, which `#change` copies before a write.
 */
export type KnownEntry = Readonly<MemberEntry>;

export class MemberTable {
  readonly #core: SerfBase;
  readonly #coordinates: Coordinates;
  readonly #intents = new RecentIntents();
  readonly #pruned = new PrunedNames();
  /** Absent without a snapshot. */
  #restored: RestoredMembers | undefined;
  readonly #entries: Map<string, KnownEntry>;
  /**
   * The failed and the left members, each with the time when it failed or left, in the order of
   * insertion.
   */
  readonly #gone = {
    failed: new Map<KnownEntry, number>(),
    left: new Map<KnownEntry, number>(),
  };
  readonly #forcedOut = new ForcedOut();
  /** Leaving members that will be erased, with the time when that is due. */
  readonly #prunes = new Map<string, Timer>();
  /** The cached result of `members`, until a member changes or the array is garbage-collected. */
  #list: WeakRef<readonly Member[]> | undefined;
  /** The member clock's wrap count when we last checked it. */
  #wraps = 0;
  /** The number of members with each status. */
  readonly #counts = { alive: 0, leaving: 0, left: 0, failed: 0 };
  #changes = 0;
  /** See `takeChanged`; absent before its first call. */
  #changed: Set<string> | undefined;

  /**
   * @param coordinates is told to forget each member that is erased here
   * @param entries may have members from the start, see `SerfSeeds.formedRows`
   */
  constructor(
    core: SerfBase,
    coordinates: Coordinates,
    entries = new Map<string, KnownEntry>(),
  ) {
    this.#entries = entries;
    this.#core = core;
    if (entries.size > 0) this.#countStatus("alive", entries.size);
    this.#coordinates = coordinates;
  }

  /** The intents about members that we have not met yet. */
  get intents(): Pick<RecentIntents, "get"> {
    return this.#intents;
  }

  /** The members known only from the snapshot; absent without a snapshot. */
  get restored(): RestoredMembers | undefined {
    return this.#restored;
  }

  /** Counts every change of a member, also those without an event. */
  get changes(): number {
    return this.#changes;
  }

  // --- Views ----------------------------------------------------------------

  /** The number of members of any status, excluding restored members. */
  get size(): number {
    return this.#entries.size;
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

  /** Marks a member as changed when the change is visible only in views. */
  touch(name: string): void {
    this.#changed?.add(name);
  }

  get failedCount(): number {
    return this.#gone.failed.size;
  }

  get leftCount(): number {
    return this.#gone.left.size;
  }

  /** Whether this process has met a member. A restored member does not count. */
  has(name: string): boolean {
    return this.#entries.has(name);
  }

  member(name: string): Member | undefined {
    const entry = this.#entries.get(name);
    if (entry === undefined) return this.#restored?.listed.get(name)?.member;
    return memberOf(entry.node, entry.status);
  }

  /** The status that `member` would return, at less cost. */
  statusOf(name: string): MemberStatus | undefined {
    return (this.#entries.get(name) ?? this.member(name))?.status;
  }

  /** The entry of a member: its last descriptor, its status, and since when it has that status. */
  entry(name: string): KnownEntry | undefined {
    return this.#entries.get(name);
  }

  /** Members of every status, sorted by name. The same array until one changes. */
  members(): readonly Member[] {
    const known = this.#list?.deref();
    if (known !== undefined) return known;
    const list = [...this.#entries.values()]
      .map((entry) => memberOf(entry.node, entry.status))
      .concat(
        [...this.#restored?.listed.values() ?? []].map(({ member }) => member),
      )
      .sort((a, b) => a.name < b.name ? -1 : 1);
    this.#list = new WeakRef(list);
    return list;
  }

  /**
   * Status Lamport times of every member, for a push/pull. For a leaving member, this is the time
   * before its leave. Each entry implies a join at that time, and a member that has yet to receive
   * the intent would then ignore it, and later show the leaving member as failed.
   */
  statusLTimes(): Map<string, bigint> {
    const ltimes = new Map<string, bigint>();
    for (const [name, { status, statusLTime }] of this.#entries) {
      const isTooLate = status === "leaving" && statusLTime > 0n;
      // The first member of a cluster has the time 0, with which it would pass for a restored one.
      const ltime = status === "failed" ? statusLTime || 1n : statusLTime;
      ltimes.set(name, isTooLate ? ltime - 1n : ltime);
    }
    // If a peer pruned a restored member while we were down, time 0 makes it repeat the prune
    // intent.
    for (const name of this.#restored?.listed.keys() ?? []) {
      ltimes.set(name, 0n);
    }
    return ltimes;
  }

  /** The addresses of all members as `ip:port`, in no order. */
  *addresses(): Iterable<string> {
    for (const { node } of this.#entries.values()) yield nodeAddress(node);
  }

  /**
   * The member at an `ip:port` address. If several members have that address, a live member is
   * preferred.
   */
  entryAt(address: string): KnownEntry | undefined {
    let found: KnownEntry | undefined;
    for (const entry of this.#entries.values()) {
      if (nodeAddress(entry.node) !== address) continue;
      if (entry.status === "alive") return entry;
      found = entry;
    }
    return found;
  }

  goneForMs(name: string, nowMs: number): number | undefined {
    const entry = this.#entries.get(name);
    const goneMs = entry
      ? this.#goneMs(entry)
      : this.#restored?.listed.get(name)?.goneMs;
    return goneMs === undefined ? undefined : nowMs - goneMs;
  }

  leftNames(): string[] {
    return [...this.#gone.left.keys()].map(({ node }) => node.name);
  }

  /**
   * The *absent* members, which have failed or left, and may come back: a leave is often the first
   * half of a restart. Only a forced leave says that a member is gone permanently.
   *
   * @returns their names, and since when each is gone, ms
   */
  *awaySince(status: "failed" | "left"): Generator<[string, number]> {
    for (const [{ node: { name } }, goneMs] of this.#gone[status]) {
      if (!this.#forcedOut.has(name)) yield [name, goneMs];
    }
    yield* this.#restored?.absentSince(status) ?? [];
  }

  /** Gives the member table the members from before our start. */
  restoreFrom(snapshot: SnapshotMembers): void {
    this.#restored = new RestoredMembers(this.#core, snapshot, {
      has: (name) => this.has(name),
      isAliveAt: (address) => this.entryAt(address)?.status === "alive",
      intents: this.#intents,
      onChange: (name) => {
        this.touch(name);
        this.#noteListChange();
      },
    });
  }

  /** Whether a member was removed by a forced leave with `prune`. */
  isPruned(name: string): boolean {
    return this.#pruned.has(name);
  }

  get hasPruned(): boolean {
    return this.#pruned.size > 0;
  }

  /**
   * The intent that pruned a member, if a peer that lists it with this status Lamport time missed
   * it.
   */
  missedPrune(name: string, statusLTime: bigint): LeaveIntent | undefined {
    return this.#pruned.missedIntent(name, statusLTime);
  }

  hasOthersAlive(): boolean {
    for (const [name, { status }] of this.#entries) {
      if (status === "alive" && name !== this.#core.name) return true;
    }
    return false;
  }

  /** The addresses of the failed members, in the order in which they failed. */
  failedTargets(): JoinTarget[] {
    return [...this.#gone.failed.keys()].map(({ node }) => ({
      name: node.name,
      address: nodeAddress(node),
    }));
  }

  get aliveCount(): number {
    return this.#counts.alive;
  }

  /** How many members have neither failed nor left. */
  get upCount(): number {
    return this.#entries.size - this.failedCount - this.leftCount;
  }

  /** The names of the members that have neither failed nor left, in no order. */
  *upNames(): Generator<string> {
    for (const [name, { status }] of this.#entries) {
      if (status !== "failed" && status !== "left") yield name;
    }
  }

  /**
   * Picks random members that can relay a message.
   *
   * @returns their addresses as `ip:port`
   */
  pickRelays(count: number): string[] {
    const { random, name: own } = this.#core;
    const able: NodeDescriptor[] = [];
    for (const [name, { node, status }] of this.#entries) {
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
    this.#pruned.delete(node.name);
    this.#restored?.met(node.name);
    const known = this.#change(node.name);
    const entry = known ?? new MemberEntry(node);
    if (known === undefined) {
      this.#entries.set(node.name, entry);
      const intent = this.#intents.get(node.name);
      entry.statusLTime = intent?.ltime ?? 0n;
      this.#become(entry, intent?.type === "leave" ? "leaving" : "alive");
    } else {
      const hasFlapped = entry.status === "failed" &&
        core.nowMs - entry.statusMs < core.config.flapTimeoutMs;
      if (hasFlapped) core.metrics.memberFlap.add();
      entry.node = node;
      this.#become(entry, "alive");
    }
    this.#checkTags(node);
    core.metrics.memberJoin.add();
    this.#log("EventMemberJoin", entry);
    this.#deliver("member-join", entry);
  }

  /**
   * Handles a member that the SWIM layer reports as gone. It has left if a leave intent came first;
   * otherwise it has failed.
   *
   * @param hasLeft whether it announced its departure to the SWIM layer, which counts as an intent
   */
  gone(name: string, hasLeft = false): void {
    const core = this.#core;
    const entry = this.#change(name);
    if (entry === undefined) return;
    if (entry.status === "leaving" || (entry.status === "alive" && hasLeft)) {
      if (entry.status === "alive") {
        this.#forcedOut.handleDeparture(name, this.#intentDueMs);
      }
      this.#become(entry, "left");
      core.metrics.memberLeft.add();
      this.#log("EventMemberLeave", entry);
      this.#deliver("member-leave", entry);
    } else if (entry.status === "alive") {
      this.#become(entry, "failed");
      core.metrics.memberFailed.add();
      this.#log("EventMemberFailed", entry);
      this.#deliver("member-failed", entry);
    } else {
      core.log("WARN", `Bad state when leave: ${STATUS_NUMBERS[entry.status]}`);
    }
  }

  /** Handles the departure of a member that was already gone for us, so it has left only now. */
  departedWhileGone(name: string, incarnation: number): void {
    const entry = this.#entries.get(name);
    const isNew = entry !== undefined &&
      this.#forcedOut.handleDeparture(name, this.#intentDueMs, incarnation);
    if (!isNew || !this.#gone.left.delete(entry)) return;
    this.#gone.left.set(entry, this.#core.nowMs);
    this.#restored?.recordLeft(memberOf(entry.node, "left"));
  }

  /** Until when gossip may bring the intent that belongs to a departure which arrives now. */
  get #intentDueMs(): number {
    return this.#core.nowMs + this.#core.config.broadcastTimeoutMs;
  }

  updated(node: NodeDescriptor): void {
    const core = this.#core;
    const entry = this.#change(node.name);
    if (entry === undefined) return;
    entry.node = node;
    this.#noteChange(entry);
    this.#checkTags(node);
    core.metrics.memberUpdate.add();
    core.log("INFO", `EventMemberUpdate: ${node.name}`);
    this.#deliver("member-update", entry);
  }

  /**
   * Stores a descriptor that differs only in how the same address is encoded. This causes no event.
   */
  replaceNode(node: NodeDescriptor): void {
    const entry = this.#change(node.name);
    if (entry === undefined) return;
    entry.node = node;
    this.#noteChange(entry);
  }

  // --- Intents --------------------------------------------------------------

  /**
   * Handles a join intent. It also makes a member alive again that was wrongly marked as leaving.
   *
   * @returns whether the intent is new, and so may be rebroadcast
   */
  joinIntent(name: string, ltime: bigint): boolean {
    this.#core.clock.witness(ltime);
    const isNew = this.#applyJoin(name, ltime);
    this.#handleClockWrap();
    return isNew;
  }

  #applyJoin(name: string, ltime: bigint): boolean {
    const known = this.#entries.get(name);
    if (known === undefined) {
      return this.#intents.upsert(name, "join", ltime, this.#core.nowMs);
    }
    if (ltime <= known.statusLTime) return false;
    const entry = this.#change(name) as MemberEntry;
    entry.statusLTime = ltime;
    if (entry.status === "leaving") this.#become(entry, "alive");
    return true;
  }

  /** Handles an intent that a member is leaving, from itself or another member. */
  leaveIntent(intent: Omit<LeaveIntent, "kind">): LeaveIntentResult {
    const entry = this.#entries.get(intent.node);
    const wasGone = entry === undefined || this.#goneMs(entry) !== undefined;
    const decision = this.#takeLeave(intent);
    if (wasGone && decision === "new") {
      // The intent of a member that we do not list may be its own.
      const isForced = this.member(intent.node) === undefined ||
        this.#forcedOut.handleIntent(intent, this.#core.nowMs);
      if (isForced) this.#restored?.forceOut(intent.node);
    }
    return decision;
  }

  /** The forced leaves for a push/pull, without those from before a wrap of the clock. */
  forcedLeaves(): LeaveIntent[] {
    const { time } = this.#core.clock;
    return this.#forcedOut.intents().filter(({ ltime }) => ltime < time);
  }

  /**
   * Handles a forced leave in a peer's push/pull state. It counts only if the member is gone, and
   * we know of nothing newer: the peer may have missed the member's return.
   */
  forcedElsewhere(intent: LeaveIntent): void {
    const entry = this.#entries.get(intent.node);
    if (entry !== undefined) {
      if (this.#goneMs(entry) !== undefined) this.leaveIntent(intent);
    } else if (this.#restored?.hasMissed(intent)) {
      const known = this.#intents.get(intent.node);
      if (known?.type === "join" && known.ltime > intent.ltime) return;
      this.#takeLeave(intent);
      this.#forcedOut.add(intent, this.#core.nowMs);
      this.#restored.forceOut(intent.node);
    }
  }

  #takeLeave(intent: Omit<LeaveIntent, "kind">): LeaveIntentResult {
    this.#core.clock.witness(intent.ltime);
    const decision = this.#applyLeave(intent);
    this.#handleClockWrap();
    return decision;
  }

  #applyLeave(intent: Omit<LeaveIntent, "kind">): LeaveIntentResult {
    const core = this.#core;
    const { node: name, ltime, prune } = intent;
    const entry = this.#change(name);
    if (entry === undefined) {
      // Late copies of the intent that pruned a member must not apply to it when it returns.
      const isNew = !this.#pruned.isKnown(name, ltime) &&
        this.#intents.upsert(name, "leave", ltime, core.nowMs, prune);
      return isNew ? "new" : "known";
    }
    if (ltime <= entry.statusLTime) return "known";
    if (name === core.name && core.state === "alive") {
      core.log("DEBUG", "Refuting an older leave intent");
      return "refute";
    }
    entry.statusLTime = ltime;
    switch (entry.status) {
      case "none":
        return "known";
      case "alive":
        this.#become(entry, "leaving");
        break;
      case "failed":
        this.#become(entry, "left");
        this.#log("EventMemberLeave (forced)", entry);
        this.#deliver("member-leave", entry);
        break;
      case "leaving":
      case "left":
        break;
    }
    if (prune) this.#prune(entry);
    return "new";
  }

  /**
   * Handles a member that a peer's push/pull state lists as left. If it has left here too, its
   * status Lamport time must not rise, or a forced leave that is sent soon after would seem old. If
   * we do not know the member, it left before we joined; should it appear later, it counts as
   * alive.
   *
   * @param ltime one more than the status Lamport time in the peer's state
   */
  leftElsewhere(node: string, ltime: bigint): LeaveIntentResult {
    const entry = this.#entries.get(node);
    if (entry?.status === "left") return "known";
    if (entry !== undefined) {
      return this.#takeLeave({ ltime, node, prune: false });
    }
    this.#core.clock.witness(ltime);
    this.#restored?.leftElsewhere(node);
    this.#intents.upsert(node, "left", ltime, this.#core.nowMs);
    this.#handleClockWrap();
    return "known";
  }

  /** After a wrap of the clock, the old status Lamport times would hide all new intents. */
  #handleClockWrap(): void {
    const { wraps } = this.#core.clock;
    if (wraps === this.#wraps) return;
    this.#wraps = wraps;
    for (const name of this.#entries.keys()) {
      (this.#change(name) as MemberEntry).statusLTime = 0n;
    }
    this.#intents.clear();
    this.#pruned.clear();
  }

  // --- Forgetting -----------------------------------------------------------

  /**
   * Erases a member. A leaving member may finish first, for the longest time that a leave takes. So
   * the application receives the leave event before the reap event.
   */
  #prune(entry: KnownEntry): void {
    const { config, deadlines, nowMs } = this.#core;
    const { name } = entry.node;
    if (entry.status !== "leaving") {
      this.#pruneNow(entry);
    } else if (!this.#prunes.has(name)) {
      const leaveMs = config.broadcastTimeoutMs + config.leavePropagateDelayMs;
      const timer = deadlines.add(nowMs + leaveMs, () => {
        this.#prunes.delete(name);
        const entry = this.#entries.get(name);
        if (entry === undefined) return;
        if (entry.status === "leaving") this.gone(name);
        this.#pruneNow(entry);
      });
      this.#prunes.set(name, timer);
    }
  }

  #pruneNow(entry: KnownEntry): void {
    this.#log("EventMemberReap (forced)", entry);
    const { node: { name: node }, statusLTime: ltime } = entry;
    this.#pruned.add(node, ltime, this.#core.nowMs);
    this.#erase(entry);
    this.#forcedOut.add({ node, ltime, prune: true }, this.#core.nowMs);
  }

  /** Forgets members that failed or left long ago, and old intents. */
  reap(): void {
    const { config, nowMs } = this.#core;
    this.#reapOf("failed", config.reconnectTimeoutMs);
    this.#reapOf("left", config.tombstoneTimeoutMs);
    this.#restored?.reap();
    this.#intents.expire(config.recentIntentTimeoutMs, nowMs);
    this.#pruned.expire(config.tombstoneTimeoutMs, nowMs);
    this.#forcedOut.expire(config.tombstoneTimeoutMs, nowMs);
    this.#resetStuckLeaves();
  }

  /**
   * Marks members as alive again that have been leaving for too long. A push/pull can bring the
   * leave of a member's earlier process, and the member may never receive it, and so not refute it.
   * A real leave takes seconds, and ends when the SWIM layer reports the member as gone.
   */
  #resetStuckLeaves(): void {
    const core = this.#core;
    if (this.#counts.leaving === 0) return;
    for (const entry of this.#entries.values()) {
      const isStuck = entry.status === "leaving" &&
        entry.node.name !== core.name &&
        core.nowMs - entry.statusMs > LEAVE_MAX_MS;
      if (!isStuck) continue;
      const { name } = entry.node;
      core.log("INFO", `${name} has not left, and is alive again`);
      this.#become(this.#change(name) as MemberEntry, "alive");
    }
  }

  #reapOf(status: "failed" | "left", timeoutMs: number): void {
    const core = this.#core;
    for (const [entry, goneMs] of this.#gone[status]) {
      if (core.nowMs - goneMs <= timeoutMs) continue;
      core.log("INFO", `EventMemberReap: ${entry.node.name}`);
      this.#erase(entry);
    }
  }

  #erase(entry: KnownEntry): void {
    this.#entries.delete(entry.node.name);
    this.#forcedOut.delete(entry.node.name);
    this.#noteChange(entry);
    this.#countStatus(entry.status, -1);
    this.#gone.failed.delete(entry);
    this.#gone.left.delete(entry);
    this.#cancelPrune(entry);
    this.#coordinates.forget(entry.node.name);
    this.#deliver("member-reap", entry);
  }

  /** When a member failed or left; `undefined` if it has not. */
  #goneMs(entry: KnownEntry): number | undefined {
    return this.#gone.failed.get(entry) ?? this.#gone.left.get(entry);
  }

  /** The entry of a member, for writing. A frozen, shared entry is first replaced by a copy. */
  #change(name: string): MemberEntry | undefined {
    const entry = this.#entries.get(name);
    if (entry === undefined || !Object.isFrozen(entry)) {
      return entry as MemberEntry | undefined;
    }
    const own = Object.assign(new MemberEntry(entry.node), entry);
    this.#entries.set(name, own);
    return own;
  }

  #noteChange({ node }: KnownEntry): void {
    this.#changed?.add(node.name);
    this.#noteListChange();
  }

  #noteListChange(): void {
    this.#changes++;
    this.#list = undefined;
  }

  /**
   * Changes the status of a member. This is the only place that does, so counts and tables agree.
   */
  #become(entry: MemberEntry, status: MemberStatus): void {
    const { nowMs } = this.#core;
    const goneMs = this.#goneMs(entry);
    if (status !== entry.status) {
      this.#countStatus(entry.status, -1);
      this.#countStatus(status, 1);
      entry.statusMs = nowMs;
    }
    entry.status = status;
    this.#noteChange(entry);
    this.#gone.failed.delete(entry);
    this.#gone.left.delete(entry);
    // A failed member that is forced to leave keeps the time of its failure.
    if (status === "failed" || status === "left") {
      this.#gone[status].set(entry, goneMs ?? nowMs);
    }
    if (status === "alive") this.#cancelPrune(entry);
    if (status !== "left") this.#forcedOut.delete(entry.node.name);
  }

  #countStatus(status: MemberStatus, change: number): void {
    if (status === "none") return;
    this.#counts[status] += change;
    this.#core.metrics[GAUGES[status]].set(this.#counts[status]);
  }

  #cancelPrune(entry: KnownEntry): void {
    if (this.#prunes.size === 0) return;
    const timer = this.#prunes.get(entry.node.name);
    if (timer === undefined) return;
    timer.close();
    this.#prunes.delete(entry.node.name);
  }

  #checkTags(node: NodeDescriptor): void {
    const { tagsError, ip } = nodeFacts(node);
    if (tagsError === undefined) return;
    this.#core.log("ERR", `${tagsError.detail} (member ${node.name} at ${ip})`);
  }

  #log(what: string, entry: KnownEntry): void {
    const core = this.#core;
    if (!core.isLogged("INFO")) return;
    core.log("INFO", `${what}: ${entry.node.name} ${nodeFacts(entry.node).ip}`);
  }

  #deliver(type: MemberEventType, entry: KnownEntry): void {
    const member = memberOf(entry.node, entry.status);
    this.#core.deliver({ type, members: [member] });
  }
}
