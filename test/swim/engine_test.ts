/** Tests for starting, leaving and stopping an engine, and for refusing foreign nodes. */

import assert from "node:assert/strict";
import { Keyring } from "../../lib/wire/keyring.ts";
import { aliveOf, Arena, feed, type Node } from "./arena.ts";

Deno.test("only nodes with a key can join an encrypted cluster", () => {
  const key = Uint8Array.from({ length: 16 }, (_, i) => i);
  const arena = new Arena();
  const a = arena.add("a", { keyring: new Keyring([key]) });
  const unknownPeer = arena.add("stranger");
  const friend = arena.add("friend", { keyring: new Keyring([key]) });
  const joins = [unknownPeer, friend].map((node) =>
    arena.join(node, [a.address])
  );
  arena.advance(1_000);
  assert.equal(a.stateOf("friend"), "alive");
  assert.equal(a.stateOf("stranger"), undefined);
  assert.equal(unknownPeer.stateOf("a"), undefined);
  assert.equal(joins[0]?.outcome?.contacted, 0);
  assert.equal(joins[0]?.outcome?.errors.length, 1);
});

Deno.test("after shutdown(), inputs are ignored and no timer is set", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node];
  a.engine.shutdown();
  a.engine.drain();
  assert.equal(a.engine.nextDeadlineMs(), undefined);
  feed(arena, a, aliveOf("z", 1, [10, 0, 0, 9]));
  assert.equal(a.stateOf("z"), undefined);
});
