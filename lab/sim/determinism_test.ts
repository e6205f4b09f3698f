/**
 * A run depends only on its seed, down to the last byte sent.
 *
 * @slow it runs each simulation twice
 */

import assert from "node:assert/strict";
import { Checkers } from "../../lib/sim/check/checkers.ts";
import { Cluster } from "../../lib/sim/cluster.ts";
import { startPlan } from "../../lib/sim/runs/simulate.ts";
import { faultScenario } from "./scenarios/scenarios.ts";
import { Views } from "../../lib/sim/check/views.ts";

Deno.test("simulate() gives the same hash for the same seed, with all faults, and no other one", () => {
  const hashes = new Set<string>();
  for (let seed = 1; seed <= 4; seed++) {
    const options = { seed, nodes: 6, minutes: 1 };
    const report = faultScenario(options);
    assert.deepEqual(faultScenario(options), report);
    hashes.add(report.hash);
  }
  assert.equal(hashes.size, 4);
});

Deno.test("a run is the same with and without observers", () => {
  const run = (isObserved: boolean) => {
    const cluster = new Cluster({ seed: 1, link: { loss: 0.1 } });
    cluster.addNodes(8);
    if (isObserved) {
      new Views(cluster);
      new Checkers(cluster);
    }
    cluster.schedule(startPlan(8, { overMs: 1_000 }));
    cluster.runUntil(60_000);
    return cluster.fingerprint.text();
  };
  assert.equal(run(true), run(false));
});
