/**
 * What do facts cost in a storm?
 *
 * Both sides run in turn. The difference is smaller than the noise of most machines, so the
 * number of facts and the time of each are measured, too.
 *
 * Run with `deno run -A lab/bench/facts_bench.ts`.
 */

import process from "node:process";
import { FactKind } from "../../lib/facts/kinds.ts";
import { FactRing } from "../../lib/facts/fact_ring.ts";
import { storm } from "./facts_workload.ts";

const ROUNDS = 15;
const SECONDS = 30;
const FACTS = 1_000_000;

/** Processor time of some work, ms. */
function costMs(work: () => void): number {
  const before = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] as number;
}

if (import.meta.main) {
  const [on, off]: [number[], number[]] = [[], []];
  let noted = 0;
  for (let round = 0; round < ROUNDS; round++) {
    off.push(costMs(() => storm({ factsMax: 0, seconds: SECONDS })));
    on.push(costMs(() => {
      noted = storm({ factsMax: 2_048, seconds: SECONDS }).facts;
    }));
  }
  const [with_, without] = [median(on), median(off)];
  console.log(
    `with facts ${with_.toFixed(0)} ms, without ${without.toFixed(0)} ms: ` +
      `${(100 * (with_ / without - 1)).toFixed(1)} %`,
  );
  const ring = new FactRing(2_048);
  const ms = costMs(() => {
    for (let i = 0; i < FACTS; i++) {
      ring.add(FactKind.accused, i, `m${i % 100}`, "n1", i);
    }
  });
  const share = noted * ms / FACTS / without;
  console.log(
    `${noted} facts of ${(1e6 * ms / FACTS).toFixed(0)} ns each: ` +
      `${(100 * share).toFixed(2)} % of the processor time`,
  );
}
