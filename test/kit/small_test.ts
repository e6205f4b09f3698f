/** Tests for the small files of lib/kit: assert, bytes, log, random, ring. */

import assert from "node:assert/strict";
import { logLevelRank, parseLogLevel } from "../../lib/kit/log.ts";
import { RingBuffer } from "../../lib/kit/ring_buffer.ts";

Deno.test("parseLogLevel() ignores case and refuses other words", () => {
  assert.equal(parseLogLevel("info"), "INFO");
  assert.equal(parseLogLevel("Err"), "ERR");
  assert.equal(parseLogLevel("CRIT"), undefined);
  assert.equal(parseLogLevel(""), undefined);
  assert.ok(logLevelRank("TRACE") < logLevelRank("ERR"));
});

Deno.test("Ring keeps the newest items, oldest first", () => {
  const ring = new RingBuffer<number>(3);
  assert.deepEqual(ring.toArray(), []);
  for (let i = 1; i <= 5; i++) ring.push(i);
  assert.deepEqual(ring.toArray(), [3, 4, 5]);
  assert.throws(() => new RingBuffer(0), { name: "RangeError" });
});
