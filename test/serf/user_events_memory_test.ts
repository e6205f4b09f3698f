/** What a node remembers of user events, and hands to its next process. */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import type { SerfOptions } from "../tools/serf/parts.ts";
import {
  joinedNode,
  KNOWS_US,
  PEER,
  ScriptedNode,
  userEvent,
} from "./scripted_node.ts";

function restart(old: ScriptedNode, options: SerfOptions = {}): ScriptedNode {
  const memory = old.call((engine, nowMs) => engine.handOver(nowMs));
  assert.ok(memory);
  const node = new ScriptedNode(options);
  node.call((engine, nowMs) => engine.takeOver(memory, nowMs));
  return node;
}

Deno.test("forgotten events free their memory, also if several had one time", () => {
  const node = joinedNode({ eventBuffer: 4 });
  const payload = new Uint8Array(60_000);
  // Each name alone brings more than the 4 MiB that a node remembers.
  for (let ltime = 1n; ltime <= 80n; ltime++) {
    for (const name of ["a", "b"]) {
      node.receive(userEvent(ltime, { name, payload }));
    }
  }
  assert.equal(node.takeEvents().length, 160);
});

Deno.test("the next process with a smaller buffer keeps the newest events, and misses none", () => {
  const old = joinedNode();
  old.receive(...[2n, 16n, 17n, 20n].map((ltime) => userEvent(ltime)));
  const node = restart(old, { eventBuffer: 4 });
  assert.deepEqual(
    node.take("log").filter(({ level }) => level === "WARN"),
    [],
  );
  node.meet(PEER);
  node.receive(userEvent(16n));
  assert.equal(node.engine.lostEvents, 0, "it is a late copy");
  assert.deepEqual(
    node.accept(KNOWS_US).events.flatMap((group) => group?.ltime ?? []).sort(),
    [17n, 20n],
  );
});

Deno.test("the events of the previous process cause no push/pull", () => {
  const old = joinedNode({ eventBuffer: 4 });
  old.receive(userEvent(1n), userEvent(3n));
  const node = restart(old, { eventBuffer: 4 });
  node.meet(PEER);
  node.receive(userEvent(4n));
  node.run(5_000);
  assert.deepEqual(node.take("dial"), []);
});

Deno.test("the next process with a larger buffer does not deliver a forgotten event again", () => {
  const old = joinedNode({ eventBuffer: 4 });
  for (let ltime = 1n; ltime <= 20n; ltime++) old.receive(userEvent(ltime));
  const node = restart(old);
  node.receive(userEvent(16n), userEvent(17n), userEvent(21n));
  assert.deepEqual(node.takeDelivered(), ["user: e@21="]);
});

Deno.test("the next process does not wait for old gaps, and invents no age", () => {
  const events = [{ ltime: 1n, events: [userEvent(1n)] }];
  const old = joinedNode({}, { events });
  old.receive(userEvent(5n));
  const node = restart(old);
  node.receive(userEvent(6n));
  assert.deepEqual(node.takeDelivered(), ["user: e@6="]);
  const ages = node.accept(KNOWS_US).events
    .flatMap((group) => group?.events.map(({ ageMs }) => ageMs) ?? []);
  assert.deepEqual(ages, [undefined, 0, 0]);
});

Deno.test("our last event is unconfirmed until a member gossips that very event back", () => {
  const node = joinedNode();
  assert.equal(node.engine.hasUnconfirmedEvent, false);
  for (const ltime of [1n, 2n]) {
    node.call((engine, nowMs) =>
      engine.userEvent("e", EMPTY_BYTES, { coalesce: false }, nowMs)
    );
    node.receive(userEvent(ltime - 1n), userEvent(ltime, { name: "other" }));
    assert.equal(node.engine.hasUnconfirmedEvent, true);
    node.receive(userEvent(ltime));
    assert.equal(node.engine.hasUnconfirmedEvent, false);
  }
});
