/**
 * The output of `serf simulate`: measured curves, and the formula of the
 * website.
 */

import assert from "node:assert/strict";
import { measureCurves, reachedMs } from "../../../lib/sim/runs/curves.ts";
import {
  modelBytesPerSecond,
  modelShare,
} from "../../../lib/sim/runs/gossip_model.ts";

/** The defaults of the page. */
const MODEL = { nodes: 30, fanout: 3, intervalMs: 200, loss: 0, failed: 0 };

Deno.test("modelShare() is the formula of Serf's website", () => {
  // Worked out by hand: 1 / (1 + 31 * e^-(1.5 * round)).
  const shares = [
    [0, 0.03125],
    [200, 0.12631],
    [600, 0.74387],
    [1_000, 0.98315],
  ];
  for (const [afterMs, share] of shares as [number, number][]) {
    assert.ok(
      Math.abs(modelShare(MODEL, afterMs) - share) < 1e-4,
      `${afterMs}`,
    );
  }
  // Half the packets lost, half the nodes failed: a quarter of the contacts.
  const bad = { ...MODEL, loss: 0.5, failed: 0.5 };
  assert.equal(modelShare(bad, 800), modelShare(MODEL, 200));
});

Deno.test("modelBytesPerSecond() gives the 328 kbit/s of the website for the defaults", () => {
  assert.equal(modelBytesPerSecond(MODEL), 42_000);
});

Deno.test("measureCurves() follows a join, two events and a failure to all nodes", () => {
  const parts: string[] = [];
  const shares: number[] = [];
  const report = measureCurves({
    seed: 1,
    nodes: 50,
    profile: "lan",
    failed: 0,
    onPart: (name, share) => {
      parts.push(name);
      shares.push(share);
    },
  });
  const { join, event, busyEvent, failure, firstDetectionsMs } = report;
  assert.deepEqual(
    [join, event, busyEvent, failure].map(({ of, timesMs }) => [
      of,
      timesMs.length,
    ]),
    [[49, 49], [50, 50], [50, 50], [49, 49]],
  );
  for (const { timesMs } of [join, event, busyEvent, failure]) {
    assert.deepEqual(timesMs, [...timesMs].sort((a, b) => a - b));
  }
  // The sender knows first. An update takes milliseconds, also in a busy cluster.
  assert.equal(event.timesMs[0], 0);
  assert.ok((reachedMs(busyEvent, 1) as number) < 100);
  assert.equal(firstDetectionsMs.length, 1);
  assert.equal(firstDetectionsMs[0], failure.timesMs[0]);
  // Evidence of the crash takes half a second.
  assert.ok((firstDetectionsMs[0] as number) > 500);
  assert.equal(report.falseFailures, 0);
  assert.ok(report.quiet.packetsPerNode > 1);
  assert.ok(report.forming.bytesPerNode > report.quiet.bytesPerNode);
  assert.equal(new Set(parts).size, 6);
  assert.deepEqual(shares, [...shares].sort((a, b) => a - b));
});
