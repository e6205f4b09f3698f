/**
 * The hash ring: all live members in a circle, ordered by a hash of their names.
 *
 * Every member computes the same order, so members agree on their neighbours without any message.
 * The hash separates members with consecutive names, which often share a rack or a machine. Gossip,
 * probes, watch connections and the verification of suspicions all use the ring.
 *
 * A *forwarder* is a member that does ring forwarding: it sends each new broadcast to its
 * neighbours at once, and announces this capability in its meta. Other members, such as HashiCorp's
 * agents, are on the ring too, but are never neighbours. A member's *neighbours* are the nearest
 * forwarders in each direction. The members between it and its neighbours are its *legacy peers*,
 * to which it must send broadcasts itself.
 *
 *     n1 ── h4 ── h2 ── n3 ── n7 ── h5 ── n1     n3 has the neighbours n1 and n7.
 *           \______/                             h4 and h2 are legacy peers of n1 and of n3.
 *
 * Two members whose tables differ may disagree about their neighbours for a moment. All users of
 * the ring must still work in that case.
 */

import type { Random } from "../../kit/random.ts";
import type { Descriptor } from "../protocol/member.ts";

/** A bit mask of the constants below. It selects a member's two neighbours and its legacy peers. */
export type RingSides = number;
const SUCCESSOR: RingSides = 1;
const PREDECESSOR: RingSides = 2;
export const BOTH_SIDES: RingSides = SUCCESSOR | PREDECESSOR;
export const LEGACY_PEERS: RingSides = 4;

/** The neighbours and the legacy peers of one member. */
interface Neighbourhood {
  readonly member: Descriptor;
  /** False for our own node after it has left. */
  readonly isOnRing: boolean;
  /** The neighbours; `undefined` when there is no other forwarder. */
  readonly successor: Descriptor | undefined;
  readonly predecessor: Descriptor | undefined;
  /** How many legacy peers lie before the successor, and how many after the predecessor. */
  readonly legacyCounts: readonly [ahead: number, behind: number];
}

export class HashRing {
  readonly #all = new SortedCircle();
  /**
   * The forwarders. This is the same object as `#all` until a non-forwarder is added.
   */
  #forwarders = this.#all;
  /**
   * The last result of `#neighbourhoodOf`. A node mostly asks about itself, so one entry is enough.
   */
  #cached: Neighbourhood | undefined;
  readonly #isForwarder: (member: Descriptor) => boolean;
  #changes = 0;

  constructor(isForwarder: (member: Descriptor) => boolean = () => true) {
    this.#isForwarder = isForwarder;
  }

  /** How often a member was added or deleted. Users compare it to detect a change cheaply. */
  get changes(): number {
    return this.#changes;
  }

  get size(): number {
    return this.#all.size;
  }

  add(member: Descriptor): void {
    this.#noteChange(member);
    const isForwarder = this.#isForwarder(member);
    if (!isForwarder && this.#forwarders === this.#all) {
      this.#forwarders = this.#all.copy();
    }
    this.#all.add(member);
    if (isForwarder && this.#forwarders !== this.#all) {
      this.#forwarders.add(member);
    }
  }

  delete(member: Descriptor): void {
    this.#noteChange(member);
    this.#all.delete(member);
    if (this.#forwarders !== this.#all) this.#forwarders.delete(member);
  }

  /**
   * Counts a change, and drops the cached neighbourhood unless the changed member lies outside the
   * arc between the cached neighbours. The neighbourhood of a member that has left is always
   * dropped.
   */
  #noteChange(member: Descriptor): void {
    this.#changes++;
    const { isOnRing, successor, predecessor } = this.#cached ?? {};
    const isElsewhere = isOnRing && predecessor && successor &&
      !isWithin(predecessor, member, successor);
    if (!isElsewhere) this.#cached = undefined;
  }

