/**
 * The live members in a circle, in the order of a hash of their names.
 *
 * Every member can compute it, so members agree without a message on who stands next to whom.
 * The hash keeps neighbours apart that are numbered one after the other, and often share a
 * machine.
 *
 * A member *echoes* if it passes news on to its neighbours on the ring at once. The others,
 * such as HashiCorp's agents, stand on the ring too, but are no neighbours: these are the
 * nearest members that echo, and those between are in the care of both.
 *
 *     n1 ── h4 ── h2 ── n3 ── n7 ── h5 ── n1     n3 has the neighbours n1 and n7,
 *           \___________/                        and looks after h2 and h4, as n1 does
 *
 * Two members with different views may disagree about neighbours for a moment.
 */

import type { Random } from "../kit/random.ts";
import type { KnownMember } from "./member.ts";

/**
 * Where others stand, seen from a member: the sum of 1 for the neighbour after it, 2 for the
 * one before it, and 4 for the members between that do not echo.
 */
export type RingSides = number;
export const BOTH_SIDES: RingSides = 3;
export const LEGACY_PEERS: RingSides = 4;

/** Where a member stands among its neighbours. */
interface Neighbourhood {
  readonly member: KnownMember;
  /** The neighbours; `undefined` when there is no other member that echoes. */
  readonly successor: KnownMember | undefined;
  readonly predecessor: KnownMember | undefined;
  /** How many members stand between it and them. */
  readonly legacyCounts: readonly [ahead: number, behind: number];
}

/** The hash ring without the methods that change it. Only `Membership` calls those. */
export type ReadonlyHashRing = Omit<HashRing, "add" | "delete" | "replace">;

export class HashRing {
  readonly #all = new SortedCircle();
  /** Those that echo: the same circle as long as all members do. */
  #echoing = this.#all;
  /** The last answer of `#neighbourhoodOf`, until the ring changes there: a node mostly asks about itself. */
  #cached: Neighbourhood | undefined;
  readonly echoes: (member: KnownMember) => boolean;
  /** How often a member was added or deleted. */
  changes = 0;

  constructor(echoes: (member: KnownMember) => boolean = () => true) {
    this.echoes = echoes;
  }

  get size(): number {
    return this.#all.size;
  }

