/**
 * Rules of the member table. Tests with a name in backquotes replay sequences that
 * were run against serf 0.9.4, and expect the same results.
 */

import assert from "node:assert/strict";
import fc from "../../properties.ts";
import {
  nodeOf,
  Parts,
  SELF,
  type SerfOptions,
} from "../../tools/serf/parts.ts";

/** A member table that contains the local node, with the resulting events already consumed. */
function start(options: SerfOptions = {}): Parts {
  const parts = new Parts(options);
  parts.roster.joined(nodeOf(SELF));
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
  const { roster } = parts;
  await t.step("`leave_intent_before_join`", () => {
    assert.equal(roster.leaveIntent(leave("z", 10n)), "new");
    roster.joined(nodeOf("z"));
    assert.deepEqual(parts.takeEvents(), ["member-join: z(leaving)"]);
    assert.equal(parts.core.clock.time, 11n);
    assert.equal(roster.entry("z")?.statusLTime, 10n);
  });
  await t.step("`then_departure`", () => {
    roster.gone("z");
    assert.deepEqual(parts.takeEvents(), ["member-leave: z(left)"]);
  });
  await t.step("`intent_not_consumed`", () => {
    roster.joined(nodeOf("z"));
    assert.deepEqual(parts.takeEvents(), ["member-join: z(alive)"]);
    const known = { type: "leave", ltime: 10n, atMs: 0, isPrune: false };
    assert.deepEqual(parts.recent.get("z"), known);
  });
  await t.step("`forced_leave_prune_of_failed`", () => {
    roster.gone("z");
    assert.equal(roster.leaveIntent(leave("z", 20n, true)), "new");
    assert.deepEqual(parts.takeEvents(), [
      "member-failed: z(failed)",
      "member-leave: z(left)",
      "member-reap: z(left)",
    ]);
    assert.equal(roster.member("z"), undefined);
    assert.equal(roster.leftCount, 0);
  });
});

Deno.test("MemberTable.leftElsewhere() learns who has left, and does not count it again", () => {
  const { roster, core } = start();
  roster.leftElsewhere("z", 10n);
  assert.equal(core.clock.time, 11n);
  roster.joined(nodeOf("z"));
  assert.equal(roster.member("z")?.status, "alive", "it has returned");
  roster.gone("z");
  assert.equal(roster.leftElsewhere("z", 12n), "new");
  assert.equal(roster.member("z")?.status, "left");
  assert.equal(roster.leftElsewhere("z", 13n), "known");
  assert.equal(roster.entry("z")?.statusLTime, 12n);
  assert.equal(core.clock.time, 13n);
});

// HashiCorp's Serf holds its table locked for 400 ms here, and so shows only
// member-join and member-reap.
Deno.test("MemberTable prunes a leaving member later, without stalling (`prune_of_alive`)", () => {
  const parts = start({ broadcastTimeoutMs: 300, leavePropagateDelayMs: 100 });
  const { roster } = parts;
  roster.joined(nodeOf("y"));
  assert.equal(roster.leaveIntent(leave("y", 30n, true)), "new");
  parts.nowMs = 50;
  roster.joined(nodeOf("other"));
  parts.nowMs = 100;
  roster.gone("y");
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
  assert.equal(roster.member("y"), undefined);
});

Deno.test("MemberTable erases a leaving member that was never reported gone", () => {
  const parts = start({ broadcastTimeoutMs: 300, leavePropagateDelayMs: 100 });
  parts.roster.joined(nodeOf("y"));
  parts.roster.leaveIntent(leave("y", 30n, true));
  // A second intent does not start the wait again.
  parts.nowMs = 200;
  parts.roster.leaveIntent(leave("y", 31n, true));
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
  parts.roster.joined(nodeOf("y"));
  parts.roster.leaveIntent(leave("y", 30n, true));
  parts.nowMs = 200;
  assert.equal(parts.roster.joinIntent("y", 31n), true);
  assert.equal(parts.core.deadlines.size, 0);
  parts.nowMs = 1_000;
  parts.core.handleDue();
  assert.equal(parts.roster.member("y")?.status, "alive");
});

Deno.test("MemberTable does not prune a member that has come back", () => {
  const parts = start({ broadcastTimeoutMs: 300, leavePropagateDelayMs: 100 });
  const { roster } = parts;
  roster.joined(nodeOf("y"));
  roster.leaveIntent(leave("y", 30n, true));
  parts.nowMs = 100;
  roster.gone("y");
  // Now that it has left, the second intent erases it at once.
  parts.nowMs = 150;
  roster.leaveIntent(leave("y", 31n, true));
  assert.equal(roster.member("y"), undefined);
  assert.equal(parts.core.deadlines.size, 0);
  parts.nowMs = 200;
  roster.joined(nodeOf("y"));
  parts.nowMs = 400;
  parts.core.handleDue();
  assert.equal(roster.member("y")?.status, "alive");
});

