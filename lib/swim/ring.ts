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
export type Sides = number;
export const BOTH_SIDES: Sides = 3;
export const BETWEEN: Sides = 4;

/** Where a member stands among its neighbours. */
interface Place {
  readonly member: KnownMember;
  /** The neighbours; `undefined` when there is no other member that echoes. */
  readonly after: KnownMember | undefined;
  readonly before: KnownMember | undefined;
  /** How many members stand between it and them. */
  readonly reach: readonly [after: number, before: number];
}

export class Ring {
  readonly #all = new Circle();
  /** Those that echo: the same circle as long as all members do. */
  #echoing = this.#all;
  /** The last answer of `#placeOf`, until the ring changes there: a node mostly asks about itself. */
  #known: Place | undefined;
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
    this.#changesAt(member);
    const echoes = this.echoes(member);
    if (!echoes && this.#echoing === this.#all) {
      this.#echoing = this.#all.copy();
    }
    this.#all.add(member);
    if (echoes && this.#echoing !== this.#all) this.#echoing.add(member);
  }

  delete(member: KnownMember): void {
    this.#changesAt(member);
    this.#all.delete(member);
    if (this.#echoing !== this.#all) this.#echoing.delete(member);
  }

  /** The last answer holds if the member stands elsewhere. One that has left is near to all. */
  #changesAt(member: KnownMember): void {
    this.changes++;
    const { member: asked, after, before } = this.#known ?? {};
    const isElsewhere = asked?.isLive && before && after &&
      !isWithin(before, member, after);
    if (!isElsewhere) this.#known = undefined;
  }

  /** Puts another row of the same member in its place. */
  replace(member: KnownMember, row: KnownMember): void {
    this.#known = undefined;
    this.#all.replace(member, row);
    this.#echoing.replace(member, row);
  }

  /** The member that follows; `undefined` when there is no other. */
  after(member: KnownMember): KnownMember | undefined {
    return this.#all.beside(member, 1);
  }

  /**
   * The next members that echo, the nearest first. There may be fewer than `count`.
   *
   * @param direction -1 for the members before it
   */
  following(
    member: KnownMember,
    count: number,
    direction: 1 | -1 = 1,
  ): KnownMember[] {
    const found = new Set<KnownMember>();
    let next: KnownMember | undefined = member;
    while (found.size < count) {
      next = this.#echoing.beside(next, direction);
      if (next === undefined || next === member || found.has(next)) break;
      found.add(next);
    }
    return [...found];
  }

  /** The neighbours on both sides: two, or fewer when there are no more. */
  beside(member: KnownMember, sides = BOTH_SIDES): KnownMember[] {
    const place = this.#placeOf(member);
    const found = sides & 1 && place.after ? [place.after] : [];
    const before = sides & 2 ? place.before : undefined;
    if (before !== undefined && before !== found[0]) found.push(before);
    return found;
  }

