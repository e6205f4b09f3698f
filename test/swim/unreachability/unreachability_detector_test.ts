/** When a suspect counts as unreachable. `lab/sim/scenarios` has the times, and the harmless troubles. */

import assert from "node:assert/strict";
import { Arena, feed, type Node } from "../arena.ts";

const NAMES = ["n0", "n1", "n2", "n3", "n4", "n5"];

/** A cluster in which the first member is a subscriber, and that subscriber's view of the second. */
function subscriberAndOther(names = NAMES) {
  const arena = new Arena();
  const nodes = arena.cluster(names);
  const [subscriber, other] = nodes as [Node, Node];
  subscriber.engine.watchReachability();
  arena.advance(15_000);
  const accuse = (more: { isSilent?: boolean } = {}) =>
    feed(arena, subscriber, {
      kind: "suspect",
      incarnation: 1,
      node: other.name,
      from: "x",
      ...more,
    });
  const cutOff = () => {
    arena.block = ({ from, to }) =>
      from === other.address || to === other.address;
  };
  const isMarked = () => subscriber.engine.isUnreachable(other.name);
  return { arena, nodes, subscriber, other, accuse, cutOff, isMarked };
}

Deno.test("a silent member is unreachable from its check until its suspicion ends", () => {
  for (const end of ["alive", "dead"]) {
    const { arena, subscriber, other, cutOff, isMarked } = subscriberAndOther();
    cutOff();
    arena.runUntil(isMarked, 4_000);
    assert.equal(subscriber.stateOf(other.name), "suspect");
    if (end === "alive") arena.block = () => false;
    arena.runUntil(() => !isMarked(), 30_000);
    assert.equal(subscriber.stateOf(other.name), end);
  }
});

Deno.test("a member that only the subscriber cannot reach is never unreachable", () => {
  const { arena, subscriber, other, isMarked } = subscriberAndOther();
  arena.block = ({ from, to }) =>
    from === subscriber.address && to === other.address;
  assert.throws(() => arena.runUntil(isMarked, 30_000));
});

Deno.test("a suspect whose machine accepts or refuses a dial is not unreachable", () => {
  for (const isRefused of [false, true]) {
    const { arena, other, accuse, isMarked } = subscriberAndOther();
    arena.block = ({ to, kind }) => kind === "packet" && to === other.address;
    arena.refuse = () => isRefused;
    accuse({ isSilent: true });
    assert.throws(() => arena.runUntil(isMarked, 2_000));
  }
});

Deno.test("a subscriber that nobody answers marks nobody, and checks again at the next accusation", () => {
  const { arena, subscriber, accuse, cutOff, isMarked } = subscriberAndOther();
  arena.block = ({ from }) => from === subscriber.address;
  accuse();
  assert.throws(() => arena.runUntil(isMarked, 300));
  cutOff();
  accuse();
  arena.runUntil(isMarked, 300);
});

Deno.test("a subscriber that is cut off during a check does not mark a paused member", () => {
  for (let afterMs = 1; afterMs < 150; afterMs += 4) {
    const { arena, subscriber, other, accuse, isMarked } = subscriberAndOther();
    arena.block = ({ to, kind }) => kind === "packet" && to === other.address;
    accuse({ isSilent: true });
    arena.advance(afterMs);
    arena.block = ({ from, to }) => [from, to].includes(subscriber.address);
    arena.advance(500);
    assert.equal(isMarked(), false, `cut off after ${afterMs} ms`);
  }
});

Deno.test("a subscriber that comes during a suspicion checks it, and the setting ends its marks", () => {
  const { arena, nodes, other, cutOff } = subscriberAndOther();
  const late = nodes[2] as Node;
  cutOff();
  arena.advance(3_500);
  assert.deepEqual(late.engine.unreachableNames(), []);
  late.engine.watchReachability();
  arena.perform(late);
  arena.advance(200);
  assert.deepEqual(late.engine.unreachableNames(), [other.name]);
  Object.assign(late.config, { silenceEvidence: false });
  arena.advance(1_000);
  assert.deepEqual(late.engine.unreachableNames(), []);
});

Deno.test("the accuser's own dial decides who checks; without it, only small clusters do", () => {
  const many = Array.from({ length: 34 }, (_, i) => `n${i}`);
  const cases = [
    [NAMES, {}, true],
    [NAMES, { isSilent: false }, false],
    [many, {}, false],
    [many, { isSilent: true }, true],
  ] as const;
  for (const [names, more, isChecked] of cases) {
    const { arena, accuse, cutOff, isMarked } = subscriberAndOther([...names]);
    cutOff();
    accuse(more);
    arena.advance(800);
    assert.equal(
      isMarked(),
      isChecked,
      `${names.length} ${JSON.stringify(more)}`,
    );
  }
});

Deno.test("the word of a late accuser reaches subscribers, although the suspicion needs no more", () => {
  const { arena, nodes, other, cutOff, isMarked } = subscriberAndOther();
  const suspect = {
    kind: "suspect",
    incarnation: 1,
    node: other.name,
  } as const;
  const relay = nodes[2] as Node;
  cutOff();
  for (const from of ["x", "y", "z"]) {
    feed(arena, relay, { ...suspect, from, isSilent: false });
  }
  arena.advance(300);
  assert.ok(!isMarked());
  feed(arena, relay, { ...suspect, from: "late", isSilent: true });
  arena.runUntil(isMarked, 300);
});
