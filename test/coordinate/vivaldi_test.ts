import assert from "node:assert/strict";
import {
  type Coordinate,
  CoordinateError,
  distanceNs,
  isCompatible,
} from "../../lib/coordinate/coordinate.ts";
import { Vivaldi } from "../../lib/coordinate/vivaldi.ts";
import { Random } from "../../lib/kit/random.ts";
import { RECORDED_RUNS } from "./vectors.ts";

/** How far a recorded number may be missed, relative to it. */
const TOLERANCE = 1e-9;

function start(): Vivaldi {
  return new Vivaldi(new Random(1));
}

function remoteAt(seconds: number): Coordinate {
  const vec = [seconds, 0, 0, 0, 0, 0, 0, 0];
  return { vec, error: 1.5, adjustment: 0, height: 1e-5 };
}

for (const run of RECORDED_RUNS) {
  Deno.test(`Vivaldi.update() equals HashiCorp's results in ${run.name}`, () => {
    const vivaldi = new Vivaldi(new Random(1), run.config, run.start);
    for (const [i, step] of run.steps.entries()) {
      const where = `${run.name} step ${i}`;
      const { remote } = step;
      if (isCompatible(vivaldi.coordinate, remote)) {
        const estimate = distanceNs(vivaldi.coordinate, remote);
        // Beyond 64 bits, and for NaN, HashiCorp's Serf says what its processor does.
        const isExact = step.estimateNs > -(2 ** 63);
        if (isExact) assert.equal(estimate, step.estimateNs, where);
        else assert.ok(Number.isNaN(estimate) || estimate === 2 ** 63, where);
      }
      const update = () => vivaldi.update(step.node, remote, step.rttNs);
      if (step.error === undefined) update();
      else assert.throws(update, new CoordinateError(step.error), where);
      assert.equal(vivaldi.resets, step.resets, where);
      assertNear(vivaldi.coordinate, step.after, where);
    }
  });
}

Deno.test("all recorded runs are tested", () => {
  assert.equal(RECORDED_RUNS.length, 6);
  const steps = RECORDED_RUNS.flatMap((run) => run.steps);
  assert.equal(steps.length, 176);
});

function assertNear(actual: Coordinate, expected: Coordinate, where: string) {
  const pairs: [string, number, number][] = [
    ["error", actual.error, expected.error],
    ["adjustment", actual.adjustment, expected.adjustment],
    ["height", actual.height, expected.height],
  ];
  assert.equal(actual.vec.length, expected.vec.length, where);
  for (const [i, component] of expected.vec.entries()) {
    pairs.push([`vec[${i}]`, actual.vec[i] as number, component]);
  }
  for (const [name, is, should] of pairs) {
    const isNear = Math.abs(is - should) <= TOLERANCE * Math.abs(should);
    assert.ok(isNear, `${where}: ${name} is ${is}, should be ${should}`);
  }
}

Deno.test("Vivaldi.forget() drops only the times of that peer", () => {
  const vivaldi = start();
  vivaldi.update("a", remoteAt(0.01), 10_000_000);
  vivaldi.update("b", remoteAt(0.02), 20_000_000);
  const before = vivaldi.coordinate;
  vivaldi.forget("a");
  vivaldi.forget("nobody");
  assert.equal(vivaldi.coordinate, before);
  // Of one time the median is that time; of two it would be the longer one. The
  // error shows which it was, and nothing else of the past.
  const fresh = new Vivaldi(new Random(1), {}, before);
  for (const each of [vivaldi, fresh]) {
    each.update("a", remoteAt(0.01), 2_000_000);
  }
  assert.equal(vivaldi.coordinate.error, fresh.coordinate.error);
});
