import assert from "node:assert/strict";
import { encodeMessage } from "../../../lib/wire/messages.ts";
import { Arena, feed, type Node } from "../arena.ts";

const BODY = Uint8Array.of(7, 7);
const MESSAGE = encodeMessage({ kind: "user", body: BODY });

/** @returns for each member that acknowledges, whether that is enough */
function seek(arena: Arena, node: Node): boolean[] {
  const receipts: boolean[] = [];
  node.engine.sendUntilAcked(MESSAGE, (isEnough) => receipts.push(isEnough));
  arena.perform(node);
  return receipts;
}

function count(node: Node, type: string): number {
  return node.events.filter((event) => event.kind === type).length;
}

/** Three nodes that have nothing left to gossip. */
function quiet(): [Arena, Node, Node, Node] {
  const arena = new Arena();
  const nodes = arena.cluster(["a", "b", "c"]);
  arena.runUntil(
    () => nodes.every(({ engine }) => engine.queueDepth === 0),
    10_000,
  );
  return [arena, ...nodes as [Node, Node, Node]];
}

Deno.test("Receipts.start() sends the message to a few members and reports the first ack of each", () => {
  const [arena, a, b, c] = quiet();
  const receipts = seek(arena, a);
  arena.advance(3_000);
  assert.deepEqual(receipts, [false, true]);
  for (const node of [b, c]) assert.equal(count(node, "hostMessage"), 1);
  assert.equal(count(a, "pingCompleted") > 0, true, "probes go on");
});

Deno.test("Receipts.start() pings at most three members at a time", () => {
  const arena = new Arena();
  const nodes = arena.cluster(["a", "b", "c", "d", "e", "f", "g"]);
  const [a] = nodes as [Node];
  const receipts = seek(arena, a);
  arena.advance(100);
  const asked = nodes.filter((node) => count(node, "hostMessage") > 0);
  assert.equal(asked.length, 3);
  assert.deepEqual(receipts, [false, false, true], "three are enough");
});

Deno.test("Receipts.start() repeats until giveUp()", () => {
  const [arena, a, b, c] = quiet();
  arena.block = ({ from }) => from !== a.address;
  const receipts = seek(arena, a);
  arena.advance(900);
  assert.deepEqual(receipts, []);
  // At once, and then once in each gossip interval.
  assert.equal(count(b, "hostMessage"), 5);
  a.engine.stopSendingUntilAcked();
  arena.advance(1_000);
  assert.equal(count(b, "hostMessage") + count(c, "hostMessage"), 10);
});

Deno.test("Receipts.start() accepts a late ack, but no unrelated one", () => {
  const [arena, a] = quiet();
  arena.block = () => true;
  const receipts = seek(arena, a);
  arena.advance(500);
  const ack = (seqNo: number) =>
    feed(arena, a, { kind: "ack", seqNo, payload: new Uint8Array(0) });
  for (const seqNo of [0, 1_000_000]) ack(seqNo);
  assert.deepEqual(receipts, []);
  // One of the first pings, of which the last probe was not far.
  for (let seqNo = 1; seqNo <= 40; seqNo++) ack(seqNo);
  assert.deepEqual(receipts, [false, true]);
});

Deno.test("Receipts.start() also announces our leave", () => {
  const [arena, a, b] = quiet();
  arena.block = ({ from }) => from === a.address;
  const receipts = seek(arena, a);
  arena.advance(100);
  a.engine.leave(5_000);
  // Gossip has given up by then.
  arena.runUntil(() => a.engine.queueDepth === 0, 5_000);
  arena.block = () => false;
  arena.advance(250);
  assert.deepEqual(receipts, [false, true]);
  assert.equal(b.stateOf("a"), "left");
  const gone = b.events.filter((event) => event.kind === "memberLeave");
  assert.deepEqual(gone.map(({ hasLeft }) => hasLeft), [true]);
});
