import assert from "node:assert/strict";
import fc from "../properties.ts";
import { LamportClock } from "../../lib/serf/lamport.ts";
import { LTimeRingBuffer } from "../../lib/serf/seen_messages.ts";

const LIMITS = {
  slots: 8,
  itemsPerTimeMax: 3,
  weightMax: 20,
  weigh: (item: number) => item,
  keyOf: (item: number) => item,
};

/** Judges an item as an engine does: old, seen, or new and then remembered. */
function judge(
  ring: LTimeRingBuffer<number>,
  clock: LamportClock,
  ltime: bigint,
  item: number,
): "old" | "seen" | "new" | "refused" {
  clock.witness(ltime);
  if (ltime < ring.firstTime(clock.time)) return "old";
  if (ring.has(ltime, item)) return "seen";
  return ring.add(ltime, item) ? "new" : "refused";
}

Deno.test("LTimeRingBuffer delivers nothing twice, whatever its limits", () => {
  const arrival = fc.record({
    ltime: fc.bigInt({ min: 0n, max: 30n }),
    item: fc.integer({ min: 1, max: 6 }),
  });
  fc.assert(fc.property(fc.array(arrival, { maxLength: 200 }), (arrivals) => {
    const ring = new LTimeRingBuffer<number>(LIMITS);
    const clock = new LamportClock();
    const delivered = new Set<string>();
    for (const { ltime, item } of arrivals) {
      if (judge(ring, clock, ltime, item) !== "new") continue;
      const key = `${ltime} ${item}`;
      assert(!delivered.has(key), `${key} is new twice`);
      delivered.add(key);
      assert(ring.weight <= 20);
    }
  }));
});

Deno.test("LTimeRingBuffer starts again when the times do", () => {
  const ring = new LTimeRingBuffer<number>({
    itemsPerTimeMax: Infinity,
    keyOf: (item) => item,
    slots: 8,
    weightMax: 10,
    weigh: (item) => item,
  });
  // The weight makes it give up times, so that there is a floor.
  for (const ltime of [100n, 101n, 102n]) ring.add(ltime, 5);
  assert.ok(100n < ring.firstTime(103n));
  ring.restart();
  assert.equal(ring.weight, 0);
  assert.ok(!ring.has(102n, 5));
  assert.ok(0n >= ring.firstTime(1n));
  assert.equal(ring.add(0n, 10), true);
});
