/**
 * The table of members: lookup by name, probe order, random selection, counts. Dead and left
 * members stay for a while, so that their death can be gossiped and refuted.
 */

import { Budget } from "../kit/budget.ts";
import { putNewest } from "../kit/newest.ts";
import type { Random } from "../kit/random.ts";
import type { NodeStateName } from "../wire/messages.ts";
import { type Descriptor, type KnownMember, Member } from "./member.ts";
import { HashRing, type ReadonlyHashRing } from "./hash_ring.ts";

export class Membership {
  readonly #byName: Map<string, KnownMember>;
  /** In probe order. */
  readonly #order: KnownMember[] = [];
  /** The live members, ourselves included. */
  readonly #hashRing: HashRing;
  /** Those that `forget` has removed. */
  readonly forgotten = new Forgotten();
  /** Grows whenever a member is added, or says something new of itself. */
  nodeChanges = 0;
  #suspectCount = 0;
  readonly #random: Random;
  readonly #ownName: string;
  #nextProbe = 0;
  #self: KnownMember | undefined;

  /** @param byName may have members from the start, see `EngineSeeds.formed` */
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

  /** Our own row, unless it is not in the table. */
  get self(): KnownMember | undefined {
    return this.#self;
  }

  get(name: string): KnownMember | undefined {
    return this.#byName.get(name);
  }

  all(): readonly KnownMember[] {
    return this.#order;
  }

  /** Adds a member at a random position of the probe order. */
  add(member: KnownMember): void {
    this.#put(member);
    this.nodeChanges++;
    this.forgotten.delete(member.name);
    const index = this.#random.below(this.#order.length + 1);
    const displaced = this.#order[index];
    if (displaced !== undefined) this.#order.push(displaced);
    this.#order[index] = member;
    if (member.isLive) this.#hashRing.add(member);
  }

  /** The row of a member, to be changed; of a frozen one, a copy takes its place. */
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

  /** The only way to change what a member says of itself. */
  setNode(member: Member, node: Descriptor): void {
    if (member.node !== node) this.nodeChanges++;
    if (!member.isLive || member.node.packedMeta === node.packedMeta) {
      member.node = node;
      return;
    }
    const hasEchoed = this.#hashRing.echoes(member);
    member.node = node;
    // Its meta says whether it echoes, and so whose neighbour it is.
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
      this.forgotten.add(member);
      if (index < nextProbe) this.#nextProbe--;
    }
    this.#order.length = kept;
  }

  /**
   * Picks up to `count` different random other members that pass the filter. Draws them at random, so
   * the cost does not grow with the cluster if most pass. Source: memberlist `kRandomNodes`.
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

/** Most members remembered that are no longer in the table; beyond this, the oldest is dropped. */
const FORGOTTEN_MAX = 8_192;
/** How often we ask; a claim that was not answered returns with the next exchange. */
const PROMPTS = { perSecond: 32, burst: 64 };

/**
 * The last incarnations of dead members that are no longer in the table, so that we can tell
 * one that returns of its earlier life, see `restarted_members.ts`. A claim about a name that was
 * removed on request may be years old, from a part of the cluster that was cut off. And others
 * may remember the departure of a member that returns through us.
 */
class Forgotten {
  readonly #incarnations = new Map<string, number>();
  readonly #prompts = new Budget(PROMPTS);

  add({ name, incarnation }: KnownMember): void {
    putNewest(this.#incarnations, name, incarnation, FORGOTTEN_MAX);
  }

  /** The last incarnation of a member; 0 if it is unknown. */
  incarnationOf(name: string): number {
    return this.#incarnations.get(name) ?? 0;
  }

  /** The member is in the table again. */
  delete(name: string): void {
    if (this.#incarnations.size > 0) this.#incarnations.delete(name);
  }

  mayPrompt(nowMs: number): boolean {
    return this.#prompts.take(1, nowMs);
  }
}
