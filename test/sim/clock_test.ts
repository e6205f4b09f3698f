import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import { VirtualClock } from "../../lib/sim/clock.ts";

Deno.test("next() returns entries by time, then in the order in which they were added", () => {
  const clock = new VirtualClock<string>();
  clock.at(20, "late");
  clock.at(10, "first of two");
  clock.at(10, "second of two");
  assert.deepEqual([clock.next(100), clock.nowMs], ["first of two", 10]);
  assert.deepEqual([clock.next(100), clock.nowMs], ["second of two", 10]);
  assert.deepEqual([clock.next(100), clock.nowMs], ["late", 20]);
  assert.deepEqual([clock.next(100), clock.nowMs], [undefined, 100]);
});

Deno.test("time never goes back, however entries are added, moved and cancelled", async () => {
  const step = fc.record({ what: fc.nat(3), atMs: fc.nat(1_000) });
  await fc.assert(fc.property(fc.array(step), (steps) => {
    const clock = new VirtualClock<number>();
    const entries = [];
    let lastMs = 0;
    for (const [i, { what, atMs }] of steps.entries()) {
      const entry = entries[atMs % (entries.length + 1)];
      if (what === 0) entries.push(clock.at(atMs, i));
      else if (what === 1 && entry) clock.move(entry, atMs);
      else if (what === 2 && entry) clock.move(entry, Infinity);
      else clock.next(atMs);
      assert.ok(clock.nowMs >= lastMs);
      lastMs = clock.nowMs;
    }
  }));
});
