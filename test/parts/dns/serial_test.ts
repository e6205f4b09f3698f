/** The serial of the zone in virtual time. */

import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import { ZoneSerial } from "../../../lib/parts/dns/serial.ts";

const START = 1_800_000_000;
const at = (seconds: number): number => Math.round((START + seconds) * 1_000);

Deno.test("the serial grows over restarts, however fast changes and restarts come", () => {
  const random = new Random(1);
  let nowMs = at(0);
  let serial = new ZoneSerial(nowMs);
  let highest = serial.value;
  for (let step = 0; step < 5_000; step++) {
    nowMs += random.below(300);
    if (random.below(10) === 0) serial = new ZoneSerial(nowMs);
    assert.ok(serial.value >= highest);
    if (serial.raise(nowMs) === 0) assert.ok(serial.value > highest);
    highest = serial.value;
    assert.ok(highest <= nowMs / 1_000, "ahead of the clock");
  }
});

Deno.test("a second change within a second waits for the next one", () => {
  const serial = new ZoneSerial(at(0.2));
  assert.equal(serial.raise(at(0.25)), 750);
  assert.deepEqual([serial.raise(at(1)), serial.value], [0, START + 1]);
  assert.deepEqual([serial.raise(at(1.9)), serial.value], [100, START + 1]);
  assert.deepEqual([serial.raise(at(60)), serial.value], [0, START + 60]);
});

Deno.test("the serial grows while the clock is set back, and then follows it again", () => {
  const serial = new ZoneSerial(at(0));
  assert.deepEqual([serial.raise(at(-3_600)), serial.value], [0, START + 1]);
  assert.equal(serial.raise(at(-3_599.5)), 500);
  assert.deepEqual([serial.raise(at(-3_599)), serial.value], [0, START + 2]);
  assert.deepEqual([serial.raise(at(10)), serial.value], [0, START + 10]);
});

Deno.test("the serial continues from that of a secondary, unless it is higher", () => {
  const serial = new ZoneSerial(at(0));
  assert.equal(serial.catchUp(START - 1), false);
  // The same number may belong to another zone.
  assert.equal(serial.catchUp(START), true);
  assert.equal(serial.catchUp(START + 40), true);
  assert.deepEqual([serial.raise(at(1)), serial.value], [0, START + 41]);
});
