import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import type { MemberEventType, SerfEvent } from "../../../lib/serf/event.ts";
import type { Member } from "../../../lib/serf/member/member.ts";
import { TableChecker } from "../../../lib/sim/check/checkers.ts";
import {
  EventChecker,
  OldEventChecker,
} from "../../../lib/sim/check/event_checkers.ts";
import type { SwimMember } from "../../../lib/swim/protocol/member.ts";
import type { NodeStateName } from "../../../lib/wire/messages.ts";

const NAMES = ["a", "b"];
const A = { index: 0, name: "a", isServing: true };

function indexOf(name: string): number | undefined {
  const index = NAMES.indexOf(name);
  return index < 0 ? undefined : index;
}

/** A checker and the rules that were broken so far. */
function tables() {
  const broken: string[] = [];
  const checker = new TableChecker(2, indexOf, (rule) => broken.push(rule));
  return { checker, broken };
}

/** A row of a member table that can be changed. */
function row(name: string, state: NodeStateName, incarnation: number) {
  return { name, state, incarnation } as {
    -readonly [K in keyof SwimMember]: SwimMember[K];
  };
}

/**
 * The rules that break when node a holds b first in one state, then in another.
 */
function transition(
  before: [NodeStateName, number],
  after: [NodeStateName, number],
): string[] {
  const { checker, broken } = tables();
  const b = row("b", ...before);
  checker.noteOwn(
    { index: 1, name: "b", isServing: true },
    { member: () => row("b", "alive", 9) },
  );
  checker.check(A, { members: () => [b] });
  [b.state, b.incarnation] = after;
  checker.check(A, { members: () => [b] });
  return broken;
}

Deno.test("TableChecker allows a state to get worse, and anything at a newer incarnation", () => {
  assert.deepEqual(transition(["alive", 5], ["alive", 5]), []);
  assert.deepEqual(transition(["alive", 5], ["suspect", 5]), []);
  assert.deepEqual(transition(["alive", 5], ["left", 5]), []);
  assert.deepEqual(transition(["suspect", 5], ["dead", 5]), []);
  assert.deepEqual(transition(["dead", 5], ["alive", 6]), []);
  assert.deepEqual(transition(["left", 5], ["suspect", 6]), []);
});

Deno.test("TableChecker catches a step back", () => {
  const back = ["never back"];
  assert.deepEqual(transition(["suspect", 5], ["alive", 5]), back);
  assert.deepEqual(transition(["dead", 5], ["alive", 5]), back);
  assert.deepEqual(transition(["dead", 5], ["suspect", 5]), back);
  assert.deepEqual(transition(["dead", 5], ["left", 5]), back);
  assert.deepEqual(transition(["left", 5], ["dead", 5]), back);
  assert.deepEqual(transition(["alive", 5], ["alive", 4]), back);
  assert.deepEqual(transition(["alive", 5], ["dead", 4]), back);
});

Deno.test("TableChecker starts again for a forgotten member, and after a restart", () => {
  const { checker, broken } = tables();
  checker.noteOwn(
    { index: 1, name: "b", isServing: true },
    { member: () => row("b", "alive", 9) },
  );
  checker.check(A, { members: () => [row("b", "dead", 5)] });
  checker.check(A, { members: () => [row("b", "alive", 1)] });
  const held = row("b", "dead", 5);
  checker.check(A, { members: () => [held] });
  checker.forget(0);
  held.state = "alive";
  checker.check(A, { members: () => [held] });
  assert.deepEqual(broken, []);
});

/** The rules that break when node a gets these events about b. */
function eventsOf(...types: MemberEventType[]): string[] {
  const broken: string[] = [];
  const checker = new EventChecker(2, indexOf, (rule) => broken.push(rule));
  for (const type of types) {
    checker.check(A, { type, members: [{ name: "b" } as Member] });
  }
  return broken;
}

Deno.test("EventChecker allows every possible order of events", () => {
  assert.deepEqual(
    eventsOf("member-join", "member-update", "member-failed", "member-join"),
    [],
  );
  assert.deepEqual(
    eventsOf(
      "member-join",
      "member-failed",
      "member-leave",
      "member-reap",
      "member-join",
    ),
    [],
  );
  assert.deepEqual(eventsOf("member-join", "member-leave", "member-reap"), []);
});

Deno.test("EventChecker catches an impossible order of events", () => {
  const broken = ["event order"];
  assert.deepEqual(eventsOf("member-failed"), broken);
  assert.deepEqual(eventsOf("member-join", "member-join"), broken);
  assert.deepEqual(
    eventsOf("member-join", "member-leave", "member-failed"),
    broken,
  );
  assert.deepEqual(
    eventsOf("member-join", "member-leave", "member-leave"),
    broken,
  );
  assert.deepEqual(
    eventsOf("member-join", "member-failed", "member-update"),
    broken,
  );
  assert.deepEqual(eventsOf("member-reap"), broken);
});

Deno.test("TableChecker lets another address take a free name, but no other name", () => {
  const take = (state: NodeStateName, address: string, isSampled = false) => {
    const broken: string[] = [];
    const report = (rule: string) => broken.push(rule);
    const checker = new TableChecker(2, indexOf, report, isSampled);
    const b = { ...row("b", state, 4), address: "10.0.0.2:7946" };
    const owner = { index: 1, name: "b", isServing: true };
    checker.noteOwn(owner, { member: () => row("b", "alive", 9) });
    checker.check(A, { members: () => [b] });
    Object.assign(b, { state: "alive", incarnation: 1, address });
    checker.check(A, { members: () => [b] });
    return broken;
  };
  assert.deepEqual(take("left", "11.0.0.2:7946"), []);
  assert.deepEqual(take("dead", "11.0.0.2:7946"), []);
  assert.deepEqual(take("dead", "10.0.0.2:7946"), ["never back"]);
  assert.deepEqual(take("suspect", "11.0.0.2:7946"), ["never back"]);
  // It may have been dead in between.
  assert.deepEqual(take("suspect", "11.0.0.2:7946", true), []);
  assert.deepEqual(take("suspect", "10.0.0.2:7946", true), ["never back"]);
});

Deno.test("EventChecker remembers deliveries in all lives that share a snapshot", () => {
  const broken: string[] = [];
  const checker = new EventChecker(2, indexOf, (rule) => broken.push(rule));
  const event: SerfEvent = {
    type: "user",
    ltime: 1n,
    name: "deploy",
    payload: EMPTY_BYTES,
    coalesce: false,
  };
  checker.check(A, event);
  checker.forget(0);
  checker.check(A, event);
  assert.deepEqual(broken, []);
  checker.forget(0, true);
  checker.check(A, event);
  assert.deepEqual(broken, ["at most once"]);
});

Deno.test("OldEventChecker excuses an old event only after a foreign node got it late", () => {
  for (const isForeign of [false, true]) {
    const broken: string[] = [];
    const checker = new OldEventChecker((rule) => broken.push(rule));
    const event = { name: "deploy" };
    checker.recordSpreading(event.name, 0);
    checker.check({ index: 0, name: "paused" }, event, 30_000, isForeign);
    checker.starts({ index: 1, disk: "" }, 29_000);
    checker.check({ index: 1, name: "new" }, event, 30_100);
    assert.deepEqual(broken, isForeign ? [] : ["nothing old"]);
  }
});
