import assert from "node:assert/strict";
import { fc } from "../properties.ts";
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

Deno.test("LTimeRingBuffer delivers nothing twice, whatever its limits", async () => {
  const arrival = fc.record({
    ltime: fc.bigInt({ min: 0n, max: 30n }),
    item: fc.integer({ min: 1, max: 6 }),
  });
  await fc.assert(
    fc.property(fc.array(arrival, { maxLength: 200 }), (arrivals) => {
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
    }),
  );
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

function itemsIn(ring: LTimeRingBuffer<number>): number[] {
  return ring.groups.flatMap((group) => group?.items ?? []);
}

Deno.test("LTimeRingBuffer gives the slot and the weight of a time to a newer one", () => {
  const ring = new LTimeRingBuffer<number>({ ...LIMITS, slots: 1 });
  for (const item of [1, 2]) ring.add(5n, item);
  ring.add(6n, 4);
  assert.deepEqual([ring.itemsAt(6n), ring.weight], [[4], 4]);
});

Deno.test("LTimeRingBuffer makes room only at the cost of the lowest, earlier times", () => {
  const cases: [ltime: bigint, item: number, boolean, kept: number[]][] = [
    [10n, 4, true, [6, 7, 4]],
    [10n, 21, false, [6, 7, 5]],
    [7n, 4, false, [6, 7, 5]],
    [6n, 4, false, [6, 7, 5]],
  ];
  for (const [ltime, item, isAdded, kept] of cases) {
    const ring = new LTimeRingBuffer<number>(LIMITS);
    ring.add(7n, 5);
    ring.add(8n, 6);
    ring.add(9n, 7);
    assert.equal(ring.add(ltime, item), isAdded);
    assert.deepEqual(itemsIn(ring), kept);
  }
});

Deno.test("LTimeRingBuffer drops the lowest time, in whichever slot it is", () => {
  const ring = new LTimeRingBuffer<number>(LIMITS);
  for (const item of [5, 6, 7, 8]) ring.add(BigInt(item - 4), item);
  assert.deepEqual(itemsIn(ring), [7, 8]);
});

Deno.test("LTimeRingBuffer.delete() forgets only the item with that time and key", () => {
  const ring = new LTimeRingBuffer<number>(LIMITS);
  for (const item of [1, 2, 3]) ring.add(9n, item);
  ring.delete(9n, 2);
  ring.delete(1n, 3);
  assert.deepEqual([itemsIn(ring), ring.weight], [[1, 3], 4]);
});
