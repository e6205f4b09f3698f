/**
 * Rules of the member table. Tests with a name in backquotes replay sequences that
 * were run against serf 0.9.4, and expect the same results.
 */

import assert from "node:assert/strict";
import { fc } from "../../properties.ts";
import {
  nodeOf,
  Parts,
  SELF,
  type SerfOptions,
} from "../../tools/serf/parts.ts";

/** A member table that contains the local node, with the resulting events already consumed. */
function start(options: SerfOptions = {}): Parts {
  const parts = new Parts(options);
  parts.memberTable.joined(nodeOf(SELF));
  parts.takeEvents();
  parts.takeLog();
  return parts;
}

function leave(
  node: string,
  ltime: bigint,
  prune = false,
): { node: string; ltime: bigint; prune: boolean } {
  return { node, ltime, prune };
}

Deno.test("MemberTable applies a leave intent that came before the member", async (t) => {
  const parts = start();
  const { memberTable } = parts;
  await t.step("`leave_intent_before_join`", () => {
    assert.equal(memberTable.leaveIntent(leave("z", 10n)), "new");
    memberTable.joined(nodeOf("z"));
    assert.deepEqual(parts.takeEvents(), ["member-join: z(leaving)"]);
    assert.equal(parts.core.clock.time, 11n);
    assert.equal(memberTable.entry("z")?.statusLTime, 10n);
  });
  await t.step("`then_departure`", () => {
    memberTable.gone("z");
    assert.deepEqual(parts.takeEvents(), ["member-leave: z(left)"]);
  });
  await t.step("`intent_not_consumed`", () => {
    memberTable.joined(nodeOf("z"));
    assert.deepEqual(parts.takeEvents(), ["member-join: z(alive)"]);
    const known = { type: "leave", ltime: 10n, atMs: 0, isPrune: false };
    assert.deepEqual(parts.recent.get("z"), known);
  });
  await t.step("`forced_leave_prune_of_failed`", () => {
    memberTable.gone("z");
    assert.equal(memberTable.leaveIntent(leave("z", 20n, true)), "new");
    assert.deepEqual(parts.takeEvents(), [
      "member-failed: z(failed)",
      "member-leave: z(left)",
      "member-reap: z(left)",
    ]);
    assert.equal(memberTable.member("z"), undefined);
    assert.equal(memberTable.leftCount, 0);
  });
});

Deno.test("MemberTable.leftElsewhere() learns who has left, and does not count it again", () => {
  const { memberTable, core } = start();
  memberTable.leftElsewhere("z", 10n);
  assert.equal(core.clock.time, 11n);
  memberTable.joined(nodeOf("z"));
  assert.equal(memberTable.member("z")?.status, "alive", "it has returned");
  memberTable.gone("z");
  assert.equal(memberTable.leftElsewhere("z", 12n), "new");
  assert.equal(memberTable.member("z")?.status, "left");
  assert.equal(memberTable.leftElsewhere("z", 13n), "known");
  assert.equal(memberTable.entry("z")?.statusLTime, 12n);
  assert.equal(core.clock.time, 13n);
});

// HashiCorp's Serf holds its table locked for 400 ms here, and so shows only
// member-join and member-reap.
Deno.test("MemberTable prunes a leaving member later, without stalling (`prune_of_alive`)", () => {
  const parts = start({ broadcastTimeoutMs: 300, leavePropagateDelayMs: 100 });
  const { memberTable } = parts;
  memberTable.joined(nodeOf("y"));
  assert.equal(memberTable.leaveIntent(leave("y", 30n, true)), "new");
  parts.nowMs = 50;
  memberTable.joined(nodeOf("other"));
  parts.nowMs = 100;
  memberTable.gone("y");
  parts.nowMs = 399;
  parts.core.handleDue();
  assert.deepEqual(parts.takeEvents(), [
    "member-join: y(alive)",
    "member-join: other(alive)",
    "member-leave: y(left)",
  ]);
  parts.nowMs = 400;
  parts.core.handleDue();
  assert.deepEqual(parts.takeEvents(), ["member-reap: y(left)"]);
  assert.equal(memberTable.member("y"), undefined);
});

