import assert from "node:assert/strict";
import { userMessage } from "../../lib/serf/queues.ts";
import { BOTH_SIDES } from "../../lib/swim/ring/hash_ring.ts";
import { bodyOf, Parts, takeOptions } from "../tools/serf/parts.ts";

/** What a packet spends on each part. */
const OVERHEAD_BYTES = 2;

/** @param number makes messages with one mark differ, since equal ones are queued once */
function message(bodyBytes: number, mark: number, number = mark): Uint8Array {
  return userMessage(new Uint8Array(bodyBytes).fill(mark).fill(number, -1));
}

Deno.test("Queues fills a packet with queries, then events, and keeps a quarter for intents", () => {
  const { queues } = new Parts();
  // Each takes 13 bytes in a packet.
  for (let i = 0; i < 20; i++) {
    queues.put("Event", message(10, 3, i), "own");
    queues.put("Query", message(10, 2, i), "own");
    queues.put("Intent", message(10, 1, i), "own");
  }
  const countsIn = (messages: number) => {
    const marks = queues.take(takeOptions(messages * 13)).map((bytes) =>
      bodyOf(bytes)[0]
    );
    return [2, 3, 1].map((mark) =>
      marks.filter((each) => each === mark).length
    );
  };
  assert.deepEqual(countsIn(4), [3, 0, 1]);
  assert.deepEqual(countsIn(40), [20, 10, 10]);
  assert.deepEqual(countsIn(100), [20, 20, 20]);
});

Deno.test("Queues returns leaves separately, our own before those of others", () => {
  const { queues } = new Parts();
  queues.put("Intent", message(10, 3), "own");
  queues.putLeave("others", message(20, 2));
  queues.putLeave("own", message(10, 1));
  const marksOf = (taken: Uint8Array[]) =>
    taken.map((bytes) => bodyOf(bytes)[0]);
  assert.equal(queues.depth("Intent"), 3, "all of them are intents");
  const urgent = (roomBytes: number) =>
    marksOf(queues.takeUrgent(takeOptions(roomBytes)));
  assert.deepEqual(urgent(12), []);
  assert.deepEqual(urgent(13), [1]);
  assert.deepEqual(urgent(1_000), [1, 2]);
  assert.deepEqual(marksOf(queues.take(takeOptions(1_000))), [3]);
  for (let i = 0; i < 2; i++) assert.deepEqual(urgent(1_000), [1, 2]);
  assert.deepEqual(urgent(1_000), [2]);
  assert.deepEqual(urgent(1_000), []);
  assert.equal(queues.depth("Intent"), 1);
});

Deno.test("Queues.takeUrgent() limits leaves of others to a quarter of the space", () => {
  const { queues } = new Parts();
  for (let i = 0; i < 100; i++) {
    queues.putLeave("own", message(47, 1, i));
    queues.putLeave("others", message(47, 2, i));
  }
  const countsIn = (roomBytes: number) => {
    const marks = queues.takeUrgent(takeOptions(roomBytes))
      .map((bytes) => bodyOf(bytes)[0]);
    return [1, 2].map((mark) => marks.filter((each) => each === mark).length);
  };
  // Each takes 50 bytes.
  assert.deepEqual(countsIn(1_000), [20, 0], "our own may take all of it");
  for (let i = 0; i < 19; i++) countsIn(1_000);
  assert.deepEqual(countsIn(1_000), [0, 5]);
  assert.deepEqual(countsIn(199), [0, 0]);
});

Deno.test("Queues.putLeave() queues a leave too long for that share with the other intents", () => {
  const { queues } = new Parts();
  // A quarter of the longest message, less the overhead and the type byte.
  const longest = 1_396 / 4 - OVERHEAD_BYTES - 1;
  queues.putLeave("others", message(longest, 1));
  queues.putLeave("others", message(longest + 1, 2));
  queues.putLeave("own", message(longest + 2, 3));
  const marksOf = (taken: Uint8Array[]) =>
    taken.map((bytes) => bodyOf(bytes)[0]);
  assert.deepEqual(marksOf(queues.takeUrgent(takeOptions(1_398))), [3, 1]);
  assert.deepEqual(marksOf(queues.take(takeOptions(1_398))), [2]);
});

Deno.test("Queues counts dropped leaves as intents", () => {
  const parts = new Parts({ queueDepthMax: 100 });
  const { queues } = parts;
  for (let i = 0; i < 102; i++) queues.putLeave("others", message(10, i));
  for (let i = 0; i < 40; i++) queues.put("Intent", message(10, i), "own");
  queues.check();
  assert.deepEqual(parts.takeLog(), [
    "[WARN] serf: Intent queue depth: 142",
    "[WARN] serf: Intent queue depth (142) exceeds limit (100), dropping messages!",
  ]);
});

