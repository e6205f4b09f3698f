/**
 * The *restored* members: those that a node knew before its restart, and has not met since.
 *
 * A state exchange brings only live members, so a restarted node would forget the members that are
 * down. Once it has tried to rejoin, the member table therefore lists the rest of its snapshot as
 * failed or left. They can be selected, forced to leave and reaped like other members. But the
 * snapshot may be old, so they are never gossiped as left, and do not count as contact with the
 * cluster. A member that was alive causes one event, once another member confirms that it is gone.
 *
 * A node that is alone cannot tell who is down, and its clock may be wrong. So the first peer's
 * state decides what is stored or removed:
 *
 * | By the snapshot, the member                | It                                                |
 * | ------------------------------------------ | ------------------------------------------------- |
 * | was alive                                  | has failed now, or left if the peer says so       |
 * | failed or left, and its timeout still runs | stays so, unless the peer knows of a later change |
 * | is past its timeout                        | is removed, unless the peer has seen it fail      |
 *
 * If we were down for longer than `reconnect_timeout`, all members that the peer does not list are
 * removed.
 */

import {
  formatEndpoint,
  formatIp,
  parseIp,
  splitHostPort,
} from "../../kit/address.ts";
import type { NodeState } from "../../wire/messages.ts";
import type { LeaveIntent } from "../../wire/serf_messages.ts";
import type { SerfBase } from "../base.ts";
import type { RecentIntents } from "./intent.ts";
import type { Member } from "./member.ts";

export interface RestoredMember {
  /** Its status is `failed` or `left`. */
  readonly member: Member;
  /** When it failed or left; when we listed it, if the snapshot has no time, ms. */
  readonly goneMs: number;
  /** Whether we last saw it alive, so that it may only be restarting too. */
  readonly wasAlive: boolean;
}

/** The snapshot operations that restored members need. */
export interface SnapshotMembers {
  /** Whether we were last in the cluster more than `reconnect_timeout` ago, by the wall clock. */
  readonly isOld: boolean;
  /** The names of its members. */
  names(): readonly string[];
  /** `undefined` if the snapshot does not have the member, or no address for it. */
  member(name: string): RestoredMember | undefined;
  /** Whether it has the member, and was written before that time of the member clock. */
  predates(name: string, ltime: bigint): boolean;
  /** The members that have left within `tombstone_timeout`, and when, ms. */
  leftSince(): Iterable<[string, number]>;
  /** The other members, each with the time of our start, ms. */
  expectedSince(): Iterable<[string, number]>;
  /** Records a member as failed since that time, unless the snapshot has a time of its failure. */
  recordAbsent(restored: RestoredMember): void;
  /** Notes that a peer lists a member as left, which is newer than what the snapshot says. */
  leftElsewhere(name: string): void;
  /** Records that a member has left now, whatever the snapshot says about it. */
  recordLeft(member: Member): void;
  /** Removes a member that is not expected back, because it was reaped or forced to leave. */
  remove(name: string): void;
  /** Notes that we are in the cluster now. */
  recordRunning(): void;
}

/** What restored members need from the member table. */
interface Table {
  /** Whether this process has met a member. */
  has(name: string): boolean;
  isAliveAt(address: string): boolean;
  readonly intents: Pick<RecentIntents, "get" | "names">;
  onChange(name: string): void;
}

export class RestoredMembers {
  readonly #core: SerfBase;
  readonly #snapshot: SnapshotMembers;
  readonly #table: Table;
  readonly #listed = new Map<string, RestoredMember>();
  #phase: "starting" | "alone" | "rejoined" = "starting";
  /** If the snapshot was old, the members that the first peer listed although they are down. */
  #listedByPeer: ReadonlySet<string> | undefined;

  constructor(core: SerfBase, snapshot: SnapshotMembers, table: Table) {
    this.#core = core;
    this.#snapshot = snapshot;
    this.#table = table;
  }

  /** The members that are listed, by name. */
  get listed(): ReadonlyMap<string, RestoredMember> {
    return this.#listed;
  }

