/**
 * @slow it simulates many clusters, or large ones
 */

import assert from "node:assert/strict";
import { defined } from "../../../lib/kit/assert.ts";
import { measureCurves } from "../../../lib/sim/runs/curves.ts";
import { Crowd, measureCrowd } from "./crowd.ts";

Deno.test("measureCrowd() lets members meet at once, and others join them", () => {
  const report = measureCrowd({ seed: 1, nodes: 50 });
  const { settled, newcomers, crowd, completeMs, falseFailures } = report;
  assert.deepEqual([settled, newcomers, falseFailures], [40, 10, 0]);
  assert.deepEqual([crowd.missed, crowd.joinMs.length], [0, 10]);
  assert.ok(completeMs !== undefined && completeMs < 2_000, `${completeMs}`);
});

Deno.test("a crowd can join a cluster that begins formed", () => {
  const nodes = 130;
  let seen: Crowd | undefined;
  const report = measureCurves({
    seed: 1,
    nodes,
    formedAbove: 100,
    profile: "lan",
    failed: 0,
    onCluster: (cluster, untilMs) => {
      assert.equal(cluster.nodes.filter(({ isUp }) => isUp).length, 29);
      const settled = cluster.nodes.slice(0, 29);
      seen = new Crowd(cluster, { seed: 1, settled, fromMs: 0, untilMs });
    },
  });
  const { missed, eventMs, joinMs } = defined(seen, "crowd");
  assert.deepEqual([missed, joinMs.length], [0, 100]);
  assert.ok(Math.max(...eventMs) < 500, eventMs.join());
  const { formedMs, join, event, busyEvent, failure } = report;
  assert.ok(formedMs !== undefined && formedMs < 2_000, `${formedMs}`);
  assert.deepEqual([join, event, busyEvent].map(({ of }) => of), [
    ...[nodes - 1, nodes, nodes],
  ]);
  for (const { timesMs, of } of [join, event, busyEvent, failure]) {
    assert.equal(timesMs.length, of);
  }
  assert.equal(report.falseFailures, 0);
});
