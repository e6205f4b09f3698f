/** What a node does about the members in a peer's state. */

import assert from "node:assert/strict";
import { FAR_LTIME } from "../../lib/serf/lamport.ts";
import {
  joinedNode,
  leaveIntent,
  PEER,
  type PeerState,
  userEvent,
} from "./scripted_node.ts";

Deno.test("a prune is gossiped again only if the peer has missed it, and holds the member for dead", () => {
  const listed = (ltime: bigint): PeerState => ({
    statusLTimes: new Map([["b", ltime]]),
  });
  const cases: [PeerState, isRepeated: boolean][] = [
    [listed(3n), true],
    [{ ...listed(3n), dead: ["b"] }, true],
    [{ ...listed(3n), alive: [PEER, "b"] }, false],
    [listed(10n), false],
    [{}, false],
  ];
  const prune = leaveIntent("b", 10n, true);
  for (const [i, [state, isRepeated]] of cases.entries()) {
    const node = joinedNode({}, { alive: [PEER, "b"] });
    node.lose("b");
    node.receive(prune);
    node.run(5_000);
    node.take("packet");
    node.accept(state);
    node.run(200);
    const [sent] = node.takeSent("leave");
    assert.deepEqual(sent, isRepeated ? prune : undefined, `case ${i}`);
  }
});

Deno.test("one state makes a node repeat at most 256 prunes", () => {
  const names = Array.from({ length: 260 }, (_, i) => `m${i}`);
  const node = joinedNode();
  for (const name of names) {
    node.meet(name);
    node.lose(name);
    node.receive(leaveIntent(name, 10n, true));
  }
  node.run(60_000);
  node.take("packet");
  node.accept({ statusLTimes: new Map(names.map((name) => [name, 3n])) });
  assert.equal(node.engine.stats().get("intent_queue"), "256");
});

Deno.test("a live member that a peer lists as left is told so once, so that it can refute", () => {
  const node = joinedNode({}, { alive: [PEER, "live", "failed"] });
  node.lose("failed");
  const leftMembers = ["live", "failed", "unknown"];
  const statusLTimes = new Map(leftMembers.map((name) => [name, 4n]));
  node.accept({ leftMembers, statusLTimes });
  assert.deepEqual(node.takeSent("leave"), [leaveIntent("live", 5n)]);
  node.accept({ leftMembers, statusLTimes });
  assert.deepEqual(node.takeSent("leave"), []);
});

Deno.test("one state makes a node tell at most 32 members of their leave", () => {
  const leftMembers = Array.from({ length: 40 }, (_, i) => `m${i}`);
  const node = joinedNode({}, { alive: [PEER, ...leftMembers] });
  node.accept({ leftMembers });
  assert.equal(node.takeSent("leave").length, 32);
});

Deno.test("times in a state that are too far ahead change no member and no clock", () => {
  const node = joinedNode({}, { alive: [PEER, "b", "c"] });
  const before = node.engine.stats();
  node.accept({
    leftMembers: ["b"],
    statusLTimes: new Map([["b", FAR_LTIME], ["c", FAR_LTIME]]),
    events: [{ ltime: FAR_LTIME, events: [userEvent(FAR_LTIME)] }],
  });
  assert.equal(node.engine.member("b")?.status, "alive");
  assert.deepEqual(node.engine.stats(), before);
  assert.deepEqual(node.takeEvents(), []);
});
