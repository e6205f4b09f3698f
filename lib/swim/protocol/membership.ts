/**
 * The table of members: lookup by name, probe order, random selection, counts. Dead and left
 * members stay for a while, so that their death can be gossiped and refuted.
 */

import { assert, defined } from "../../kit/assert.ts";
import type { Random } from "../../kit/random.ts";
import type { NodeDescriptor } from "../../wire/messages.ts";
import type { Hooks } from "./hooks.ts";
import {
  Descriptor,
  isOlder,
  type MemberFields,
  SwimRecord,
} from "./member.ts";

type TableListener = Pick<Hooks, "onLiveChange" | "onForgotten">;

export class Membership {
  readonly #byName: Map<string, SwimRecord>;
  /** All members, in the order in which we probe them. */
  readonly #order: SwimRecord[];
  readonly #random: Random;
  readonly #ownName: string;
  readonly #listener: TableListener;
  readonly #shared: SharedMembers;
  #nodeChanges = 0;
  #liveCount: number;
  #suspectCount = 0;
  #nextProbe = 0;
  #self: SwimRecord | undefined;

  constructor(
    random: Random,
    ownName: string,
    listener: TableListener,
    shared: SharedMembers = {},
  ) {
    this.#random = random;
    this.#ownName = ownName;
    this.#listener = listener;
    this.#shared = shared;
    this.#byName = shared.preformedMembers ?? new Map();
    this.#self = this.#byName.get(ownName);
    this.#order = [...this.#byName.values()];
    this.#liveCount = this.#order.length;
    random.shuffle(this.#order);
  }

  /**
   * Grows whenever a member is added or its descriptor changes, so that callers can cache results.
   */
  get nodeChanges(): number {
    return this.#nodeChanges;
  }

  /** Number of all members, including ourselves, dead and left ones. */
  get size(): number {
    return this.#order.length;
  }

  /** Number of alive and suspect members, including ourselves. */
  get liveCount(): number {
    return this.#liveCount;
  }

  get suspectCount(): number {
    return this.#suspectCount;
  }

  /** This node's own record, if it is in the table. */
  get self(): SwimRecord | undefined {
    return this.#self;
  }

  get(name: string): SwimRecord | undefined {
    return this.#byName.get(name);
  }

  all(): readonly SwimRecord[] {
    return this.#order;
  }

  /** Copies a description whose bytes may be views into a packet. */
  describe(node: NodeDescriptor, port: number): Descriptor {
    return this.#shared.internNode?.(node, port) ?? new Descriptor(node, port);
  }

  /** Adds an alive member at a random position of the probe order, and returns its record. */
  add(node: Descriptor, incarnation: number): SwimRecord {
    const record = new SwimRecord(node, incarnation);
    const member = this.#shared.internMemberEntry?.(record) ?? record;
    this.#put(member);
    const index = this.#random.below(this.#order.length + 1);
    const displaced = this.#order[index];
    if (displaced !== undefined) this.#order.push(displaced);
    this.#order[index] = member;
    this.#nodeChanges++;
    this.#liveCount++;
    this.#listener.onLiveChange(undefined, node);
    return member;
  }

  /** Changes the record of a member that is in the table, and returns the current record. */
  update(name: string, change: Partial<MemberFields>): SwimRecord {
    const member = this.#unshared(name);
    const { node, state, incarnation, isLive } = member;
    Object.assign(member, change);
    assert(
      (member.state === "suspect") === (member.suspicion !== undefined),
      "exactly the suspects have a suspicion",
    );
    assert(
      !isLive || member === this.#self ||
        !isOlder(member.incarnation, incarnation),
      "the incarnation of a live member never goes back",
    );
    this.#nodeChanges += Number(member.node !== node);
    this.#liveCount += Number(member.isLive) - Number(isLive);
    this.#suspectCount += Number(member.state === "suspect") -
      Number(state === "suspect");
    const before = isLive ? node : undefined;
    const after = member.isLive ? member.node : undefined;
    if (before !== after) this.#listener.onLiveChange(before, after);
    return member;
  }

  #unshared(name: string): SwimRecord {
    const member = defined(this.#byName.get(name), "a member to update");
    if (!Object.isFrozen(member)) return member;
    const own = new SwimRecord(member.node, member.incarnation);
    this.#put(own);
    this.#order[this.#order.indexOf(member)] = own;
    return own;
  }

  #put(member: SwimRecord): void {
    this.#byName.set(member.name, member);
    if (member.name === this.#ownName) this.#self = member;
  }

  /**
   * The next member to probe: every live one except ourselves, once per round, in an order that
   * is shuffled after each round. Source: SWIM, section 4.3.
   */
  nextToProbe(): SwimRecord | undefined {
    for (let seen = 0; seen <= this.#order.length; seen++) {
      if (this.#nextProbe >= this.#order.length) {
        this.#random.shuffle(this.#order);
        this.#nextProbe = 0;
      }
      const member = this.#order[this.#nextProbe++];
      if (member?.isLive && member.name !== this.#ownName) return member;
    }
    return undefined;
  }

  /** Forgets members that have been dead or left since before the given instant. */
  forget(beforeMs: number): void {
    const nextProbe = this.#nextProbe;
    let kept = 0;
    for (const [index, member] of this.#order.entries()) {
      if (member.isLive || member.stateChangedMs >= beforeMs) {
        this.#order[kept++] = member;
        continue;
      }
      this.#byName.delete(member.name);
      if (member === this.#self) this.#self = undefined;
      this.#listener.onForgotten(member);
      if (index < nextProbe) this.#nextProbe--;
    }
    this.#order.length = kept;
  }

  /**
   * Picks up to `count` different members at random that pass the filter, never this node. In a
   * large cluster it samples instead of scanning, which is cheap if most members pass. If few do, it
   * gives up after three draws per member, and may return too few. Source: memberlist `kRandomNodes`.
   */
  pick(count: number, accept: (member: SwimRecord) => boolean): SwimRecord[] {
    const picked: SwimRecord[] = [];
    const total = this.#order.length;
    if (total < 3 * count) {
      const candidates = this.#order.filter((member) =>
        accept(member) && member.name !== this.#ownName
      );
      this.#random.shuffle(candidates);
      return candidates.slice(0, count);
    }
    for (let draw = 0; draw < 3 * total && picked.length < count; draw++) {
      const member = this.#order[this.#random.below(total)] as SwimRecord;
      const isWanted = accept(member) && member.name !== this.#ownName;
      if (isWanted && !picked.includes(member)) picked.push(member);
    }
    return picked;
  }
}

/**
 * Lets the tables of many simulated engines share their memory. A shared record is frozen, and a
 * table copies it before the first change. No other file of the engine knows about this.
 */
export interface SharedMembers {
  /** Returns a shared descriptor that equals this description. */
  internNode?(node: NodeDescriptor, port: number): Descriptor;
  /** Returns a shared record that equals this one. */
  internMemberEntry?(record: SwimRecord): SwimRecord;
  /** The members that are alive from the start, this node included. The table takes over the map. */
  readonly preformedMembers?: Map<string, SwimRecord>;
}
