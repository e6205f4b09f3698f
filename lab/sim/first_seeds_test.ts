/** The first seeds of `faults_sweep_test.ts`, for the short tier. */

import assert from "node:assert/strict";
import { faultScenario, nodesOfSeed } from "./scenarios/scenarios.ts";
import { replayCommand } from "./replay.ts";

for (let seed = 1; seed <= 4; seed++) {
  Deno.test(`seed ${seed} of mixed faults breaks no rule and ends in agreement`, () => {
    const run = { seed, nodes: nodesOfSeed(seed), minutes: 2 };
    assert.deepEqual(faultScenario(run).violations, [], replayCommand(run));
  });
}
