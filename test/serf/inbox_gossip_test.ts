/** Which of the messages that arrive are gossiped on. */

import assert from "node:assert/strict";
import { FAR_LTIME, LAST_LTIME } from "../../lib/serf/lamport.ts";
import type { SerfMessage } from "../../lib/wire/serf_messages.ts";
import { query } from "./query/queries.ts";
import { joinedNode, leaveIntent, userEvent } from "./scripted_node.ts";

function gossipAt(ltime: bigint): SerfMessage[] {
  return [
    { kind: "join", node: "b", ltime },
    leaveIntent("b", ltime),
    userEvent(ltime),
    query(ltime, 1),
  ];
}

Deno.test("a message whose time is too far ahead moves no clock, and is not gossiped", () => {
  const node = joinedNode();
  const before = node.engine.stats();
  node.receive(...gossipAt(FAR_LTIME));
  assert.deepEqual(node.engine.stats(), before);
  assert.deepEqual(node.takeEvents(), []);
});

Deno.test("a message with the last time is not gossiped, because it would circulate for ever", () => {
  for (const ltime of [LAST_LTIME - 1n, LAST_LTIME]) {
    for (const message of gossipAt(ltime)) {
      const node = joinedNode();
      node.join({ ltime: ltime - 1n, eventLTime: ltime, queryLTime: ltime });
      node.run(5_000);
      node.take("packet");
      node.receive(message);
      node.run(200);
      const [sent] = node.takeSent(message.kind);
      assert.equal(sent !== undefined, ltime < LAST_LTIME, message.kind);
    }
  }
});

Deno.test("a leave intent about another member is not refuted", () => {
  const node = joinedNode();
  node.receive(leaveIntent("b", 5n));
  node.run(1_000);
  assert.deepEqual(node.takeSent("join"), []);
});

Deno.test("an event that may have waited through a pause is delivered, but not gossiped", () => {
  const node = joinedNode();
  // A pause shows in an overdue timer, here that of gossip.
  node.meet("b");
  node.nowMs += 60_000;
  node.receive(userEvent(1n));
  node.run(1_000);
  assert.deepEqual(node.takeDelivered(), ["user: e@1="]);
  assert.deepEqual(node.takeSent("userEvent"), []);
});

Deno.test("another member's query is not gossiped after its deadline", () => {
  const node = joinedNode();
  node.receive(query(5n, 1));
  assert.equal(node.engine.stats().get("query_queue"), "1");
  node.take("packet");
  node.nowMs += 2_000;
  node.run(1_000);
  assert.deepEqual(node.takeSent("query"), []);
});

Deno.test("a response is not relayed to an unusable address", () => {
  const node = joinedNode();
  node.receive({
    kind: "relay",
    dest: { addr: Uint8Array.of(10, 0, 0, 9), port: 0, zone: "" },
    destName: "asker",
    body: Uint8Array.of(5, 0x80),
  });
  assert.deepEqual(node.take("packet"), []);
  assert.deepEqual(node.take("log").map(({ text }) => text), [
    "serf: Error forwarding message to 10.0.0.9:0: no such address",
  ]);
});
