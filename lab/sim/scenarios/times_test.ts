import assert from "node:assert/strict";
import { MEMBERLIST_TIMING } from "./scenarios.ts";
import { changesPerRun, measureTimes, type Timed } from "./times.ts";

const NODES = 20;

Deno.test("measureTimes() times everything, and finds ours faster than the timing of memberlist", () => {
  const options = { seed: 1, nodes: NODES, loss: 0 };
  const ours = measureTimes(options);
  const theirs = measureTimes({ ...options, swim: MEMBERLIST_TIMING });
  for (const times of [ours, theirs]) {
    assert.deepEqual([times.missed, times.falseFailures], [0, 0]);
    const changes = changesPerRun(NODES);
    for (const timed of ["join", "leave", "leaveReturns", "crash"] as const) {
      assert.equal(times.lastMs[timed].length, changes, timed);
    }
  }
  assert.equal(ours.ackShare, 1);
  // With that timing, a member misses a query now and then.
  assert.ok(theirs.ackShare > 0.98, `${theirs.ackShare}`);
  const fasterBy: Partial<Record<Timed, number>> = {
    event: 10,
    query: 10,
    join: 10,
    crash: 2,
  };
  for (const [timed, factor] of Object.entries(fasterBy)) {
    const [fast, slow] = [ours, theirs].map(({ lastMs }) =>
      Math.max(...lastMs[timed as Timed])
    ) as [number, number];
    assert.ok(factor * fast < slow, `${timed}: ${fast} and ${slow} ms`);
  }
});
