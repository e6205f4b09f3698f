/** Who stands next to whom, and who is in whose care. */

import assert from "node:assert/strict";
import { Random } from "../../lib/kit/random.ts";
import { Descriptor, type KnownMember, Member } from "../../lib/swim/member.ts";
import { Membership } from "../../lib/swim/membership.ts";
import { BOTH_SIDES, Ring } from "../../lib/swim/ring.ts";

/** A ring of members, in its order. Their places say which of them echo. */
function ringOf(count: number, echoes: (place: number) => boolean) {
  const members: KnownMember[] = Array.from(
    { length: count },
    (_, i) =>
      new Member(
        new Descriptor({
          name: `n${i}`,
          addr: Uint8Array.of(10, 0, 0, i),
          port: 7946,
          meta: new Uint8Array(0),
          vsn: new Uint8Array(6),
        }),
      ),
  ).sort((a, b) => a.node.ringKey - b.node.ringKey);
  const ring = new Ring((member) => echoes(members.indexOf(member)));
  for (const member of members) ring.add(member);
  /** The places of members on the ring. */
  const places = (some: readonly KnownMember[]) =>
    some.map((member) => members.indexOf(member)).sort((a, b) => a - b);
  return { ring, members, places };
}

Deno.test("where all members echo, neighbours stand next to each other", () => {
  const { ring, members, places } = ringOf(5, () => true);
  for (const [place, member] of members.entries()) {
    const sides = [(place + 1) % 5, (place + 4) % 5].sort((a, b) => a - b);
    assert.deepEqual(places(ring.beside(member)), sides);
    assert.deepEqual(ring.between(member), []);
  }
});

Deno.test("neighbours are the nearest members that echo, and look after those between", () => {
  const { ring, members, places } = ringOf(
    8,
    (place) => [0, 1, 4].includes(place),
  );
  const [first, second] = members as [KnownMember, KnownMember];
  assert.deepEqual(places(ring.beside(first)), [1, 4]);
  assert.deepEqual(places(ring.between(first)), [5, 6, 7]);
  assert.deepEqual(places(ring.between(second)), [2, 3]);
  assert.deepEqual(places(ring.between(members[4] as KnownMember)), [
    2,
    3,
    5,
    6,
    7,
  ]);
  const order = ring.between(members[4] as KnownMember);
  const distances = order.map((member) =>
    Math.abs(members.indexOf(member) - 4)
  );
  assert.deepEqual(distances, [1, 1, 2, 2, 3]);
  const sidesOf = (place: number) =>
    ring.sidesOf((members[place] as KnownMember).address, first);
  assert.deepEqual([1, 4, 7, 2].map(sidesOf), [1, 2, 0, 0]);
});

Deno.test("two members that echo are neighbours on both sides, and one has none", () => {
  const pair = ringOf(6, (place) => place < 2);
  const [first, second] = pair.members as [KnownMember, KnownMember];
  assert.deepEqual(pair.ring.beside(first), [second]);
  assert.equal(pair.ring.sidesOf(second.address, first), BOTH_SIDES);
  const single = ringOf(6, (place) => place === 0);
  const [only] = single.members as [KnownMember];
  assert.deepEqual(single.ring.beside(only), []);
  assert.deepEqual(single.places(single.ring.between(only)), [1, 2, 3, 4, 5]);
});

Deno.test("a member with another meta stays in its place, and is a neighbour if it echoes now", () => {
  const echoes = ({ node }: KnownMember) => node.meta.length > 0;
  const members = new Membership(new Random(1), "a", echoes);
  const nodeOf = (name: string, metaBytes: number) =>
    new Descriptor({
      name,
      addr: Uint8Array.of(10, 0, 0, 1),
      port: 7946,
      meta: new Uint8Array(metaBytes),
      vsn: new Uint8Array(6),
    });
  const [a, b] = ["a", "b"].map((name) => {
    const member = new Member(nodeOf(name, 1));
    members.add(member);
    members.setState(member, "alive", 0);
    return member;
  }) as [Member, Member];
  for (const [metaBytes, neighbours] of [[2, 1], [0, 0], [0, 0], [3, 1]]) {
    members.setNode(b, nodeOf("b", metaBytes as number));
    assert.equal(members.ring.beside(a).length, neighbours);
    assert.equal(members.ring.after(a), b);
    assert.equal(members.liveCount, 2);
  }
});

Deno.test("a ring that has changed gives the answers of a new one", () => {
  const random = new Random(1);
  const isEchoing = new Map<KnownMember, boolean>();
  const echoes = (member: KnownMember) => isEchoing.get(member) as boolean;
  const { members } = ringOf(40, () => true);
  const ring = new Ring(echoes);
  const here = new Set<KnownMember>();
  const [self] = members as [KnownMember];
  for (let step = 0; step < 2_000; step++) {
    const member = members[step === 0 ? 0 : random.below(40)] as Member;
    // At first all echo, as in most clusters.
    if (!here.has(member)) {
      isEchoing.set(member, step < 500 || random.chance(0.7));
      member.state = "alive";
      ring.add(member);
      here.add(member);
    } else {
      member.state = "left";
      ring.delete(member);
      here.delete(member);
    }
    if (random.chance(0.5)) continue;
    const fresh = new Ring(echoes);
    for (const each of here) fresh.add(each);
    const answers = (of: Ring) => [
      of.size,
      of.beside(self),
      of.between(self),
      of.after(self),
      members.map(({ address }) => of.sidesOf(address, self)),
    ];
    assert.deepEqual(answers(ring), answers(fresh), `step ${step}`);
  }
});

Deno.test("a member that has left looks after the same members as before", () => {
  for (let count = 1; count <= 6; count++) {
    for (let echoing = 0; echoing < 2 ** count; echoing++) {
      for (let leaver = 0; leaver < count; leaver++) {
        const echoes = (place: number) =>
          place === leaver || (echoing >> place) % 2 === 1;
        const { ring, members } = ringOf(count, echoes);
        const member = members[leaver] as KnownMember;
        const before = [ring.between(member), ring.beside(member)];
        ring.delete(member);
        assert.deepEqual([ring.between(member), ring.beside(member)], before);
      }
    }
  }
});