Deno.test("MemberTable.leaveIntent() about ourselves is refuted while we are alive", () => {
  const parts = start();
  const { roster, intents, queues, core } = parts;
  // `self_leave_refuted`
  assert.equal(roster.leaveIntent(leave(SELF, 40n)), "refute");
  intents.announceJoin();
  assert.equal(roster.entry(SELF)?.statusLTime, 41n);
  assert.equal(core.clock.time, 42n);
  assert.equal(queues.depth("Intent"), 1);
  assert.equal(roster.member(SELF)?.status, "alive");
  assert.deepEqual(parts.takeLog(), [
    "[DEBUG] serf: Refuting an older leave intent",
  ]);
});

Deno.test("MemberTable passes on intents about unknown members once (`intent_zero`)", () => {
  const { roster } = start();
  assert.equal(roster.joinIntent("q", 0n), true);
  assert.equal(roster.joinIntent("q", 0n), false);
  assert.equal(roster.leaveIntent(leave("q", 0n)), "known");
  assert.equal(roster.leaveIntent(leave("q", 1n)), "new");
});

Deno.test("MemberTable: an intent near 2^64 wraps the clock and stays valid", () => {
  const { roster, core } = start();
  roster.joined(nodeOf("b"));
  const last = 2n ** 64n - 1n;
  assert.equal(roster.leaveIntent(leave("b", last)), "new");
  assert.equal(core.clock.time, 0n);
  assert.equal(roster.joinIntent("b", core.clock.time), false);
  assert.equal(roster.member("b")?.status, "leaving");
});

Deno.test("MemberTable.gone() marks a member as failed unless it was leaving", () => {
  const parts = start();
  const { roster } = parts;
  for (const name of ["b", "c"]) roster.joined(nodeOf(name, 2));
  roster.leaveIntent(leave("c", 5n));
  parts.takeEvents();
  parts.takeLog();
  parts.nowMs = 1;
  roster.gone("b");
  roster.gone("c");
  roster.gone("nobody");
  assert.deepEqual(parts.takeEvents(), [
    "member-failed: b(failed)",
    "member-leave: c(left)",
  ]);
  assert.deepEqual(roster.leftNames(), ["c"]);
  parts.nowMs = 2;
  roster.gone("b");
  assert.deepEqual(parts.takeEvents(), []);
  assert.deepEqual(parts.takeLog(), [
    "[INFO] serf: EventMemberFailed: b 10.0.0.2",
    "[INFO] serf: EventMemberLeave: c 10.0.0.2",
    "[WARN] serf: Bad state when leave: 4",
  ]);
});

Deno.test("MemberTable logs tags that do not decode", () => {
  const parts = start();
  parts.roster.joined({ ...nodeOf("b"), meta: Uint8Array.of(0xff, 0x81) });
  assert.match(
    parts.takeLog()[0] ?? "",
    /^\[ERR\] serf: Failed to decode tags: /,
  );
  assert.deepEqual(parts.takeEvents(), ["member-join: b(alive)"]);
});

Deno.test("MemberTable.reap() forgets after the timeouts, not at them", () => {
  const parts = start({ reconnectTimeoutMs: 100, tombstoneTimeoutMs: 200 });
  const { roster } = parts;
  for (const name of ["b", "c"]) roster.joined(nodeOf(name));
  parts.nowMs = 1_000;
  roster.gone("b");
  roster.leaveIntent(leave("c", 5n));
  roster.gone("c");
  parts.takeEvents();
  parts.takeLog();
  parts.nowMs = 1_100;
  roster.reap();
  assert.deepEqual(parts.takeEvents(), []);
  assert.equal(roster.members().length, 3);
  parts.nowMs = 1_101;
  roster.reap();
  assert.deepEqual(parts.takeEvents(), ["member-reap: b(failed)"]);
  parts.nowMs = 1_201;
  roster.reap();
  assert.deepEqual(parts.takeEvents(), ["member-reap: c(left)"]);
  assert.deepEqual(parts.takeLog(), [
    "[INFO] serf: EventMemberReap: b",
    "[INFO] serf: EventMemberReap: c",
  ]);
  assert.deepEqual(roster.members().map(({ name }) => name), [SELF]);
});

