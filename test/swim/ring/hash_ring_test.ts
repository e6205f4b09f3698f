/** Neighbours and legacy peers on the hash ring. */

import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import { Descriptor } from "../../../lib/swim/protocol/member.ts";
import { BOTH_SIDES, HashRing } from "../../../lib/swim/ring/hash_ring.ts";

/** Makes a hash ring. The indexes of its members say which of them echo. */
function ringOf(count: number, echoes: (index: number) => boolean) {
  const members: Descriptor[] = Array.from(
    { length: count },
    (_, i) =>
      new Descriptor({
        name: `n${i}`,
        addr: Uint8Array.of(10, 0, 0, i),
        port: 7946,
        meta: new Uint8Array(0),
        vsn: new Uint8Array(6),
      }),
  ).sort((a, b) => a.nameHash - b.nameHash);
  const ring = new HashRing((member) => echoes(members.indexOf(member)));
  for (const member of members) ring.add(member);
  /** The indexes of members on the ring. */
  const indexes = (some: readonly Descriptor[]) =>
    some.map((member) => members.indexOf(member)).sort((a, b) => a - b);
  return { ring, members, indexes };
}

Deno.test("where all members echo, neighbours stand next to each other", () => {
  const { ring, members, indexes } = ringOf(5, () => true);
  for (const [index, member] of members.entries()) {
    const sides = [(index + 1) % 5, (index + 4) % 5].sort((a, b) => a - b);
    assert.deepEqual(indexes(ring.neighbours(member)), sides);
    assert.deepEqual(ring.legacyPeers(member), []);
  }
});

Deno.test("neighbours are the nearest members that echo, and those between are legacy peers", () => {
  const { ring, members, indexes } = ringOf(
    8,
    (index) => [0, 1, 4].includes(index),
  );
  const [first, second] = members as [Descriptor, Descriptor];
  assert.deepEqual(indexes(ring.neighbours(first)), [1, 4]);
  assert.deepEqual(indexes(ring.legacyPeers(first)), [5, 6, 7]);
  assert.deepEqual(indexes(ring.legacyPeers(second)), [2, 3]);
  assert.deepEqual(indexes(ring.legacyPeers(members[4] as Descriptor)), [
    2,
    3,
    5,
    6,
    7,
  ]);
  const order = ring.legacyPeers(members[4] as Descriptor);
  const distances = order.map((member) =>
    Math.abs(members.indexOf(member) - 4)
  );
  assert.deepEqual(distances, [1, 1, 2, 2, 3]);
  const sidesOf = (index: number) =>
    ring.sidesOf((members[index] as Descriptor).address, first);
  assert.deepEqual([1, 4, 7, 2].map(sidesOf), [1, 2, 0, 0]);
});

Deno.test("two members that echo are neighbours on both sides, and one has none", () => {
  const pair = ringOf(6, (index) => index < 2);
  const [first, second] = pair.members as [Descriptor, Descriptor];
  assert.deepEqual(pair.ring.neighbours(first), [second]);
  assert.equal(pair.ring.sidesOf(second.address, first), BOTH_SIDES);
  const single = ringOf(6, (index) => index === 0);
  const [only] = single.members as [Descriptor];
  assert.deepEqual(single.ring.neighbours(only), []);
  assert.deepEqual(single.indexes(single.ring.legacyPeers(only)), [
    1,
    2,
    3,
    4,
    5,
  ]);
});

Deno.test("a member with another meta keeps its position, and is a neighbour if it echoes now", () => {
  const ring = new HashRing(({ meta }) => meta.length > 0);
  const nodeOf = (name: string, metaBytes: number) =>
    new Descriptor({
      name,
      addr: Uint8Array.of(10, 0, 0, 1),
      port: 7946,
      meta: new Uint8Array(metaBytes),
      vsn: new Uint8Array(6),
    });
  const a = nodeOf("a", 1);
  let b = nodeOf("b", 1);
  for (const node of [a, b]) ring.update(undefined, node);
  for (const [metaBytes, neighbours] of [[2, 1], [0, 0], [0, 0], [3, 1]]) {
    ring.update(b, b = nodeOf("b", metaBytes as number));
    assert.deepEqual(ring.neighbours(a), neighbours ? [b] : []);
    assert.equal(ring.successor(a), b);
    assert.equal(ring.size, 2);
  }
});

Deno.test("a ring that has changed gives the answers of a new one", () => {
  const random = new Random(1);
  const isEchoing = new Map<Descriptor, boolean>();
  const echoes = (member: Descriptor) => isEchoing.get(member) as boolean;
  const { members } = ringOf(40, () => true);
  const ring = new HashRing(echoes);
  const here = new Set<Descriptor>();
  const [self] = members as [Descriptor];
  for (let step = 0; step < 2_000; step++) {
    const member = members[step === 0 ? 0 : random.below(40)] as Descriptor;
    // At first all echo, as in most clusters.
    if (!here.has(member)) {
      isEchoing.set(member, step < 500 || random.chance(0.7));
      ring.add(member);
      here.add(member);
    } else {
      ring.delete(member);
      here.delete(member);
    }
    if (random.chance(0.5)) continue;
    const fresh = new HashRing(echoes);
    for (const each of here) fresh.add(each);
    const answers = (of: HashRing) => [
      of.size,
      of.neighbours(self),
      of.legacyPeers(self),
      of.successor(self),
      members.map(({ address }) => of.sidesOf(address, self)),
    ];
    assert.deepEqual(answers(ring), answers(fresh), `step ${step}`);
  }
});

Deno.test("a member that has left looks after the same members as before", () => {
  for (let count = 1; count <= 6; count++) {
    for (let echoing = 0; echoing < 2 ** count; echoing++) {
      for (let leaver = 0; leaver < count; leaver++) {
        const echoes = (index: number) =>
          index === leaver || (echoing >> index) % 2 === 1;
        const { ring, members } = ringOf(count, echoes);
        const member = members[leaver] as Descriptor;
        const before = [ring.legacyPeers(member), ring.neighbours(member)];
        ring.delete(member);
        assert.deepEqual(
          [ring.legacyPeers(member), ring.neighbours(member)],
          before,
        );
      }
    }
  }
});
