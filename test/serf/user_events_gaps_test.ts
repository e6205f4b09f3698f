/** How a node waits for missing events, asks for them, and counts those that are lost. */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import { eventId, linkTo } from "../../lib/serf/order/event_link.ts";
import type { UserEventMessage } from "../../lib/wire/serf_messages.ts";
import {
  joinedNode,
  KNOWS_US,
  PEER,
  ScriptedNode,
  userEvent,
} from "./scripted_node.ts";

/** An event that links to one with the time `missing`, which never arrives. */
function linked(ltime: bigint, missing: bigint): UserEventMessage {
  const previous = linkTo(missing, eventId("missing", EMPTY_BYTES), ltime);
  assert.ok(previous !== undefined);
  return userEvent(ltime, { previous });
}

Deno.test("an event waits for a gap for two and a half gossip intervals", () => {
  const node = joinedNode();
  node.receive(userEvent(2n));
  node.run(499);
  assert.deepEqual(node.takeDelivered(), []);
  node.run(1);
  assert.deepEqual(node.takeDelivered(), ["user: e@2="]);
});

Deno.test("no more than 4 MiB of events wait for a gap", () => {
  const node = joinedNode();
  const payload = new Uint8Array(32_768);
  for (let i = 2n; i <= 128n; i++) node.receive(userEvent(i, { payload }));
  assert.equal(node.takeEvents().length, 0);
  node.receive(userEvent(129n, { payload }));
  assert.equal(node.takeEvents().length, 128);
});

Deno.test("an event waits for the one that it links to, unless members have forgotten that", () => {
  for (const missing of [96n, 97n]) {
    const node = joinedNode({ eventBuffer: 4 }, { eventLTime: 100n });
    node.receive(linked(100n, missing));
    assert.equal(node.takeDelivered().length, missing === 96n ? 1 : 0);
  }
});

Deno.test("a node asks about a gap after a second, and again until a member has answered", () => {
  const node = joinedNode();
  node.receive(userEvent(2n));
  node.run(500);
  // The missing event may still be on its way to this peer too.
  node.accept(KNOWS_US);
  node.run(499);
  assert.deepEqual(node.take("dial"), []);
  node.run(1);
  const [first] = node.take("dial");
  assert.ok(first);
  node.call((engine, nowMs) =>
    engine.handleDialFailed(first.streamId, {
      why: "no route",
      isRefused: false,
    }, nowMs)
  );
  node.receive(userEvent(3n));
  node.run(999);
  assert.deepEqual(node.take("dial"), []);
  node.run(1);
  const [second] = node.take("dial");
  assert.ok(second);
  node.answer(second.streamId, KNOWS_US);
  node.run(30_000);
  assert.deepEqual(node.take("dial"), []);
});

Deno.test("after a sleep, a node asks about a gap at once", () => {
  const node = joinedNode();
  node.sleptMs = 60_000;
  node.receive(userEvent(2n));
  node.run(100);
  assert.equal(node.take("dial").length, 1);
});

Deno.test("an event that only a link has named is lost when members forget its time", () => {
  const node = joinedNode({ eventBuffer: 4 });
  node.receive(linked(2n, 1n), userEvent(4n));
  assert.equal(node.engine.lostEvents, 0);
  node.receive(userEvent(5n));
  assert.equal(node.engine.lostEvents, 1);
});

Deno.test("the losses of one second are logged in one line, and late copies are none", () => {
  const node = joinedNode({ eventBuffer: 4 });
  node.receive(userEvent(1n), linked(101n, 100n));
  node.run(2_000);
  node.receive(...[1n, 2n, 3n].map((ltime) => userEvent(ltime)));
  node.run(2_000);
  node.receive(userEvent(4n));
  node.run(2_000);
  assert.deepEqual(
    node.take("log").flatMap(({ text }) => /Lost.* \d+/.exec(text) ?? []),
    ["Lost at least 2", "Lost at least 1"],
  );
});

Deno.test("a new member can lose only events that its first peer still remembered", () => {
  const node = joinedNode({}, { eventLTime: 1_000n });
  node.accept({ ...KNOWS_US, eventLTime: 2_000n });
  node.receive(userEvent(487n));
  assert.equal(node.engine.lostEvents, 0);
  node.receive(userEvent(488n));
  assert.equal(node.engine.lostEvents, 1);
});

Deno.test("after a planned restart, a node can lose any event since the hand-over", () => {
  const node = new ScriptedNode();
  node.call((engine, wallMs) => {
    const memory = { members: [PEER], firstTime: 0n, wallMs, groups: [] };
    engine.takeOver(memory, wallMs);
  });
  node.join({ ...KNOWS_US, eventLTime: 1_000n });
  node.receive(userEvent(1n));
  assert.equal(node.engine.lostEvents, 1);
});