  /** Follows a change of the member table; see `Hooks.onLiveChange`. */
  update(before: Descriptor | undefined, after: Descriptor | undefined): void {
    // The meta says whether a member is a forwarder, which decides whose neighbour it is.
    if (
      before && after && this.#isForwarder(before) === this.#isForwarder(after)
    ) {
      this.#cached = undefined;
      this.#all.replace(before, after);
      this.#forwarders.replace(before, after);
      return;
    }
    if (before !== undefined) this.delete(before);
    if (after !== undefined) this.add(after);
  }

  /** Returns the next member, forwarder or not; `undefined` if there is no other member. */
  successor(member: Descriptor): Descriptor | undefined {
    return this.#all.adjacent(member, 1);
  }

  /**
   * Returns up to `count` forwarders that follow a member, the nearest first.
   *
   * @param direction -1 for the members before it
   */
  nextForwarders(
    member: Descriptor,
    count: number,
    direction: 1 | -1 = 1,
  ): Descriptor[] {
    const found = new Set<Descriptor>();
    let next: Descriptor | undefined = member;
    while (found.size < count) {
      next = this.#forwarders.adjacent(next, direction);
      if (next === undefined || next === member || found.has(next)) break;
      found.add(next);
    }
    return [...found];
  }

  /** Returns a member's neighbours on the given sides, without duplicates. */
  neighbours(member: Descriptor, sides = BOTH_SIDES): Descriptor[] {
    const around = this.#neighbourhoodOf(member);
    const found = sides & SUCCESSOR && around.successor
      ? [around.successor]
      : [];
    const predecessor = sides & PREDECESSOR ? around.predecessor : undefined;
    if (predecessor !== undefined && predecessor !== found[0]) {
      found.push(predecessor);
    }
    return found;
  }

  /**
   * Returns a member's legacy peers, the nearest first. The member itself may have left the ring.
   *
   * @param sample limits the result to the two adjacent members and about `count` random ones
   */
  legacyPeers(
    member: Descriptor,
    sample?: { readonly count: number; readonly random: Random },
  ): Descriptor[] {
    const [ahead, behind] = this.#neighbourhoodOf(member).legacyCounts;
    if (ahead <= 0 && behind <= 0) return [];
    const total = ahead + behind;
    const count = sample === undefined
      ? total
      : Math.min(total, sample.count + 2);
    const nearest = count === total ? Math.max(ahead, behind) : 1;
    // The offsets count from the member; negative ones go backwards.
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

  #neighbourhoodOf(member: Descriptor): Neighbourhood {
    if (this.#cached?.member === member) return this.#cached;
    const successor = this.#forwarders.adjacent(member, 1);
    const predecessor = this.#forwarders.adjacent(member, -1);
    const legacyCounts = this.#countLegacyPeers(member, successor, predecessor);
    const isOnRing = this.#all.has(member);
    return this.#cached = {
      member,
      isOnRing,
      successor,
      predecessor,
      legacyCounts,
    };
  }

