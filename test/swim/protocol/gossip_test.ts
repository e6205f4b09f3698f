/** When nodes gossip, and to whom. */

import assert from "node:assert/strict";
import { hashOfText } from "../../../lib/kit/bytes.ts";
import { MessageType } from "../../../lib/wire/messages.ts";
import { aliveOf, Arena, feed, type Node } from "../arena.ts";

/** Far less than the 200 ms between two rounds of gossip. */
const SOON_MS = 25;

function names(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `n${i}`);
}

Deno.test("a broadcast leaves at once after a quiet time, and an idle node does not gossip", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b"]) as [Node, Node];
  arena.advance(10_000);
  const before = a.engine.metrics.packetsSent.value;
  arena.advance(5_000);
  // One ping and one ack per second, nothing else.
  assert.ok(a.engine.metrics.packetsSent.value - before <= 12);
  a.broadcasts.push(Uint8Array.of(MessageType.user, 42));
  a.engine.wakeGossip();
  arena.perform(a);
  arena.advance(2);
  assert.deepEqual(b.events.at(-1), {
    kind: "hostMessage",
    body: Uint8Array.of(42),
    from: a.address,
  });
});

Deno.test("our own broadcast reaches every member directly, also when we have just gossiped", () => {
  const arena = new Arena();
  const [first, ...others] = arena.cluster(names(20)) as [Node, ...Node[]];
  for (let meta = 1; meta <= 3; meta++) {
    first.meta = Uint8Array.of(meta);
    first.engine.updateMeta(5_000);
    arena.perform(first);
    // The pause between two eager pushes, plus the latency.
    arena.advance(3 + 1);
    for (const { engine, name } of others) {
      const known = engine.member(first.name)?.node.meta;
      assert.deepEqual(known, first.meta, `${name} knows update ${meta}`);
    }
  }
});

Deno.test("a broadcast that one member receives reaches all of them before the next round", () => {
  for (const count of [3, 10, 40, 100]) {
    const arena = new Arena();
    const nodes = arena.cluster(names(count));
    arena.advance(2_000);
    feed(arena, nodes[1] as Node, {
      kind: "alive",
      incarnation: 1,
      node: {
        name: "newcomer",
        addr: Uint8Array.of(10, 9, 9, 9),
        port: 7946,
        meta: new Uint8Array(0),
        vsn: Uint8Array.of(1, 5, 2, 2, 5, 4),
      },
    });
    arena.advance(SOON_MS);
    const ignorant = nodes.filter((node) => !node.stateOf("newcomer"));
    assert.deepEqual(ignorant.map(({ name }) => name), [], `of ${count}`);
  }
});

/** What survivors have missed of 50 broadcasts, some time after half of 60 members died. */
function missedAfterDeaths(afterMs: number): number {
  const arena = new Arena();
  const nodes = arena.cluster(names(60));
  arena.advance(5_000);
  const [first, ...others] = nodes.slice(0, 30) as [Node, ...Node[]];
  for (const node of nodes.slice(30)) arena.crash(node);
  arena.advance(afterMs);
  const newcomers = Array.from({ length: 50 }, (_, i) => `new${i}`);
  for (const [i, name] of newcomers.entries()) {
    feed(arena, first, aliveOf(name, 1, [10, 9, 9, i]));
    arena.advance(5);
  }
  arena.advance(2_000);
  const missed = others.flatMap((node) =>
    newcomers.filter((name) => node.stateOf(name) === undefined)
  );
  return missed.length / others.length / newcomers.length;
}

Deno.test("a broadcast reaches almost every survivor when half of the members have just died", () => {
  // The dead messages, which all members forward at first, take some of the space.
  const shares = [0, 500, 1_000, 2_000].map(missedAfterDeaths);
  // A periodic push/pull brings the remainder. Rounds alone miss a tenth.
  const mean = shares.reduce((sum, share) => sum + share) / shares.length;
  assert.ok(mean <= 0.05, `${shares} missed`);
});

Deno.test("a node whose neighbours do not echo forwards a broadcast to those next to it", () => {
  const arena = new Arena();
  const nodes = arena.cluster(names(30));
  arena.advance(5_000);
  const [first] = nodes as [Node];
  first.forwardsOnRing = () => false;
  const ring = nodes.toSorted((a, b) =>
    hashOfText(a.name) - hashOfText(b.name)
  );
  const place = ring.indexOf(first);
  const heard = new Set<string>();
  arena.block = ({ from, to, kind }) => {
    if (from === first.address && kind === "packet") heard.add(to);
    return false;
  };
  feed(arena, first, aliveOf("newcomer", 1, [10, 9, 9, 9]));
  arena.advance(SOON_MS);
  for (const next of [ring.at(place - 1), ring[(place + 1) % 30]]) {
    assert.ok(heard.has((next as Node).address));
  }
  // Two, and eight as memberlist sends a message to.
  assert.ok(heard.size <= 2 + 8 + 1, `${heard.size}`);
});

Deno.test("an event does not wait behind a storm of updates about other members", () => {
  const arena = new Arena();
  const [a, ...others] = arena.cluster(names(20)) as [Node, ...Node[]];
  arena.advance(5_000);
  for (let incarnation = 1; incarnation <= 200; incarnation++) {
    feed(arena, a, aliveOf("busy", incarnation, [10, 9, 9, 9]));
    arena.advance(50);
  }
  const event = Uint8Array.of(MessageType.user, 42);
  a.broadcasts.push(event);
  a.engine.wakeGossip();
  arena.perform(a);
  arena.advance(SOON_MS);
  for (const { events, name } of others) {
    const hasEvent = events.some((heard) =>
      heard.kind === "hostMessage" && heard.body[0] === event[1]
    );
    assert.ok(hasEvent, name);
  }
});

Deno.test("a storm of broadcasts is sent in few packets, and arrives", () => {
  const arena = new Arena();
  const [a, ...others] = arena.cluster(names(20)) as [Node, ...Node[]];
  arena.advance(5_000);
  const before = a.engine.metrics.packetsSent.value;
  for (let meta = 0; meta < 1_000; meta++) {
    a.meta = Uint8Array.of(meta >> 8, meta & 255);
    a.engine.updateMeta(5_000);
    arena.perform(a);
    arena.advance(1);
  }
  // What the budget holds and gains in a second, 5 rounds to 3 members, and probes.
  const sent = a.engine.metrics.packetsSent.value - before;
  assert.ok(sent <= 100 + 15 + 5 * 3 + 10, `${sent} packets in a second`);
  arena.advance(300);
  for (const { engine } of others) {
    assert.deepEqual(engine.member(a.name)?.node.meta, a.meta);
  }
});
