/** What a node does about an outdated alive message that has its name at another address. */

import assert from "node:assert/strict";
import { aliveOf, Arena, feed, type Node } from "../arena.ts";
import { alive, LoneEngine, pingFrom, suspect } from "./lone_engine.ts";

const OTHER_IP = "10.0.0.9";
const OUTDATED = aliveOf("web", 1, [10, 0, 0, 9]);
const MINUTE_MS = 60_000;

/** Starts `web` with an incarnation above 1. `sentTo` collects the receivers of its packets. */
function start(): { arena: Arena; web: Node; sentTo: string[] } {
  const arena = new Arena();
  const web = arena.add("web");
  feed(arena, web, { kind: "suspect", incarnation: 1, node: "web", from: "x" });
  arena.advance(MINUTE_MS);
  const sentTo: string[] = [];
  arena.block = ({ from, to }) => {
    if (from === web.address) sentTo.push(to);
    return false;
  };
  return { arena, web, sentTo };
}

function conflictsOf({ logs }: Node): string[] {
  return logs.filter((line) => line.includes("Conflicting address"));
}

Deno.test("a namesake with a lower incarnation is logged, and causes no vote", () => {
  const { arena, web } = start();
  arena.add("web", { ip: OTHER_IP });
  for (const count of [1, 2]) {
    feed(arena, web, OUTDATED);
    arena.advance(MINUTE_MS);
    assert.equal(conflictsOf(web).length, count);
  }
  assert.match(conflictsOf(web).join(), /Theirs: 10\.0\.0\.9:7946/);
  assert.ok(!web.story.includes("conflict"));
});

Deno.test("many outdated messages cause one ping, and silence is no conflict", () => {
  const { arena, web, sentTo } = start();
  for (let i = 0; i < 20; i++) feed(arena, web, OUTDATED);
  arena.advance(MINUTE_MS);
  assert.deepEqual([sentTo, conflictsOf(web)], [[`${OTHER_IP}:7946`], []]);
});

Deno.test("neither our own address nor a refused node is pinged", () => {
  const { arena, web, sentTo } = start();
  feed(arena, web, aliveOf("web", 1, [10, 0, 0, 1]));
  web.refusal = "it belongs to another cluster";
  feed(arena, web, OUTDATED);
  arena.advance(MINUTE_MS);
  assert.deepEqual(sentTo, []);
});

Deno.test("another name at our former address is no conflict", () => {
  const { arena, web } = start();
  arena.add("db", { ip: OTHER_IP });
  feed(arena, web, OUTDATED);
  arena.advance(MINUTE_MS);
  assert.deepEqual(conflictsOf(web), []);
});

Deno.test("a predecessor that ends within 10 s is no conflict", () => {
  const { arena, web } = start();
  const predecessor = arena.add("web", { ip: OTHER_IP });
  feed(arena, web, OUTDATED);
  arena.advance(9_000);
  arena.crash(predecessor);
  arena.advance(MINUTE_MS);
  assert.deepEqual(conflictsOf(web), []);
});

Deno.test("a former address that still leads to us is no conflict", () => {
  const { arena, web, sentTo } = start();
  const forwarder = arena.add("forwarder", { ip: OTHER_IP });
  forwarder.engine.handlePacket = (from, bytes) => {
    web.engine.handlePacket(from, bytes);
    arena.perform(web);
  };
  feed(arena, web, OUTDATED);
  arena.advance(MINUTE_MS);
  assert.deepEqual(sentTo, [forwarder.address, web.address]);
  assert.deepEqual(conflictsOf(web), []);
});

Deno.test("a member's ping with the same sequence number does not end the check", () => {
  const a = new LoneEngine("b", { profile: { probeIntervalMs: 0 } });
  a.receive([suspect("a", 1), alive("a", 1, { port: 8000 })]);
  const ping = a.nextPing();
  a.receive(pingFrom("b", ping.seqNo));
  a.ack(ping);
  assert.equal(a.logs(/Conflicting address/).length, 1);
});

Deno.test("a ping without a sender's name does not cancel our probe with the same number", () => {
  const a = new LoneEngine("b");
  const ping = a.nextPing();
  a.receive({ ...pingFrom("b", ping.seqNo), sourceNode: "" });
  a.ack(ping);
  assert.equal(a.outputs("pingCompleted").length, 1);
});
