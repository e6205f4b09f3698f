/**
 * Tests with a name in backquotes replay sequences that were run against serf
 * 0.9.4, and expect the same results.
 */

import assert from "node:assert/strict";
import {
  encodePushPull,
  type SerfPushPull,
} from "../../lib/wire/serf_messages.ts";
import { mergeState, nodeOf, Parts, SELF } from "../tools/serf/parts.ts";
import { decodePushPull } from "../tools/wire/whole.ts";

const NO_BYTES = new Uint8Array(0);

function start(): Parts {
  const parts = new Parts();
  parts.memberTable.joined(nodeOf(SELF));
  parts.takeEvents();
  parts.takeLog();
  return parts;
}

function state(changes: Partial<SerfPushPull>): Uint8Array {
  return encodePushPull({
    ltime: 0n,
    statusLTimes: new Map(),
    leftMembers: [],
    eventLTime: 0n,
    events: [],
    queryLTime: 0n,
    ...changes,
  });
}

Deno.test("PushPulls.merge() takes over clocks, intents and events (`pushpull_merge`)", () => {
  const parts = start();
  const { core, recent, queues } = parts;
  const remote = state({
    ltime: 100n,
    statusLTimes: new Map([["w", 7n]]),
    leftMembers: ["v"],
    eventLTime: 50n,
    events: [undefined, {
      ltime: 3n,
      events: [{ name: "old", payload: NO_BYTES }],
    }],
    queryLTime: 60n,
  });
  parts.nowMs = 9;
  assert.equal(mergeState(parts, remote, false), false);
  assert.equal(core.clock.time, 100n);
  assert.equal(core.eventClock.time, 50n);
  assert.equal(core.queryClock.time, 60n);
  assert.deepEqual(recent.get("w"), {
    type: "join",
    ltime: 7n,
    atMs: 9,
    isPrune: false,
  });
  assert.deepEqual(recent.get("v"), {
    type: "left",
    ltime: 1n,
    atMs: 9,
    isPrune: false,
  });
  assert.deepEqual(parts.takeEvents(), ["user: old@3="]);
  assert.equal(queues.backlog.size, 0, "nothing of it is passed on");
});

Deno.test("PushPulls.merge() drops the past when asked to (`ignore_old_join`)", () => {
  const parts = start();
  const remote = state({
    eventLTime: 80n,
    events: [
      { ltime: 79n, events: [{ name: "ign", payload: NO_BYTES }] },
      { ltime: 80n, events: [{ name: "keep", payload: NO_BYTES }] },
    ],
  });
  mergeState(parts, remote, true);
  assert.deepEqual(parts.takeEvents(), ["user: keep@80="]);
  assert.equal(parts.core.oldEventFilter.cutoffTime, 80n);
  assert.equal(parts.core.eventClock.time, 81n);
});

Deno.test("PushPulls.merge() refuses bytes that are no state", () => {
  const parts = start();
  for (const body of [[], [3], [2, 0xc1]]) {
    assert.equal(mergeState(parts, Uint8Array.from(body), false), false);
  }
  const log = parts.takeLog();
  assert.equal(log[0], "[ERR] serf: Remote state is zero bytes");
  assert.equal(log[1], "[ERR] serf: Remote state has bad type prefix: 3");
  assert.match(log[2] ?? "", /^\[ERR\] serf: Failed to decode remote state: /);
  assert.equal(parts.core.metrics.refused.value, 3);
});

Deno.test("PushPulls.localState() contains everything that we know", () => {
  const parts = start();
  const { memberTable, userEvents, pushPulls, core } = parts;
  for (const name of ["b", "c"]) memberTable.joined(nodeOf(name));
  memberTable.joinIntent("b", 9n);
  memberTable.leaveIntent({ node: "c", ltime: 10n, prune: false });
  memberTable.gone("c");
  const payload = Uint8Array.of(1, 2);
  userEvents.handleGossip({ ltime: 4n, name: "e", payload, coalesce: true });
  core.queryClock.witness(20n);

  parts.nowMs = 7;
  const told = decodePushPull(pushPulls.localState());
  assert.equal(told.ltime, 11n);
  assert.deepEqual(
    new Map(told.statusLTimes),
    new Map([[SELF, 0n], ["b", 9n], ["c", 10n]]),
  );
  assert.deepEqual(told.leftMembers, ["c"]);
  assert.equal(told.eventLTime, 5n);
  assert.equal(told.queryLTime, 21n);
  assert.equal(told.events.length, 512);
  assert.deepEqual(told.events.filter((group) => group !== undefined), [
    { ltime: 4n, events: [{ name: "e", payload, ageMs: 7 }] },
  ]);
});

Deno.test("PushPulls.localState() does not get ahead of a leave intent", () => {
  const teller = start();
  const listener = start();
  const intent = { node: "b", ltime: 9n, prune: false };
  for (const { memberTable } of [teller, listener]) {
    memberTable.joined(nodeOf("b"));
  }
  teller.memberTable.leaveIntent(intent);
  mergeState(listener, teller.pushPulls.localState(), false);
  assert.equal(listener.memberTable.member("b")?.status, "alive");
  assert.equal(listener.memberTable.leaveIntent(intent), "new");
  assert.equal(listener.memberTable.member("b")?.status, "leaving");
});
