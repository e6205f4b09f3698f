/**
 * The table of members: lookup by name, probe order, random selection, counts. Dead and left
 * members stay for a while, so that their death can be gossiped and refuted.
 */

import { Budget } from "../../kit/budget.ts";
import { putNewest } from "../../kit/newest.ts";
import type { Random } from "../../kit/random.ts";
import type { NodeStateName } from "../../wire/messages.ts";
import { type Descriptor, type KnownMember, Member } from "./member.ts";
import { HashRing, type ReadonlyHashRing } from "../ring/hash_ring.ts";

/** Limits prompts to refute. If one is skipped, a later push/pull causes another. */
const PROMPTS = { perSecond: 32, burst: 64 };

export class Membership {
  readonly #byName: Map<string, KnownMember>;
  /** All members, in the order in which we probe them. */
  readonly #order: KnownMember[] = [];
  /** The live members, ourselves included. */
  readonly #hashRing: HashRing;
  /** The last incarnations of the members that `forget` has removed. */
  readonly #forgotten = new Forgotten();
  #nodeChanges = 0;
  #suspectCount = 0;
  readonly #prompts = new Budget(PROMPTS);
  readonly #random: Random;
  readonly #ownName: string;
  #nextProbe = 0;
  #self: KnownMember | undefined;

  /**
   * Creates the table.
   *
   * @param echoes whether a member forwards new broadcasts at once, see `hash_ring.ts`
   * @param byName the initial members, which only the simulator passes; see `EngineSeeds.formed`
   */
  constructor(
    random: Random,
    ownName: string,
    echoes: (member: KnownMember) => boolean,
    byName = new Map<string, KnownMember>(),
  ) {
    this.#random = random;
    this.#ownName = ownName;
    this.#hashRing = new HashRing(echoes);
    this.#byName = byName;
    this.#self = byName.get(ownName);
    for (const member of byName.values()) {
      this.#order.push(member);
      this.#hashRing.add(member);
    }
    random.shuffle(this.#order);
  }

  get hashRing(): ReadonlyHashRing {
    return this.#hashRing;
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
    return this.#hashRing.size;
  }

  get suspectCount(): number {
    return this.#suspectCount;
  }

  /** This node's own record, if it is in the table. */
  get self(): KnownMember | undefined {
    return this.#self;
  }

  get(name: string): KnownMember | undefined {
    return this.#byName.get(name);
  }

  all(): readonly KnownMember[] {
    return this.#order;
  }

  /** The last incarnation of a member that `forget` has removed; 0 for any other name. */
  forgottenIncarnation(name: string): number {
    return this.#forgotten.incarnationOf(name);
  }

  /** Charges one prompt to refute to its budget, and returns whether it may be sent. */
  mayPrompt(nowMs: number): boolean {
    return this.#prompts.take(1, nowMs);
  }

  /** Adds a member at a random position of the probe order. */
  add(member: KnownMember): void {
    this.#put(member);
    this.#nodeChanges++;
    this.#forgotten.delete(member.name);
    const index = this.#random.below(this.#order.length + 1);
    const displaced = this.#order[index];
    if (displaced !== undefined) this.#order.push(displaced);
    this.#order[index] = member;
    if (member.isLive) this.#hashRing.add(member);
  }

  /**
   * Returns the writable record of a member. A frozen record, which simulated engines share, is
   * first replaced by a private copy, so use the result instead of the argument from then on.
   */
  writable(member: KnownMember): Member {
    if (!Object.isFrozen(member)) return member as Member;
    const own = Object.assign(new Member(member.node), member);
    this.#put(own);
    this.#order[this.#order.indexOf(member)] = own;
    this.#hashRing.replace(member, own);
    return own;
  }

  #put(member: KnownMember): void {
    this.#byName.set(member.name, member);
    if (member.name === this.#ownName) this.#self = member;
  }

  /** Replaces a member's descriptor. This is the only way to change it. */
  setNode(member: Member, node: Descriptor): void {
    if (member.node !== node) this.#nodeChanges++;
    if (!member.isLive || member.node.packedMeta === node.packedMeta) {
      member.node = node;
      return;
    }
    const hasEchoed = this.#hashRing.echoes(member);
    member.node = node;
    // The meta says whether the member echoes, which decides whose neighbour it is.
    if (this.#hashRing.echoes(member) === hasEchoed) return;
    this.#hashRing.delete(member);
    this.#hashRing.add(member);
  }

  /** The only way to change a member's state. */
  setState(member: Member, state: NodeStateName, nowMs: number): void {
    const wasLive = member.isLive;
    this.#suspectCount += Number(state === "suspect") -
      Number(member.state === "suspect");
    member.state = state;
    member.stateChangedMs = nowMs;
    if (member.isLive === wasLive) return;
    if (wasLive) this.#hashRing.delete(member);
    else this.#hashRing.add(member);
  }

  /**
   * The next member to probe: every live one except ourselves, once per round, in an order that
   * is shuffled after each round. Source: SWIM, section 4.3.
   */
  nextToProbe(): KnownMember | undefined {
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
      this.#forgotten.add(member);
      if (index < nextProbe) this.#nextProbe--;
    }
    this.#order.length = kept;
  }

  /**
   * Picks up to `count` different members at random that pass the filter, never this node. In a
   * large cluster it samples instead of scanning, so the cost is constant if most members pass, but
   * it may return too few. Source: memberlist `kRandomNodes`.
   */
  pick(count: number, accept: (member: KnownMember) => boolean): KnownMember[] {
    const picked: KnownMember[] = [];
    const total = this.#order.length;
    if (total < 3 * count) {
      const candidates = this.#order.filter((member) =>
        accept(member) && member.name !== this.#ownName
      );
      this.#random.shuffle(candidates);
      return candidates.slice(0, count);
    }
    for (let draw = 0; draw < 3 * total && picked.length < count; draw++) {
      const member = this.#order[this.#random.below(total)] as KnownMember;
      const isWanted = accept(member) && member.name !== this.#ownName;
      if (isWanted && !picked.includes(member)) picked.push(member);
    }
    return picked;
  }
}

/** Most forgotten members whose incarnation we keep. Beyond this, the oldest is dropped. */
const FORGOTTEN_MAX = 8_192;

/**
 * The last incarnation of each member that was removed from the table. If such a member returns
 * with a lower incarnation, we send it this number, so that it refutes with a higher one; see
 * `restarted_members.ts`.
 *
 * This matters in two cases. Other members may still remember the departure of a member that
 * rejoins through us. And an alive message about a pruned member may be very old, from a part of
 * the cluster that was cut off.
 */
class Forgotten {
  readonly #incarnations = new Map<string, number>();

  add({ name, incarnation }: KnownMember): void {
    putNewest(this.#incarnations, name, incarnation, FORGOTTEN_MAX);
  }

  /** The last incarnation of a member; 0 if it is unknown. */
  incarnationOf(name: string): number {
    return this.#incarnations.get(name) ?? 0;
  }

  /** Drops the entry of a member that is in the table again. */
  delete(name: string): void {
    if (this.#incarnations.size > 0) this.#incarnations.delete(name);
  }
}