  /**
   * If the snapshot is old, lists its members before the first state exchange. After a long power
   * cut, the nodes then keep the members that stay off for each other.
   */
  start(): void {
    if (this.#snapshot.isOld) this.listAlone();
  }

  /** Lists the members, because no peer has answered. The snapshot stays as it is. */
  listAlone(): void {
    if (this.#phase !== "starting") return;
    this.#phase = "alone";
    for (const stored of this.#stored()) {
      if (!this.#isExpired(stored)) this.#set(stored);
    }
  }

  /** Call this after each state that a peer has sent. The first decides, by the table above. */
  rejoin(): void {
    if (this.#phase === "rejoined") return;
    this.#phase = "rejoined";
    const snapshot = this.#snapshot;
    const { intents } = this.#table;
    const { nowMs } = this.#core;
    const { isOld } = snapshot;
    if (isOld) this.#listedByPeer = new Set(intents.names());
    snapshot.recordRunning();
    for (const stored of this.#stored()) {
      const { member } = stored;
      const intent = intents.get(member.name);
      // A peer lists its own restored members with the time 0. That is only an old record too, and
      // nodes that restart daily would renew it for each other forever.
      const hasFailedThere = intent?.type === "join" && intent.ltime > 0n;
      const isExpired = this.#isExpired(stored);
      if (hasFailedThere && (isExpired || member.status === "left")) {
        this.#keep({
          ...stored,
          member: { ...member, status: "failed" },
          goneMs: nowMs,
        });
      } else if (isExpired || isOld && intent === undefined) {
        this.remove(member.name);
      } else {
        this.#keep(stored);
      }
    }
  }

  /**
   * Reports the members that we last saw alive, and that a peer has seen fail. Call this after the
   * peer's left members are merged. The time 0 marks its own restored members, which prove nothing.
   */
  confirmFailures(
    statusLTimes: ReadonlyMap<string, bigint>,
    states: readonly NodeState[],
  ): void {
    for (const name of this.#listed.keys()) {
      const member = statusLTimes.get(name) && this.#lastSeenAlive(name);
      if (!member) continue;
      const { state } = states.find(({ node }) => node.name === name) ?? {};
      if (state === "alive" || state === "suspect") continue;
      // The snapshot records the event, so that it is not repeated.
      this.#core.deliver({ type: "member-failed", members: [member] });
    }
  }

  /**
   * Whether the cluster has forgotten a member while we were down. Other stored files have members
   * too, so it need not be in the snapshot.
   */
  wasForgotten(name: string): boolean {
    return this.#listedByPeer?.has(name) === false && !this.#table.has(name);
  }

  /** Like `MemberTable.awaySince`. */
  *absentSince(status: "failed" | "left"): Generator<[string, number]> {
    if (status === "failed") {
      for (const [name, { member, goneMs }] of this.#listed) {
        if (member.status === "failed") yield [name, goneMs];
      }
      return;
    }
    // Until they are listed, the others count as left, because most of them are about to be met.
    const others = this.#phase === "starting"
      ? this.#snapshot.expectedSince()
      : [];
    for (const absent of [...this.#snapshot.leftSince(), ...others]) {
      if (!this.#table.has(absent[0])) yield absent;
    }
  }

  /** Whether an intent about a member of the snapshot was sent while we were down. */
  hasMissed({ node, ltime }: LeaveIntent): boolean {
    return this.#snapshot.predates(node, ltime);
  }

  /** Notes that this process has met a member. */
  met(name: string): void {
    this.#listed.delete(name);
  }

  /** Notes that a peer lists a member as left. */
  leftElsewhere(name: string): void {
    this.#reportLeave(name);
    this.#snapshot.leftElsewhere(name);
    if (this.#listed.get(name)?.member.status !== "failed") return;
    const stored = this.#snapshot.member(name);
    if (stored === undefined) this.remove(name);
    else this.#set(stored);
  }

  /** Notes that a member was not forced to leave after all, so it is expected back. */
  recordLeft(member: Member): void {
    this.#snapshot.recordLeft(member);
  }

  /** Removes a member that was forced to leave. */
  forceOut(name: string): void {
    this.#reportLeave(name);
    this.remove(name);
  }

  remove(name: string): void {
    this.#snapshot.remove(name);
    if (this.#listed.delete(name)) this.#table.onChange(name);
  }

  /** Removes the members whose timeout has passed. Call it regularly. */
  reap(): void {
    for (const [name, restored] of this.#listed) {
      if (this.#isExpired(restored)) this.remove(name);
    }
    if (this.#phase === "rejoined") this.#snapshot.recordRunning();
  }

  /** A member that is alive by the snapshot. After our own leave, the snapshot no longer changes. */
  #lastSeenAlive(name: string): Member | undefined {
    if (this.#core.state !== "alive" || this.#table.has(name)) return undefined;
    const stored = this.#snapshot.member(name);
    if (!stored?.wasAlive) return undefined;
    // A handler that keeps a pool of addresses would remove the member's successor.
    const { ip, port } = stored.member;
    const isReplaced = this.#table.isAliveAt(formatEndpoint(ip, port));
    return isReplaced ? undefined : stored.member;
  }

  /** Bypasses the snapshot, because the caller records whether the member is expected back. */
  #reportLeave(name: string): void {
    const member = this.#lastSeenAlive(name);
    if (member === undefined) return;
    const { events, nowMs } = this.#core;
    const members = [{ ...member, status: "left" } as const];
    events.deliver({ type: "member-leave", members }, nowMs);
  }

  /** The members of the snapshot that this process has not met. */
  #stored(): RestoredMember[] {
    return this.#snapshot.names().filter((name) => !this.#table.has(name))
      .flatMap((name) => this.#snapshot.member(name) ?? []);
  }

  #keep(restored: RestoredMember): void {
    if (restored.member.status === "failed") {
      this.#snapshot.recordAbsent(restored);
    }
    this.#set(restored);
  }

  #set(restored: RestoredMember): void {
    const { name } = restored.member;
    this.#listed.set(name, restored);
    this.#table.onChange(name);
  }

  #isExpired({ member, goneMs }: RestoredMember): boolean {
    const { config, nowMs } = this.#core;
    const timeoutMs = member.status === "left"
      ? config.tombstoneTimeoutMs
      : config.reconnectTimeoutMs;
    return nowMs - goneMs > timeoutMs;
  }
}

/** Parses an address of a snapshot; `undefined` if the text is not `ip:port`. */
export function parseAddress(
  text: string,
): Pick<Member, "addr" | "ip" | "port"> | undefined {
  try {
    const { host, port } = splitHostPort(text);
    const addr = parseIp(host);
    if (port === 0 || addr === undefined) return undefined;
    return { addr, ip: formatIp(addr), port };
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
