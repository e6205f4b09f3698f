/** Totals over many runs, the journal of one, and seeds that once failed. */

import assert from "node:assert/strict";
import { Journal } from "../../../lib/sim/runs/journal.ts";
import { faultScenario } from "./scenarios.ts";

/**
 * Runs that broke a rule while the sweep grew, each with what was wrong.
 *
 * - 889: two nodes that had left came back while the rest was out of reach,
 *   found each other and were content. Nobody looks for members that left, in
 *   HashiCorp's Serf either: a node that returns after a leave must join a member that
 *   stayed.
 * - 133: messages that waited for a slow node were overtaken by later ones when
 *   it was paused meanwhile; a stream ended before it began.
 */
const FIXED_SEEDS: readonly { seed: number; nodes: number }[] = [
  { seed: 889, nodes: 3 },
  { seed: 133, nodes: 3 },
];

Deno.test("seeds that once failed do not fail again", () => {
  for (const { seed, nodes } of FIXED_SEEDS) {
    const { violations } = faultScenario({ seed, nodes, minutes: 2 });
    assert.deepEqual(violations, [], `seed ${seed}`);
  }
});

Deno.test("Journal logs a run without changing it", () => {
  const options = { seed: 5, nodes: 5, minutes: 1 };
  const lines: string[] = [];
  const told = faultScenario({
    ...options,
    settings: { swim: { logLevel: "INFO" } },
    onCluster: (cluster) => new Journal(cluster, (line) => lines.push(line)),
  });
  assert.equal(told.hash, faultScenario(options).hash);
  const has = (pattern: RegExp) => lines.some((line) => pattern.test(line));
  assert.match(lines[0] as string, /^ {6}0\.000 s {2}plan {2}start n0$/);
  assert.ok(has(/ s {2}n1 {4}started at 10\.0\.0\.2:7946$/));
  assert.ok(has(/ s {2}n0 {4}member-join n1$/));
  assert.ok(has(/ s {2}n0 {4}\[INFO\] /));
  assert.ok(has(/ s {2}plan {2}noise off$/));
});
