/**
 * A quick run of the fuzzer that measures work, with fixed seeds.
 *
 * Goal: with their limits, the engines, the RPC port and the responder stay
 * within the bounds. Without them, the same attacks exceed the bounds in each
 * of three ways. `main.ts` runs other seeds for longer.
 *
 * @slow it runs every fuzzer for work
 */

import assert from "node:assert/strict";
import { LTimeRingBuffer } from "../../../lib/serf/seen_messages.ts";
import {
  NO_SERF_LIMITS,
  NO_SWIM_LIMITS,
} from "../../../test/tools/swim/no_limits.ts";
import { allowed, BOUNDS, MANY_SOURCES_FACTOR } from "./bounds.ts";
import { messageMs } from "./calibration.ts";
import type { EngineSetup } from "./engine_meter.ts";
import { engineTargets } from "./engine_targets.ts";
import { WORK_TARGETS } from "./registry.ts";
import { type Measured, Tally } from "./tally.ts";
import { fuzzWork, TIMED_AGAIN, type WorkTarget } from "./work.ts";

const SEED = 1;
/** Attacks on each door; one on an engine takes up to some seconds. */
const INPUTS = { gossip: 40, others: 200 } as const;
const WITHOUT_LIMITS: EngineSetup = {
  serf: { limits: NO_SERF_LIMITS },
  swim: { limits: NO_SWIM_LIMITS },
};

/**
 * Attacks among which each kind is found; clocks at their end are one in 200.
 */
const COSTLY = { seed: 236, inputs: 40 } as const;
/**
 * Findings that must be made: costly filters, amplified answers, clocks at
 * their end.
 */
const KINDS = [
  /^size of expressions$/,
  /^bytes to one (stranger|member)$/,
  /^harm$/,
];

for (const target of WORK_TARGETS) {
  Deno.test(`work at ${target.name} keeps to the table of bounds`, () => {
    const isEngine = target.name.startsWith("gossip");
    const { findings } = fuzzWork(target, {
      seed: SEED,
      inputs: isEngine ? INPUTS.gossip : INPUTS.others,
      unitMs: messageMs,
    });
    assert.deepEqual(findings, []);
  });
}

/**
 * Puts back rings that outlive the end of time. Without limits the clocks are
 * driven there, and the rings alone keep that from doing harm.
 */
function withLastingRings(run: () => void): void {
  const { restart } = LTimeRingBuffer.prototype;
  LTimeRingBuffer.prototype.restart = () => {};
  try {
    run();
  } finally {
    LTimeRingBuffer.prototype.restart = restart;
  }
}

Deno.test("fuzzWork() finds each kind of excess in engines without limits", () => {
  const [packets] = engineTargets(WITHOUT_LIMITS) as [WorkTarget];
  let missing = KINDS;
  withLastingRings(() =>
    fuzzWork(packets, {
      ...COSTLY,
      unitMs: messageMs,
      isEnough({ quantity }) {
        missing = missing.filter((kind) => !kind.test(quantity));
        return missing.length === 0;
      },
    })
  );
  assert.deepEqual(missing, []);
});

const NOTHING: Measured = { excesses: [], shares: new Map() };

Deno.test("an attack depends only on the target and its seed", () => {
  const wordsOf = (seed: number) => {
    const words: string[] = [];
    const [target] = engineTargets() as [WorkTarget];
    const listening: WorkTarget = {
      name: target.name,
      draw(random) {
        words.push(target.draw(random).words);
        return { words: "", measure: () => NOTHING };
      },
    };
    fuzzWork(listening, { seed, inputs: 5, unitMs: () => 1 });
    return words;
  };
  assert.deepEqual(wordsOf(SEED), wordsOf(SEED));
  assert.deepEqual(wordsOf(SEED).slice(1), wordsOf(SEED + 1).slice(0, 4));
});

Deno.test("a slow attack is timed again before it becomes a finding", () => {
  const slowTimes = (times: number): WorkTarget => ({
    name: "slow",
    draw: () => ({
      words: "",
      measure: () =>
        times-- > 0
          ? {
            ...NOTHING,
            excesses: [{ quantity: "CPU time", amount: 2, allowed: 1 }],
          }
          : NOTHING,
    }),
  });
  const findings = (times: number) =>
    fuzzWork(slowTimes(times), { seed: 1, inputs: 1, unitMs: () => 1 }).findings
      .length;
  const times = [1, TIMED_AGAIN, TIMED_AGAIN + 1];
  assert.deepEqual(times.map(findings), [0, 0, 1]);
});

Deno.test("Tally compares the sums for each destination", () => {
  const tally = new Tally();
  const incoming = { bytes: 0, inputs: 0, sources: 1, seconds: 1 };
  const { perSecond } = BOUNDS["bytes to one stranger"];
  tally.add("bytes to one stranger", perSecond, "a");
  tally.add("bytes to one stranger", 10, "b");
  tally.compare(incoming);
  assert.deepEqual(tally.measured.excesses, []);
  tally.add("bytes to one stranger", 5, "a");
  tally.compare(incoming);
  assert.deepEqual(tally.measured.excesses, [{
    quantity: "bytes to one stranger",
    amount: perSecond + 5,
    allowed: perSecond,
    detail: "a",
  }]);
});

Deno.test("many sources may cause more work than one, but not in proportion to their number", () => {
  const of = (sources: number) =>
    allowed("log lines", { bytes: 0, inputs: 0, sources, seconds: 2 });
  assert.equal(of(1), 2 * BOUNDS["log lines"].perSecond);
  assert.equal(of(64), MANY_SOURCES_FACTOR * of(1));
});
