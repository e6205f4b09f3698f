import assert from "node:assert/strict";
import { Deadlines } from "../../lib/kit/deadlines.ts";
import { EventPipeline } from "../../lib/serf/coalesce.ts";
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

/** What an agent's handlers get of each window. A step is `TYPE NAME [PLACE [VERSION]]`. */
function toldOf(windows: readonly string[]): string[] {
  const bench = new Bench(BOTH_ON);
  return windows.map((steps, i) => {
    for (const step of steps.split(", ")) {
      const [type, name = "", place = "1", version = "1"] = step.split(" ");
      const node = nodeOf(name, Number(place), new Map([["v", version]]));
      const members = [memberOf(node, "alive")];
      const event = { type: `member-${type}` as MemberEventType, members };
      bench.pipeline.deliver(event, i * 10_000);
    }
    const told = bench.takeTold((i + 1) * 10_000).join(", ");
    return told.replaceAll(/member-|:/g, "");
  });
}

/** Each row has the steps of a window, and what handlers get of it. */
const HISTORIES: Record<string, readonly (readonly [string, string])[]> = {
  // Run against serf 0.9.4 (`member_coalesce_sequence`), which also repeats the update.
  "what has changed since the last window": [
    ["join a, join b", "join a,b"],
    ["failed a, join a", ""],
    ["update a 1 2", "update a"],
    ["join c", "join c"],
    ["leave a", "leave a"],
    ["join d", "join d"],
    ["failed d", "failed d"],
  ],
  "the join of a member that is updated at once": [
    ["join a, update a 1 2", "join a, update a"],
    ["failed a", "failed a"],
    ["join a, update a 1 2", "join a, update a"],
  ],
  "no second join for a quick restart": [
    ["join a", "join a"],
    ["update a 1 2", "update a"],
    ["failed a 1 2, join a 1 2", ""],
    ["failed a 1 2, join a 1 1", "update a"],
    ["leave a 1 1, join a 1 3", "update a"],
  ],
  "the departure before a join at another address": [
    ["join a", "join a"],
    ["leave a 1, join a 2", "leave a, join a"],
    ["failed a 2, join a 3 2", "failed a, join a"],
  ],
  "the departure before a reap": [
    ["join a", "join a"],
    ["failed a, leave a, reap a", "leave a, reap a"],
    ["join a", "join a"],
  ],
  "the join before a departure, unless the member flaps": [
    ["join a, failed a", "join a, failed a"],
    ["join a, failed a, join a, failed a", ""],
    ["leave a", "leave a"],
    ["join a, failed a", "join a, failed a"],
  ],
  "a departure before the join of the member that has its address now": [
    ["join a 1", "join a"],
    ["join b 2, failed a 1, join c 1", "failed a, join b,c"],
  ],
};

for (const [what, rows] of Object.entries(HISTORIES)) {
  Deno.test(`EventPipeline delivers ${what}`, () => {
    const told = toldOf(rows.map(([steps]) => steps));
    assert.deepEqual(told, rows.map(([, expected]) => expected));
  });
}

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