  /**
   * The members between a member and its neighbours, the nearest first. None echoes. The member
   * itself may have left.
   *
   * @param most if there are more, the ones next to the member and so many random others
   */
  between(
    member: KnownMember,
    most?: { readonly count: number; readonly random: Random },
  ): KnownMember[] {
    const [after, before] = this.#placeOf(member).reach;
    if (after <= 0 && before <= 0) return [];
    const total = after + before;
    const count = most === undefined ? total : Math.min(total, most.count + 2);
    const nearest = count === total ? Math.max(after, before) : 1;
    /** Steps from the member, forwards or backwards. */
    const places = new Set<number>();
    for (let steps = 1; steps <= nearest; steps++) {
      if (steps <= after) places.add(steps);
      if (steps <= before) places.add(-steps);
    }
    while (most !== undefined && places.size < count) {
      const i = most.random.below(total);
      places.add(i < after ? i + 1 : after - i - 1);
    }
    return [...places].map((steps) => this.#all.near(member, steps));
  }

  #placeOf(member: KnownMember): Place {
    if (this.#known?.member === member) return this.#known;
    const after = this.#echoing.beside(member, 1);
    const before = this.#echoing.beside(member, -1);
    const reach = this.#reachOf(member, after, before);
    return this.#known = { member, after, before, reach };
  }

  #reachOf(
    member: KnownMember,
    after: KnownMember | undefined,
    before: KnownMember | undefined,
  ): [number, number] {
    if (after === undefined) {
      // It looks after all others, half of them on each side.
      const half = (this.size - Number(this.#all.has(member))) / 2;
      return [Math.ceil(half), Math.floor(half)];
    }
    return [
      this.#all.steps(member, after) - 1,
      this.#all.steps(before ?? after, member) - 1,
    ];
  }

  /** On which sides a neighbour with that address stands: on both if there are only two. */
  sidesOf(address: string, member: KnownMember): Sides {
    const { after, before } = this.#placeOf(member);
    return Number(after?.address === address) +
      2 * Number(before?.address === address);
  }

  /** The nearest members of one, on both sides, except those that are suspected themselves. */
  neighbours(member: KnownMember, perSide: number): KnownMember[] {
    const near = new Set<KnownMember>();
    for (const direction of [1, -1]) {
      const wanted = near.size + perSide;
      for (let steps = 1; steps < this.size && near.size < wanted; steps++) {
        const other = this.#all.near(member, direction * steps);
        if (other.state === "alive") near.add(other);
      }
    }
    return [...near];
  }
}

/** Most new members that are put into their places one by one; a sort compares all members. */
const INSERTED_MAX = 64;

/** Members in the order of the ring. */
class Circle {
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

  copy(): Circle {
    return new Circle(this.#members);
  }

  add(member: KnownMember): void {
    this.#members.push(member);
    this.#unsorted++;
  }

  delete(member: KnownMember): void {
    const place = this.#placeOf(member);
    if (this.#members[place] === member) this.#members.splice(place, 1);
  }

  replace(member: KnownMember, row: KnownMember): void {
    const place = this.#placeOf(member);
    if (this.#members[place] === member) this.#members[place] = row;
  }

  has(member: KnownMember): boolean {
    const place = this.#placeOf(member);
    return this.#members[place] === member;
  }

  /** The nearest other one after a member (1) or before it (-1), which may be no part of it. */
  beside(member: KnownMember, direction: 1 | -1): KnownMember | undefined {
    const other = this.near(member, direction);
    return other === member ? undefined : other;
  }

  /** The member so many steps after one, or before it. A member that has left stands in a gap. */
  near(member: KnownMember, steps: number): KnownMember {
    const place = this.#placeOf(member);
    const isInGap = steps > 0 && this.#members[place] !== member;
    return this.#at(place + steps - Number(isInGap)) as KnownMember;
  }

  /** How many steps lead forwards from one member to another. One of them may have left. */
  steps(from: KnownMember, to: KnownMember): number {
    const steps = this.#placeOf(to) - this.#placeOf(from) +
      Number(!this.has(from));
    return order(from, to) < 0 ? steps : steps + this.#members.length;
  }

  /** The member at a place, counted around the ring. */
  #at(place: number): KnownMember | undefined {
    const { length } = this.#members;
    return this.#members[((place % length) + length) % length];
  }

  /** Where the member stands, or would stand. */
  #placeOf(member: KnownMember): number {
    if (this.#unsorted > 0) this.#sort();
    return this.#search(member);
  }

  #sort(): void {
    const members = this.#members;
    if (this.#unsorted > INSERTED_MAX) members.sort(order);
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
      if (order(members[middle] as KnownMember, member) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function order(a: KnownMember, b: KnownMember): number {
  return a.node.ringKey - b.node.ringKey || (a.name < b.name ? -1 : 1);
}

/** Whether one is met on the way forwards from a member to another, both included. */
function isWithin(
  from: KnownMember,
  member: KnownMember,
  to: KnownMember,
): boolean {
  const isBefore = order(member, from) < 0;
  const isAfter = order(to, member) < 0;
  return order(from, to) < 0 ? !isBefore && !isAfter : !isBefore || !isAfter;
}