Deno.test("MemberTable erases a leaving member that was never reported gone", () => {
  const parts = start({ broadcastTimeoutMs: 300, leavePropagateDelayMs: 100 });
  parts.memberTable.joined(nodeOf("y"));
  parts.memberTable.leaveIntent(leave("y", 30n, true));
  // A second intent does not start the wait again.
  parts.nowMs = 200;
  parts.memberTable.leaveIntent(leave("y", 31n, true));
  parts.nowMs = 400;
  parts.core.handleDue();
  assert.deepEqual(parts.takeEvents(), [
    "member-join: y(alive)",
    "member-leave: y(left)",
    "member-reap: y(left)",
  ]);
  assert.equal(parts.core.deadlines.size, 0);
});

Deno.test("MemberTable keeps a member that refutes being pruned", () => {
  const parts = start({ broadcastTimeoutMs: 300, leavePropagateDelayMs: 100 });
  parts.memberTable.joined(nodeOf("y"));
  parts.memberTable.leaveIntent(leave("y", 30n, true));
  parts.nowMs = 200;
  assert.equal(parts.memberTable.joinIntent("y", 31n), true);
  assert.equal(parts.core.deadlines.size, 0);
  parts.nowMs = 1_000;
  parts.core.handleDue();
  assert.equal(parts.memberTable.member("y")?.status, "alive");
});

Deno.test("MemberTable does not prune a member that has come back", () => {
  const parts = start({ broadcastTimeoutMs: 300, leavePropagateDelayMs: 100 });
  const { memberTable } = parts;
  memberTable.joined(nodeOf("y"));
  memberTable.leaveIntent(leave("y", 30n, true));
  parts.nowMs = 100;
  memberTable.gone("y");
  // Now that it has left, the second intent erases it at once.
  parts.nowMs = 150;
  memberTable.leaveIntent(leave("y", 31n, true));
  assert.equal(memberTable.member("y"), undefined);
  assert.equal(parts.core.deadlines.size, 0);
  parts.nowMs = 200;
  memberTable.joined(nodeOf("y"));
  parts.nowMs = 400;
  parts.core.handleDue();
  assert.equal(memberTable.member("y")?.status, "alive");
});

Deno.test("MemberTable.leaveIntent() about ourselves is refuted while we are alive", () => {
  const parts = start();
  const { memberTable, intents, queues, core } = parts;
  // `self_leave_refuted`
  assert.equal(memberTable.leaveIntent(leave(SELF, 40n)), "refute");
  intents.announceJoin();
  assert.equal(memberTable.entry(SELF)?.statusLTime, 41n);
  assert.equal(core.clock.time, 42n);
  assert.equal(queues.depth("Intent"), 1);
  assert.equal(memberTable.member(SELF)?.status, "alive");
  assert.deepEqual(parts.takeLog(), [
    "[DEBUG] serf: Refuting an older leave intent",
  ]);
});

Deno.test("MemberTable passes on intents about unknown members once (`intent_zero`)", () => {
  const { memberTable } = start();
  assert.equal(memberTable.joinIntent("q", 0n), true);
  assert.equal(memberTable.joinIntent("q", 0n), false);
  assert.equal(memberTable.leaveIntent(leave("q", 0n)), "known");
  assert.equal(memberTable.leaveIntent(leave("q", 1n)), "new");
});

Deno.test("MemberTable: an intent near 2^64 wraps the clock and stays valid", () => {
  const { memberTable, core } = start();
  memberTable.joined(nodeOf("b"));
  const last = 2n ** 64n - 1n;
  assert.equal(memberTable.leaveIntent(leave("b", last)), "new");
  assert.equal(core.clock.time, 0n);
  assert.equal(memberTable.joinIntent("b", core.clock.time), false);
  assert.equal(memberTable.member("b")?.status, "leaving");
});