Deno.test("MemberTable.reap() counts from the failure, also after a forced leave", () => {
  const parts = start({ tombstoneTimeoutMs: 200 });
  parts.roster.joined(nodeOf("b"));
  parts.nowMs = 1_000;
  parts.roster.gone("b");
  parts.nowMs = 1_150;
  parts.roster.leaveIntent(leave("b", 5n));
  assert.deepEqual(parts.roster.leftNames(), ["b"]);
  assert.equal(parts.roster.goneForMs("b", 1_150), 150);
  assert.equal(parts.roster.entry("b")?.statusMs, 1_150);
  parts.nowMs = 1_201;
  parts.roster.reap();
  assert.equal(parts.roster.member("b"), undefined);
});

Deno.test("MemberTable knows when a member got its status", () => {
  const parts = start();
  const { roster } = parts;
  parts.nowMs = 10;
  roster.joined(nodeOf("b"));
  parts.nowMs = 20;
  roster.updated(nodeOf("b"));
  parts.nowMs = 30;
  roster.joined(nodeOf("b"));
  assert.equal(roster.entry("b")?.statusMs, 10);
  parts.nowMs = 40;
  roster.leaveIntent(leave("b", 5n));
  assert.equal(roster.entry("b")?.statusMs, 40);
  parts.nowMs = 50;
  roster.joinIntent("b", 6n);
  assert.equal(roster.entry("b")?.statusMs, 50);
  parts.nowMs = 60;
  roster.gone("b");
  assert.equal(roster.entry("b")?.statusMs, 60);
  parts.nowMs = 70;
  roster.joined(nodeOf("b"));
  assert.equal(roster.entry("b")?.statusMs, 70);
  assert.equal(roster.entry("c")?.statusMs, undefined);
});

Deno.test("MemberTable lists agree with the statuses after any sequence", () => {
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
  fc.assert(fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
    const parts = start({
      broadcastTimeoutMs: 300,
      reconnectTimeoutMs: 500,
      tombstoneTimeoutMs: 500,
    });
    const { roster } = parts;
    const ltimes = new Map<string, bigint>();
    for (const [i, step] of steps.entries()) {
      parts.nowMs = 100 * i;
      parts.core.handleDue();
      if (step.do === "join") roster.joined(nodeOf(step.name));
      else if (step.do === "gone") roster.gone(step.name);
      else if (step.do === "reap") roster.reap();
      else if (step.do === "update") {
        const tags = new Map([["step", `${i}`]]);
        roster.updated(nodeOf(step.name, 1, tags));
      } else if (step.do === "joinIntent") {
        roster.joinIntent(step.name, step.ltime);
      } else {
        roster.leaveIntent(leave(step.name, step.ltime, step.prune));
      }
      const members = roster.members();
      assert.equal(members.length, roster.size);
      assert.deepEqual(members, members.map(({ name }) => roster.member(name)));
      const withStatus = (status: string) =>
        members.filter((member) => member.status === status);
      assert.equal(roster.failedCount, withStatus("failed").length);
      assert.deepEqual(
        roster.leftNames().sort(),
        withStatus("left").map(({ name }) => name),
      );
      for (const { name } of members) {
        const ltime = roster.entry(name)?.statusLTime as bigint;
        assert(ltime >= (ltimes.get(name) ?? 0n), "status times never go back");
        ltimes.set(name, ltime);
      }
      for (const name of ltimes.keys()) {
        if (roster.member(name) === undefined) ltimes.delete(name);
      }
    }
  }));
});

Deno.test("MemberTable.takeChanged() has the names of changed and forgotten members", () => {
  const { roster } = start();
  roster.joined(nodeOf("y"));
  assert.deepEqual([...roster.takeChanged()], []);
  assert.deepEqual([...roster.takeChanged()], []);
  roster.joined(nodeOf("z"));
  roster.gone("y");
  roster.leaveIntent(leave("y", 7n, true));
  assert.deepEqual([...roster.takeChanged()], ["z", "y"]);
  assert.deepEqual([...roster.takeChanged()], []);
});

Deno.test("MemberTable.changes grows with every change of the members, also without an event", () => {
  const parts = start();
  const { roster } = parts;
  let seen = { changes: roster.changes, members: roster.members() };
  const changesWith = (action: () => void) => {
    action();
    const { changes } = roster;
    const members = roster.members();
    assert.notDeepEqual(members, seen.members);
    assert.ok(changes > seen.changes);
    seen = { changes, members };
  };
  changesWith(() => roster.joined(nodeOf("z")));
  changesWith(() => roster.updated({ ...nodeOf("z"), port: 1 }));
  parts.takeEvents();
  changesWith(() => roster.leaveIntent(leave("z", 5n)));
  changesWith(() => roster.joinIntent("z", 6n));
  assert.deepEqual(parts.takeEvents(), []);
  changesWith(() => roster.gone("z"));
  changesWith(() => roster.leaveIntent(leave("z", 7n, true)));
  roster.leaveIntent(leave("z", 7n));
  assert.equal(roster.changes, seen.changes);
});
