/**
 * Runs many small clusters with all classes of faults.
 *
 * Goal: no rule of `checkers.ts` is broken at any time, and all nodes agree
 * after the faults within the time that the configuration allows. Method: each
 * seed is one run with 3 to 9 nodes. Every class of faults must have happened
 * in the sweep, otherwise it would prove nothing.
 *
 * @slow each seed takes about a second
 */

import assert from "node:assert/strict";
import {
  ALL_FAULTS,
  FAULT_CLASSES,
  type FaultClass,
  noFaultCounts,
} from "../../lib/sim/faults.ts";
import { faultScenario, nodesOfSeed } from "./scenarios/scenarios.ts";
import { addFaultCounts, SweepTotals } from "./scenarios/sweep.ts";
import { replayCommand } from "./replay.ts";

const SEEDS = 60;
const MINUTES = 2;

Deno.test(`${SEEDS} seeds of mixed faults break no rule and end in agreement`, () => {
  const totals = new SweepTotals();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const nodes = nodesOfSeed(seed);
    const report = faultScenario({ seed, nodes, minutes: MINUTES });
    assert.deepEqual(
      report.violations,
      [],
      replayCommand({ seed, nodes, minutes: MINUTES }),
    );
    totals.add(report, nodes);
  }
  assert.deepEqual(totals.missingFaults, [], "never happened");
});

/**
 * Classes that another class needs: a node can only come back after a crash.
 */
const NEEDED: Partial<Record<FaultClass, FaultClass>> = {
  restart: "crash",
  restartWithState: "crash",
};

Deno.test("each class of faults alone breaks no rule", () => {
  for (const fault of FAULT_CLASSES) {
    const faults = noFaultCounts();
    const needed = NEEDED[fault];
    const mask = new Set(needed === undefined ? [fault] : [needed, fault]);
    for (let seed = 1; seed <= 10 && faults[fault] === 0; seed++) {
      const nodes = nodesOfSeed(seed);
      const report = faultScenario({ seed, nodes, minutes: MINUTES, mask });
      const without = [...ALL_FAULTS].filter((other) => !mask.has(other));
      assert.deepEqual(
        report.violations,
        [],
        replayCommand({ seed, nodes, minutes: MINUTES, without }),
      );
      addFaultCounts(faults, report.faults);
    }
    for (const other of FAULT_CLASSES) {
      assert.equal(
        faults[other] > 0,
        mask.has(other),
        `${other} with ${[...mask].join()}`,
      );
    }
  }
});
