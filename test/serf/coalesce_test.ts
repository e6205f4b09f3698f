import assert from "node:assert/strict";
import { Deadlines } from "../../lib/kit/deadlines.ts";
import { EventPipeline, MemberCoalescer } from "../../lib/serf/coalesce.ts";
import { serfConfig } from "../../lib/serf/config.ts";
import type {
  MemberEvent,
  MemberEventType,
  SerfEvent,
  UserEvent,
} from "../../lib/serf/event.ts";
import { memberOf } from "../../lib/serf/member/member.ts";
import { eventLine } from "../tools/serf/cluster.ts";
import { nodeOf, type SerfOptions } from "../tools/serf/parts.ts";

const BOTH_ON: SerfOptions = {
  coalescePeriodMs: 3_000,
  quiescentPeriodMs: 1_000,
  userCoalescePeriodMs: 3_000,
  userQuiescentPeriodMs: 1_000,
};

function memberEvent(type: MemberEventType, name: string): MemberEvent {
  return { type, members: [memberOf(nodeOf(name), "alive")] };
}

function userEvent(
  name: string,
  ltime: bigint,
  text: string,
  coalesce = true,
): UserEvent {
  const payload = new TextEncoder().encode(text);
  return { type: "user", name, ltime, payload, coalesce };
}

/** Types and names of events, without the statuses that do not matter here. */
function linesOf(events: readonly SerfEvent[]): string[] {
  return events.map((event) => eventLine(event).replaceAll("(alive)", ""));
}

/** A pipeline with its own time. */
class Bench {
  readonly deadlines = new Deadlines();
  readonly pipeline: EventPipeline;
  #told: SerfEvent[] = [];

  constructor(options: SerfOptions) {
    const config = serfConfig({
      swim: {
        name: "self",
        advertiseAddr: Uint8Array.of(10, 0, 0, 1),
        advertisePort: 7946,
      },
      ...options,
    });
    this.pipeline = new EventPipeline(config, this.deadlines, (event) => {
      this.#told.push(event);
    });
  }

  /** Lines told since the last call, once everything due by `nowMs` was done. */
  takeTold(nowMs: number): string[] {
    for (let task; (task = this.deadlines.takeDue(nowMs)) !== undefined;) {
      task(nowMs);
    }
    const lines = linesOf(this.#told);
    this.#told = [];
    return lines;
  }
}

// Expectations of sequences run against serf 0.9.4 (`member_coalesce_sequence`
// and `user_coalesce_sequence`); the repeated update of the original is left out.
Deno.test("MemberCoalescer delivers what has changed since the last flush", () => {
  const windows: [string[], string[]][] = [
    [["join a", "join b"], ["member-join: a,b"]],
    [["failed a", "join a"], []],
    [["update a"], ["member-update: a"]],
    [["join c"], ["member-join: c"]],
    [["leave a"], ["member-leave: a"]],
    [["join d"], ["member-join: d"]],
    [["failed d"], ["member-failed: d"]],
  ];
  const coalescer = new MemberCoalescer();
  for (const [steps, expected] of windows) {
    for (const step of steps) {
      const [type, name] = step.split(" ") as [string, string];
      coalescer.add(memberEvent(`member-${type}` as MemberEventType, name));
    }
    assert.deepEqual(linesOf(coalescer.flush()), expected, steps.join(", "));
  }
});

Deno.test("MemberCoalescer delivers the join of a member that is updated at once", () => {
  const coalescer = new MemberCoalescer();
  const flush = (...steps: string[]) => {
    for (const step of steps) {
      const [type, name] = step.split(" ") as [string, string];
      coalescer.add(memberEvent(`member-${type}` as MemberEventType, name));
    }
    return linesOf(coalescer.flush());
  };
  assert.deepEqual(flush("join a"), ["member-join: a"]);
  assert.deepEqual(flush("update a", "failed b", "join c", "update c"), [
    "member-failed: b",
    "member-join: c",
    "member-update: a,c",
  ]);
  assert.deepEqual(flush("failed c"), ["member-failed: c"]);
  assert.deepEqual(flush("join c", "update c"), [
    "member-join: c",
    "member-update: c",
  ]);
});

Deno.test("MemberCoalescer mentions a member that returns with other tags or elsewhere", () => {
  const coalescer = new MemberCoalescer();
  const restart = (place: number, tags: Record<string, string>) => {
    const node = nodeOf("a", place, new Map(Object.entries(tags)));
    for (const type of ["member-leave", "member-join"] as const) {
      coalescer.add({ type, members: [memberOf(node, "alive")] });
    }
    return linesOf(coalescer.flush());
  };
  const join = ["member-join: a"];
  assert.deepEqual(restart(1, { release: "1" }), join);
  assert.deepEqual(restart(1, { release: "1" }), []);
  assert.deepEqual(restart(1, { release: "2" }), join);
  assert.deepEqual(restart(1, { slot: "2" }), join);
  assert.deepEqual(restart(1, {}), join);
  assert.deepEqual(restart(2, {}), join);
  assert.deepEqual(restart(2, {}), []);
});

Deno.test("EventPipeline without periods delivers everything immediately", () => {
  const bench = new Bench({ coalescePeriodMs: 3_000, userCoalescePeriodMs: 0 });
  bench.pipeline.deliver(memberEvent("member-join", "a"), 0);
  bench.pipeline.deliver(userEvent("x", 1n, "v"), 0);
  assert.deepEqual(bench.takeTold(0), ["member-join: a", "user: x@1=v"]);
  assert.equal(bench.deadlines.size, 0);
});

Deno.test("EventPipeline keeps the order of user events, also if only some are held", () => {
  const bench = new Bench(BOTH_ON);
  const deliver = (name: string, ltime: bigint, coalesce = true) =>
    bench.pipeline.deliver(userEvent(name, ltime, "", coalesce), 0);
  deliver("open", 2n);
  deliver("shut", 3n);
  deliver("late", 1n, false);
  assert.deepEqual(bench.takeTold(0), ["user: late@1="]);
  deliver("open", 4n);
  deliver("last", 5n, false);
  assert.deepEqual(bench.takeTold(0), [
    "user: shut@3=",
    "user: open@4=",
    "user: last@5=",
  ]);
  assert.equal(bench.deadlines.size, 0);
});

Deno.test("EventPipeline ends a window early when it is full", () => {
  const bench = new Bench(BOTH_ON);
  for (let i = 0; i < 8_192; i++) {
    bench.pipeline.deliver(userEvent(`name ${i}`, 1n, ""), 0);
  }
  assert.equal(bench.takeTold(0).length, 8_192);
  assert.equal(bench.deadlines.size, 0);
});
