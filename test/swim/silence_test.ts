/** Silence counts only where dials can get through. `lab/sim/stories` has the times. */

import assert from "node:assert/strict";
import type { Nack } from "../../lib/wire/messages.ts";
import { Arena, feed, type Node } from "./arena.ts";

const NAMES = ["n0", "n1", "n2", "n3", "n4", "n5"];

function marksOf(nodes: readonly Node[]): string[] {
  return nodes.flatMap(({ engine }) => engine.unreachableNames());
}

function noticeAbout(silent: string, silentAt: string): Nack {
  return { kind: "nack", seqNo: 0, silent, silentAt, noticeId: 1 };
}

Deno.test("a paused member behind a firewall that drops dials is not unreachable", () => {
  for (const dropsDials of [true, false]) {
    const arena = new Arena();
    const nodes = arena.cluster(NAMES);
    const { address } = nodes.at(-1) as Node;
    for (const { engine } of nodes) engine.watchReachability();
    arena.block = ({ to, kind }) =>
      dropsDials && to === address && kind === "stream";
    arena.advance(20_000);
    arena.block = ({ from, to }) => from === address || to === address;
    arena.advance(3_500);
    assert.equal(marksOf(nodes).length, dropsDials ? 0 : 5);
  }
});

Deno.test("a reader that comes after the notice checks it, and the setting ends its marks", () => {
  const arena = new Arena();
  const nodes = arena.cluster(NAMES);
  const [reader, { address, name }] = nodes as [Node, Node];
  arena.advance(10_000);
  arena.block = ({ from, to }) => from === address || to === address;
  arena.advance(3_000);
  assert.deepEqual(marksOf(nodes), []);
  reader.engine.watchReachability();
  arena.perform(reader);
  arena.advance(200);
  assert.deepEqual(marksOf(nodes), [name]);
  Object.assign(reader.config, { silenceEvidence: false });
  arena.advance(200);
  assert.deepEqual(marksOf(nodes), []);
});

Deno.test("a mark ends by itself if only its reader cannot reach the member", () => {
  const arena = new Arena();
  const [reader, { address, name }] = arena.cluster(NAMES) as [Node, Node];
  reader.engine.watchReachability();
  arena.advance(10_000);
  arena.block = ({ from, to }) => from === reader.address && to === address;
  feed(arena, reader, noticeAbout(name, address));
  arena.advance(200);
  assert.deepEqual(marksOf([reader]), [name]);
  arena.advance(5_400);
  assert.deepEqual(marksOf([reader]), []);
});

Deno.test("a reader that nobody answers believes no notice", () => {
  const arena = new Arena();
  const [reader, { address, name }] = arena.cluster(NAMES) as [Node, Node];
  reader.engine.watchReachability();
  arena.advance(10_000);
  arena.block = ({ from }) => from === reader.address;
  feed(arena, reader, noticeAbout(name, address));
  for (let step = 0; step < 20; step++) {
    arena.advance(100);
    assert.deepEqual(marksOf([reader]), []);
  }
});

Deno.test("a notice about an address that a member has given up sets no mark", () => {
  const arena = new Arena();
  const [reader, { address, name }] = arena.cluster(NAMES) as [Node, Node];
  reader.engine.watchReachability();
  arena.advance(10_000);
  // The reader's own check fails, as it does now and then when packets are lost.
  arena.block = ({ from, to }) => from === reader.address && to === address;
  feed(arena, reader, noticeAbout(name, "10.8.8.8:7946"));
  arena.advance(200);
  assert.deepEqual(marksOf([reader]), []);
});

Deno.test("forged requests to a witness cause few dials, and none to a stranger", () => {
  const arena = new Arena();
  const [witness, target] = arena.cluster(NAMES) as [Node, Node];
  arena.advance(10_000);
  const before = arena.dials.length;
  for (let seqNo = 1; seqNo <= 500; seqNo++) {
    feed(arena, witness, {
      kind: "indirectPing",
      seqNo,
      target: seqNo % 2
        ? target.config.advertiseAddr
        : Uint8Array.of(10, 8, 8, 8),
      port: 7946,
      node: target.name,
      nack: true,
      sourceAddr: new Uint8Array(0),
      sourcePort: 0,
      sourceNode: "",
      dial: true,
    });
    arena.advance(10);
  }
  const dials = arena.dials.slice(before).map(({ to }) => to);
  assert.ok(dials.length >= 10 && dials.length <= 16, `${dials.length}`);
  assert.ok(!dials.includes("10.8.8.8:7946"));
});