  add(member: KnownMember): void {
    this.#noteChange(member);
    const echoes = this.echoes(member);
    if (!echoes && this.#echoing === this.#all) {
      this.#echoing = this.#all.copy();
    }
    this.#all.add(member);
    if (echoes && this.#echoing !== this.#all) this.#echoing.add(member);
  }

  delete(member: KnownMember): void {
    this.#noteChange(member);
    this.#all.delete(member);
    if (this.#echoing !== this.#all) this.#echoing.delete(member);
  }

  /** The last answer holds if the member stands elsewhere. One that has left is near to all. */
  #noteChange(member: KnownMember): void {
    this.changes++;
    const { member: centre, successor, predecessor } = this.#cached ?? {};
    const isElsewhere = centre?.isLive && predecessor && successor &&
      !isWithin(predecessor, member, successor);
    if (!isElsewhere) this.#cached = undefined;
  }

  /** Puts another row of the same member in its place. */
  replace(member: KnownMember, replacement: KnownMember): void {
    this.#cached = undefined;
    this.#all.replace(member, replacement);
    this.#echoing.replace(member, replacement);
  }

  /** The member that follows; `undefined` when there is no other. */
  successor(member: KnownMember): KnownMember | undefined {
    return this.#all.adjacent(member, 1);
  }

  /**
   * The next members that echo, the nearest first. There may be fewer than `count`.
   *
   * @param direction -1 for the members before it
   */
  nextEchoing(
    member: KnownMember,
    count: number,
    direction: 1 | -1 = 1,
  ): KnownMember[] {
    const found = new Set<KnownMember>();
    let next: KnownMember | undefined = member;
    while (found.size < count) {
      next = this.#echoing.adjacent(next, direction);
      if (next === undefined || next === member || found.has(next)) break;
      found.add(next);
    }
    return [...found];
  }

  /** The neighbours on both sides: two, or fewer when there are no more. */
  neighbours(member: KnownMember, sides = BOTH_SIDES): KnownMember[] {
    const around = this.#neighbourhoodOf(member);
    const found = sides & 1 && around.successor ? [around.successor] : [];
    const predecessor = sides & 2 ? around.predecessor : undefined;
    if (predecessor !== undefined && predecessor !== found[0]) {
      found.push(predecessor);
    }
    return found;
  }

  /**
   * The members between a member and its neighbours, the nearest first. None echoes. The member
   * itself may have left.
   *
   * @param most if there are more, the ones next to the member and so many random others
   */
  legacyPeers(
    member: KnownMember,
    sample?: { readonly count: number; readonly random: Random },
  ): KnownMember[] {
    const [ahead, behind] = this.#neighbourhoodOf(member).legacyCounts;
    if (ahead <= 0 && behind <= 0) return [];
    const total = ahead + behind;
    const count = sample === undefined
      ? total
      : Math.min(total, sample.count + 2);
    const nearest = count === total ? Math.max(ahead, behind) : 1;
    /** Steps from the member, forwards or backwards. */
    const offsets = new Set<number>();
    for (let steps = 1; steps <= nearest; steps++) {
      if (steps <= ahead) offsets.add(steps);
      if (steps <= behind) offsets.add(-steps);
    }
    while (sample !== undefined && offsets.size < count) {
      const i = sample.random.below(total);
      offsets.add(i < ahead ? i + 1 : ahead - i - 1);
    }
    return [...offsets].map((steps) => this.#all.atOffset(member, steps));
  }

  #neighbourhoodOf(member: KnownMember): Neighbourhood {
    if (this.#cached?.member === member) return this.#cached;
    const successor = this.#echoing.adjacent(member, 1);
    const predecessor = this.#echoing.adjacent(member, -1);
    const legacyCounts = this.#countLegacyPeers(member, successor, predecessor);
    return this.#cached = { member, successor, predecessor, legacyCounts };
  }

  #countLegacyPeers(
    member: KnownMember,
    successor: KnownMember | undefined,
    predecessor: KnownMember | undefined,
  ): [number, number] {
    if (successor === undefined) {
      // It looks after all others, half of them on each side.
      const half = (this.size - Number(this.#all.has(member))) / 2;
      return [Math.ceil(half), Math.floor(half)];
    }
    return [
      this.#all.steps(member, successor) - 1,
      this.#all.steps(predecessor ?? successor, member) - 1,
    ];
  }

  /** On which sides a neighbour with that address stands: on both if there are only two. */
  sidesOf(address: string, member: KnownMember): RingSides {
    const { successor, predecessor } = this.#neighbourhoodOf(member);
    return Number(successor?.address === address) +
      2 * Number(predecessor?.address === address);
  }

  /** The nearest members of one, on both sides, except those that are suspected themselves. */
  nearestAlive(member: KnownMember, perSide: number): KnownMember[] {
    const near = new Set<KnownMember>();
    for (const direction of [1, -1]) {
      const wanted = near.size + perSide;
      for (let steps = 1; steps < this.size && near.size < wanted; steps++) {
        const other = this.#all.atOffset(member, direction * steps);
        if (other.state === "alive") near.add(other);
      }
    }
    return [...near];
  }
}

/** Most new members that are put into their places one by one; a sort compares all members. */
const INSERTED_MAX = 64;

/** Members in the order of the ring. */
class SortedCircle {
  readonly #members: KnownMember[];
  /** How many at the end are not in their places yet. */
  #unsorted: number;

  constructor(members: readonly KnownMember[] = []) {
    this.#members = [...members];
    this.#unsorted = members.length;
  }

  get size(): number {
    return this.#members.length;
  }

  copy(): SortedCircle {
    return new SortedCircle(this.#members);
  }

  add(member: KnownMember): void {
    this.#members.push(member);
    this.#unsorted++;
  }

  delete(member: KnownMember): void {
    const index = this.#indexOf(member);
    if (this.#members[index] === member) this.#members.splice(index, 1);
  }

  replace(member: KnownMember, replacement: KnownMember): void {
    const index = this.#indexOf(member);
    if (this.#members[index] === member) this.#members[index] = replacement;
  }

  has(member: KnownMember): boolean {
    const index = this.#indexOf(member);
    return this.#members[index] === member;
  }

  /** The nearest other one after a member (1) or before it (-1), which may be no part of it. */
  adjacent(member: KnownMember, direction: 1 | -1): KnownMember | undefined {
    const other = this.atOffset(member, direction);
    return other === member ? undefined : other;
  }

  /** The member so many steps after one, or before it. A member that has left stands in a gap. */
  atOffset(member: KnownMember, steps: number): KnownMember {
    const index = this.#indexOf(member);
    const isInGap = steps > 0 && this.#members[index] !== member;
    return this.#at(index + steps - Number(isInGap)) as KnownMember;
  }

  /** How many steps lead forwards from one member to another. One of them may have left. */
  steps(from: KnownMember, to: KnownMember): number {
    const steps = this.#indexOf(to) - this.#indexOf(from) +
      Number(!this.has(from));
    return compareOnRing(from, to) < 0 ? steps : steps + this.#members.length;
  }

  /** The member at a place, counted around the ring. */
  #at(index: number): KnownMember | undefined {
    const { length } = this.#members;
    return this.#members[((index % length) + length) % length];
  }

  /** Where the member stands, or would stand. */
  #indexOf(member: KnownMember): number {
    if (this.#unsorted > 0) this.#sort();
    return this.#search(member);
  }

  #sort(): void {
    const members = this.#members;
    if (this.#unsorted > INSERTED_MAX) members.sort(compareOnRing);
    else {
      for (const member of members.splice(-this.#unsorted)) {
        members.splice(this.#search(member), 0, member);
      }
    }
    this.#unsorted = 0;
  }

  #search(member: KnownMember): number {
    const members = this.#members;
    let low = 0;
    let high = members.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareOnRing(members[middle] as KnownMember, member) < 0) {
        low = middle + 1;
      } else high = middle;
    }
    return low;
  }
}

function compareOnRing(a: KnownMember, b: KnownMember): number {
  return a.node.nameHash - b.node.nameHash || (a.name < b.name ? -1 : 1);
}

/** Whether one is met on the way forwards from a member to another, both included. */
function isWithin(
  from: KnownMember,
  member: KnownMember,
  to: KnownMember,
): boolean {
  const isBefore = compareOnRing(member, from) < 0;
  const isAfter = compareOnRing(to, member) < 0;
  return compareOnRing(from, to) < 0
    ? !isBefore && !isAfter
    : !isBefore || !isAfter;
}