Deno.test("MemberTable.gone() marks a member as failed unless it was leaving", () => {
  const parts = start();
  const { memberTable } = parts;
  for (const name of ["b", "c"]) memberTable.joined(nodeOf(name, 2));
  memberTable.leaveIntent(leave("c", 5n));
  parts.takeEvents();
  parts.takeLog();
  parts.nowMs = 1;
  memberTable.gone("b");
  memberTable.gone("c");
  memberTable.gone("nobody");
  assert.deepEqual(parts.takeEvents(), [
    "member-failed: b(failed)",
    "member-leave: c(left)",
  ]);
  assert.deepEqual(memberTable.leftNames(), ["c"]);
  parts.nowMs = 2;
  memberTable.gone("b");
  assert.deepEqual(parts.takeEvents(), []);
  assert.deepEqual(parts.takeLog(), [
    "[INFO] serf: EventMemberFailed: b 10.0.0.2",
    "[INFO] serf: EventMemberLeave: c 10.0.0.2",
    "[WARN] serf: Bad state when leave: 4",
  ]);
});

Deno.test("MemberTable logs tags that do not decode", () => {
  const parts = start();
  parts.memberTable.joined({ ...nodeOf("b"), meta: Uint8Array.of(0xff, 0x81) });
  assert.match(
    parts.takeLog()[0] ?? "",
    /^\[ERR\] serf: Failed to decode tags: /,
  );
  assert.deepEqual(parts.takeEvents(), ["member-join: b(alive)"]);
});

Deno.test("MemberTable.reap() forgets after the timeouts, not at them", () => {
  const parts = start({ reconnectTimeoutMs: 100, tombstoneTimeoutMs: 200 });
  const { memberTable } = parts;
  for (const name of ["b", "c"]) memberTable.joined(nodeOf(name));
  parts.nowMs = 1_000;
  memberTable.gone("b");
  memberTable.leaveIntent(leave("c", 5n));
  memberTable.gone("c");
  parts.takeEvents();
  parts.takeLog();
  parts.nowMs = 1_100;
  memberTable.reap();
  assert.deepEqual(parts.takeEvents(), []);
  assert.equal(memberTable.members().length, 3);
  parts.nowMs = 1_101;
  memberTable.reap();
  assert.deepEqual(parts.takeEvents(), ["member-reap: b(failed)"]);
  parts.nowMs = 1_201;
  memberTable.reap();
  assert.deepEqual(parts.takeEvents(), ["member-reap: c(left)"]);
  assert.deepEqual(parts.takeLog(), [
    "[INFO] serf: EventMemberReap: b",
    "[INFO] serf: EventMemberReap: c",
  ]);
  assert.deepEqual(memberTable.members().map(({ name }) => name), [SELF]);
});

Deno.test("MemberTable.reap() counts from the failure, also after a forced leave", () => {
  const parts = start({ tombstoneTimeoutMs: 200 });
  parts.memberTable.joined(nodeOf("b"));
  parts.nowMs = 1_000;
  parts.memberTable.gone("b");
  parts.nowMs = 1_150;
  parts.memberTable.leaveIntent(leave("b", 5n));
  assert.deepEqual(parts.memberTable.leftNames(), ["b"]);
  assert.equal(parts.memberTable.goneForMs("b", 1_150), 150);
  assert.equal(parts.memberTable.entry("b")?.statusMs, 1_150);
  parts.nowMs = 1_201;
  parts.memberTable.reap();
  assert.equal(parts.memberTable.member("b"), undefined);
});

