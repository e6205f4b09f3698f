/** Crashes are known soon, and silence is given its time. */

import assert from "node:assert/strict";
import { percentile } from "./lifeguard.ts";
import { timeCrashes } from "./crash.ts";

const options = { seed: 1, nodes: 30, crashes: 6, everyMs: 2_000 };

Deno.test("a crashed process is known to all others within 5 s, with and without loss", () => {
  for (const loss of [0, 0.05]) {
    const { knownMs, missed, falseFailures } = timeCrashes({
      ...options,
      loss,
      takesMachine: false,
    });
    assert.deepEqual([missed, falseFailures], [0, 0]);
    const median = percentile(knownMs, 0.5) ?? Infinity;
    assert.ok(median < 2_500, `median ${median} ms`);
    assert.ok(Math.max(...knownMs) < 5_000, knownMs.join());
  }
});

Deno.test("a crashed machine is found by its silence, after the suspicion timeout", () => {
  const { knownMs, missed, falseFailures } = timeCrashes({
    ...options,
    takesMachine: true,
  });
  assert.deepEqual([missed, falseFailures], [0, 0]);
  // The shortest suspicion of 30 members.
  assert.ok(Math.min(...knownMs) > 5_900, knownMs.join());
});