Deno.test("Queues.drainFinished() returns what follows when a leave was gossiped", () => {
  const { queues } = new Parts();
  const follow = () => {};
  queues.putLeave("own", message(10, 1), follow);
  queues.putLeave("others", message(10, 2));
  assert.deepEqual(queues.drainFinished(), []);
  for (let i = 0; i < 4; i++) queues.takeUrgent(takeOptions(1_000));
  assert.deepEqual(queues.drainFinished(), [follow]);
  assert.deepEqual(queues.drainFinished(), []);
});

Deno.test("Queues finishes a message too long for any packet immediately", () => {
  const { queues } = new Parts();
  const follow = () => {};
  queues.putLeave("own", message(1_396, 1), follow);
  assert.deepEqual(queues.drainFinished(), [follow]);
  assert.equal(queues.backlog.size, 0);
  queues.put("Intent", message(1_395, 1), "own");
  assert.equal(queues.depth("Intent"), 1);
});

Deno.test("Queues drops messages beyond its depth and logs it at the next check", () => {
  const parts = new Parts({ queueDepthMax: 200 });
  const { queues } = parts;
  for (let i = 0; i < 127; i++) queues.put("Event", message(10, i), "own");
  queues.check();
  assert.deepEqual(parts.takeLog(), []);
  queues.put("Event", message(10, 127), "own");
  queues.check();
  assert.deepEqual(parts.takeLog(), ["[WARN] serf: Event queue depth: 128"]);
  for (let i = 128; i < 203; i++) queues.put("Event", message(10, i), "own");
  assert.equal(queues.depth("Event"), 200);
  queues.check();
  assert.deepEqual(parts.takeLog(), [
    "[WARN] serf: Event queue depth: 203",
    "[WARN] serf: Event queue depth (203) exceeds limit (200), dropping messages!",
  ]);
  queues.check();
  assert.deepEqual(parts.takeLog(), ["[WARN] serf: Event queue depth: 200"]);
});

Deno.test("Queues.repeatLeave() makes a leave fresh that is still being gossiped", () => {
  const { queues } = new Parts();
  queues.putLeave("own", message(10, 1));
  queues.takeUrgent(takeOptions(100));
  assert.equal(queues.backlog.own, 0);
  queues.repeatLeave(message(10, 1));
  assert.equal(queues.backlog.own, 1);
});

Deno.test("Queues drops a query at its deadline, even if no member has received it", () => {
  const parts = new Parts();
  const { queues } = parts;
  const depthAt = (nowMs: number) => {
    parts.nowMs = nowMs;
    queues.expire({ hasGossipTargets: false });
    return queues.depth("Query");
  };
  queues.putQuery(message(10, 1), "own", {
    ltime: 1n,
    timeoutNs: 5_000_000_000n,
  });
  assert.deepEqual([depthAt(4_999), depthAt(5_001)], [1, 0]);
});

Deno.test("Queues drops an event that has no member to go to", () => {
  const { queues } = new Parts();
  queues.put("Event", message(10, 1), "own");
  queues.expire({ hasGossipTargets: true });
  assert.equal(queues.depth("Event"), 1);
  queues.expire({ hasGossipTargets: false });
  assert.equal(queues.depth("Event"), 0);
});

Deno.test("Queues gives events the whole packet while no intent waits", () => {
  const { queues } = new Parts();
  for (let i = 0; i < 4; i++) queues.put("Event", message(10, 3, i), "own");
  assert.equal(queues.take(takeOptions(4 * 13)).length, 4);
});

Deno.test("Queues tells the eager push what waits for a first or second transmission", () => {
  const { queues } = new Parts();
  const waiting = (): unknown[] => [
    queues.hasFreshPriority,
    queues.unsentEvents,
    queues.unackedSides,
  ];
  queues.put("Intent", message(10, 1), "own");
  assert.deepEqual(waiting(), [false, 0, 0]);
  queues.put("Event", message(10, 2), "own");
  queues.put("Event", message(10, 3), "others");
  assert.deepEqual(waiting(), [true, 1, 0]);
  queues.take(takeOptions(1_000));
  assert.deepEqual(waiting(), [false, 0, BOTH_SIDES]);
});

Deno.test("Queues.takeUrgent() repeats leaves of others beside any news about others", () => {
  const { queues, core } = new Parts();
  queues.putLeave("others", message(10, 1));
  const counts = (["own", "others", "others", "own"] as const).map((which) =>
    queues.takeUrgent({ ...takeOptions(1_000), which }).length
  );
  assert.deepEqual(counts, [0, 1, 1, 0]);
  assert.equal(core.metrics.msgsSent.count, 2);
});