Deno.test("MemberTable knows when a member got its status", () => {
  const parts = start();
  const { memberTable } = parts;
  parts.nowMs = 10;
  memberTable.joined(nodeOf("b"));
  parts.nowMs = 20;
  memberTable.updated(nodeOf("b"));
  parts.nowMs = 30;
  memberTable.joined(nodeOf("b"));
  assert.equal(memberTable.entry("b")?.statusMs, 10);
  parts.nowMs = 40;
  memberTable.leaveIntent(leave("b", 5n));
  assert.equal(memberTable.entry("b")?.statusMs, 40);
  parts.nowMs = 50;
  memberTable.joinIntent("b", 6n);
  assert.equal(memberTable.entry("b")?.statusMs, 50);
  parts.nowMs = 60;
  memberTable.gone("b");
  assert.equal(memberTable.entry("b")?.statusMs, 60);
  parts.nowMs = 70;
  memberTable.joined(nodeOf("b"));
  assert.equal(memberTable.entry("b")?.statusMs, 70);
  assert.equal(memberTable.entry("c")?.statusMs, undefined);
});

Deno.test("MemberTable lists agree with the statuses after any sequence", async () => {
  const name = fc.constantFrom("a", "b", "c");
  const step = fc.oneof(
    fc.record({ do: fc.constant("join" as const), name }),
    fc.record({ do: fc.constant("gone" as const), name }),
    fc.record({ do: fc.constant("update" as const), name }),
    fc.record({
      do: fc.constant("joinIntent" as const),
      name,
      ltime: fc.bigInt({ min: 0n, max: 20n }),
    }),
    fc.record({
      do: fc.constant("leaveIntent" as const),
      name,
      ltime: fc.bigInt({ min: 0n, max: 20n }),
      prune: fc.boolean(),
    }),
    fc.record({ do: fc.constant("reap" as const) }),
  );
  await fc.assert(fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const parts = start({
      broadcastTimeoutMs: 300,
      reconnectTimeoutMs: 500,
      tombstoneTimeoutMs: 500,
    });
    const { memberTable } = parts;
    const ltimes = new Map<string, bigint>();
    for (const [i, step] of steps.entries()) {
      parts.nowMs = 100 * i;
      parts.core.handleDue();
      if (step.do === "join") memberTable.joined(nodeOf(step.name));
      else if (step.do === "gone") memberTable.gone(step.name);
      else if (step.do === "reap") memberTable.reap();
      else if (step.do === "update") {
        const tags = new Map([["step", `${i}`]]);
        memberTable.updated(nodeOf(step.name, 1, tags));
      } else if (step.do === "joinIntent") {
        memberTable.joinIntent(step.name, step.ltime);
      } else {
        memberTable.leaveIntent(leave(step.name, step.ltime, step.prune));
      }
      const members = memberTable.members();
      assert.equal(members.length, memberTable.size);
      assert.deepEqual(
        members,
        members.map(({ name }) => memberTable.member(name)),
      );
      const withStatus = (status: string) =>
        members.filter((member) => member.status === status);
      assert.equal(memberTable.failedCount, withStatus("failed").length);
      assert.deepEqual(
        memberTable.leftNames().sort(),
        withStatus("left").map(({ name }) => name),
      );
      for (const { name } of members) {
        const ltime = memberTable.entry(name)?.statusLTime as bigint;
        assert(ltime >= (ltimes.get(name) ?? 0n), "status times never go back");
        ltimes.set(name, ltime);
      }
      for (const name of ltimes.keys()) {
        if (memberTable.member(name) === undefined) ltimes.delete(name);
      }
    }
  }));
});

Deno.test("MemberTable.takeChanged() has the names of changed and forgotten members", () => {
  const { memberTable } = start();
  memberTable.joined(nodeOf("y"));
  assert.deepEqual([...memberTable.takeChanged()], []);
  assert.deepEqual([...memberTable.takeChanged()], []);
  memberTable.joined(nodeOf("z"));
  memberTable.gone("y");
  memberTable.leaveIntent(leave("y", 7n, true));
  assert.deepEqual([...memberTable.takeChanged()], ["z", "y"]);
  assert.deepEqual([...memberTable.takeChanged()], []);
});

