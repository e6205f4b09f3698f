/** Which members count as away, from the list of our agent and the answers of the others. */

import assert from "node:assert/strict";
import { findAbsences } from "../../../../lib/parts/keys/client/absent_members.ts";

function listed(statuses: Readonly<Record<string, string>>) {
  return Object.entries(statuses).map(([name, status]) => ({ name, status }));
}

Deno.test("findAbsences() believes any member that misses another one, unless that is alive", () => {
  const members = listed({ back: "alive", going: "leaving", out: "left" });
  const told = [
    { failed: ["back", "lost"], left: [{ name: "off", ageMs: 70 }] },
    { failed: [], left: [{ name: "off", ageMs: 60 }] },
  ];
  assert.deepEqual(findAbsences(members, told, 100), {
    failed: ["lost"],
    left: new Map([["off", 40], ["going", 100]]),
    unreached: ["going", "lost", "off", "out"],
    crowdedOut: new Set(),
  });
});

Deno.test("findAbsences() counts a leave from its first sight if no member tells its time", () => {
  const members = listed({ off: "left" });
  const before = findAbsences(members, [], 100);
  const { left } = before;
  assert.deepEqual(left, new Map([["off", 100]]));
  assert.deepEqual(findAbsences(members, [], 200, before).left, left);
});

/** A report of these members, which have all left at the time 0. */
function report(names: string, nowMs: number, failed: string[] = []) {
  return [{ failed, left: [...names].map((name) => ({ name, ageMs: nowMs })) }];
}

Deno.test("findAbsences() keeps the time of a leave, although its reports vary", () => {
  const before = findAbsences([], report("a", 1_000), 1_000);
  assert.equal(
    findAbsences([], report("a", 6_000), 6_250, before).left.get("a"),
    0,
  );
  assert.equal(
    findAbsences([], report("a", 0), 90_000, before).left.get("a"),
    90_000,
  );
});

Deno.test("findAbsences() remembers a member that later departures push out of the reports", () => {
  const first = findAbsences([], report("cba", 0, ["x"]), 0);
  const pushed = findAbsences([], report("edcb", 5), 5, first);
  const later = findAbsences([], report("edcb", 9), 9, pushed);
  assert.deepEqual([later.left.get("a"), later.failed], [0, ["x"]]);
  const back = findAbsences(
    listed({ a: "alive" }),
    report("edcb", 9),
    9,
    later,
  );
  assert.ok(!back.left.has("a"));
});

Deno.test("findAbsences() drops a member that was forced to leave", () => {
  for (const [before, after] of [["edcba", "edcb"], ["a", "b"]] as const) {
    const first = findAbsences([], report(before, 0), 0);
    assert.ok(!findAbsences([], report(after, 5), 5, first).left.has("a"));
  }
});