  #countLegacyPeers(
    member: Descriptor,
    successor: Descriptor | undefined,
    predecessor: Descriptor | undefined,
  ): [number, number] {
    if (successor === undefined) {
      // There is no other forwarder, so all others are legacy peers, half of them on each side.
      const half = (this.size - Number(this.#all.has(member))) / 2;
      return [Math.ceil(half), Math.floor(half)];
    }
    return [
      this.#all.steps(member, successor) - 1,
      this.#all.steps(predecessor ?? successor, member) - 1,
    ];
  }

  /**
   * Returns on which sides of `member` the member at `address` is its neighbour: 0 if it is no
   * neighbour, and both sides if only these two members are forwarders.
   */
  sidesOf(address: string, member: Descriptor): RingSides {
    const { successor, predecessor } = this.#neighbourhoodOf(member);
    return (successor?.address === address ? SUCCESSOR : 0) |
      (predecessor?.address === address ? PREDECESSOR : 0);
  }

  /**
   * Returns up to `perSide` members on each side of a member, forwarder or not, that pass a filter.
   */
  nearest(
    member: Descriptor,
    perSide: number,
    accept: (other: Descriptor) => boolean,
  ): Descriptor[] {
    const near = new Set<Descriptor>();
    for (const direction of [1, -1]) {
      const wanted = near.size + perSide;
      for (let steps = 1; steps < this.size && near.size < wanted; steps++) {
        const other = this.#all.atOffset(member, direction * steps);
        if (accept(other)) near.add(other);
      }
    }
    return [...near];
  }
}

/**
 * Up to this many new members are inserted one by one. With more, sorting all members is cheaper.
 */
const INSERTED_MAX = 64;

/**
 * An array of members in ring order. It is sorted lazily, so adding many members at once is cheap.
 */
class SortedCircle {
  readonly #members: Descriptor[];
  /** How many members at the end of the array have not been sorted in yet. */
  #unsorted: number;

  constructor(members: readonly Descriptor[] = []) {
    this.#members = [...members];
    this.#unsorted = members.length;
  }

  get size(): number {
    return this.#members.length;
  }

  copy(): SortedCircle {
    return new SortedCircle(this.#members);
  }

  add(member: Descriptor): void {
    this.#members.push(member);
    this.#unsorted++;
  }

  delete(member: Descriptor): void {
    const index = this.#indexOf(member);
    if (this.#members[index] === member) this.#members.splice(index, 1);
  }

  replace(member: Descriptor, replacement: Descriptor): void {
    const index = this.#indexOf(member);
    if (this.#members[index] === member) this.#members[index] = replacement;
  }

  has(member: Descriptor): boolean {
    const index = this.#indexOf(member);
    return this.#members[index] === member;
  }

  /** Returns the next (1) or the previous (-1) other member. `member` need not be in the circle. */
  adjacent(member: Descriptor, direction: 1 | -1): Descriptor | undefined {
    const other = this.atOffset(member, direction);
    return other === member ? undefined : other;
  }

  /**
   * Returns the member at a positive or negative offset. If `member` is not in the circle, the
   * offset counts from the gap where it would be.
   */
  atOffset(member: Descriptor, steps: number): Descriptor {
    const index = this.#indexOf(member);
    const isInGap = steps > 0 && this.#members[index] !== member;
    return this.#at(index + steps - Number(isInGap)) as Descriptor;
  }

  /**
   * Returns the distance forwards from one member to another. One of them may not be in the circle.
   */
  steps(from: Descriptor, to: Descriptor): number {
    const steps = this.#indexOf(to) - this.#indexOf(from) +
      Number(!this.has(from));
    return compareOnRing(from, to) < 0 ? steps : steps + this.#members.length;
  }

  /** Returns the member at an index, wrapping around in both directions. */
  #at(index: number): Descriptor | undefined {
    const { length } = this.#members;
    return this.#members[((index % length) + length) % length];
  }

  /** Returns the index of a member, or the index at which it would be inserted. */
  #indexOf(member: Descriptor): number {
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

  #search(member: Descriptor): number {
    const members = this.#members;
    let low = 0;
    let high = members.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareOnRing(members[middle] as Descriptor, member) < 0) {
        low = middle + 1;
      } else high = middle;
    }
    return low;
  }
}

function compareOnRing(a: Descriptor, b: Descriptor): number {
  return a.nameHash - b.nameHash || (a.name < b.name ? -1 : 1);
}

/** Whether `member` lies on the arc that leads forwards from `from` to `to`, both ends included. */
function isWithin(
  from: Descriptor,
  member: Descriptor,
  to: Descriptor,
): boolean {
  const isBefore = compareOnRing(member, from) < 0;
  const isAfter = compareOnRing(to, member) < 0;
  return compareOnRing(from, to) < 0
    ? !isBefore && !isAfter
    : !isBefore || !isAfter;
}