Deno.test("MemberTable.changes grows with every change of the members, also without an event", () => {
  const parts = start();
  const { memberTable } = parts;
  let seen = { changes: memberTable.changes, members: memberTable.members() };
  const changesWith = (action: () => void) => {
    action();
    const { changes } = memberTable;
    const members = memberTable.members();
    assert.notDeepEqual(members, seen.members);
    assert.ok(changes > seen.changes);
    seen = { changes, members };
  };
  changesWith(() => memberTable.joined(nodeOf("z")));
  changesWith(() => memberTable.updated({ ...nodeOf("z"), port: 1 }));
  parts.takeEvents();
  changesWith(() => memberTable.leaveIntent(leave("z", 5n)));
  changesWith(() => memberTable.joinIntent("z", 6n));
  assert.deepEqual(parts.takeEvents(), []);
  changesWith(() => memberTable.gone("z"));
  changesWith(() => memberTable.leaveIntent(leave("z", 7n, true)));
  memberTable.leaveIntent(leave("z", 7n));
  assert.equal(memberTable.changes, seen.changes);
});

Deno.test("MemberTable passes on a leave intent about a known member once", () => {
  const { memberTable } = start();
  memberTable.joined(nodeOf("b"));
  assert.equal(memberTable.leaveIntent(leave("b", 5n)), "new");
  assert.equal(memberTable.leaveIntent(leave("b", 5n)), "known");
});

Deno.test("MemberTable.joinIntent() does not revive a member that is gone", () => {
  const { memberTable } = start();
  memberTable.joined(nodeOf("b"));
  memberTable.gone("b");
  assert.equal(memberTable.joinIntent("b", 5n), true);
  assert.equal(memberTable.member("b")?.status, "failed");
});

Deno.test("MemberTable counts a quick return as a flap only after a failure", () => {
  const { memberTable, core } = start();
  memberTable.joined(nodeOf("b"));
  for (const hasLeft of [true, false]) {
    memberTable.gone("b", hasLeft);
    memberTable.joined(nodeOf("b"));
    assert.equal(core.metrics.memberFlap.value, hasLeft ? 0 : 1);
  }
});

Deno.test("MemberTable logs a join and an update in the words of HashiCorp's agents", () => {
  const parts = start();
  parts.memberTable.joined(nodeOf("b", 2));
  parts.memberTable.updated(nodeOf("b", 2));
  assert.deepEqual(parts.takeLog(), [
    "[INFO] serf: EventMemberJoin: b 10.0.0.2",
    "[INFO] serf: EventMemberUpdate: b",
  ]);
});

Deno.test("MemberTable.reap() lets our own leave take longer than a minute", () => {
  const parts = start();
  parts.core.become("leaving");
  parts.memberTable.leaveIntent(leave(SELF, 5n));
  parts.nowMs = 90_000;
  parts.memberTable.reap();
  assert.equal(parts.memberTable.member(SELF)?.status, "leaving");
});

Deno.test("MemberTable prunes a member that has refuted an earlier prune", () => {
  const parts = start();
  const { memberTable } = parts;
  memberTable.joined(nodeOf("y"));
  memberTable.leaveIntent(leave("y", 30n, true));
  memberTable.joinIntent("y", 31n);
  memberTable.leaveIntent(leave("y", 32n, true));
  parts.nowMs = 60_000;
  parts.core.handleDue();
  assert.equal(memberTable.member("y"), undefined);
});

Deno.test("MemberTable.gone() reports a departure once", () => {
  const parts = start();
  parts.memberTable.joined(nodeOf("b"));
  parts.takeEvents();
  for (let i = 0; i < 2; i++) parts.memberTable.gone("b", true);
  assert.deepEqual(parts.takeEvents(), ["member-leave: b(left)"]);
});
