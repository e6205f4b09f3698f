/**
 * Compares the names of our metrics with those that HashiCorp's Serf sends. We have
 * all of its metrics, with the same kinds. The page of the metrics lists the others.
 */

import assert from "node:assert/strict";
import { metricDefinitions } from "../../../build/metrics_table.ts";
import type { Metric } from "../../../lib/kit/metrics.ts";
import { fullName } from "../../kit/metric_changes.ts";

interface Recording {
  readonly metrics: Readonly<
    Record<string, { readonly statsd: string; readonly dump?: string }>
  >;
}

const recording: Recording = JSON.parse(
  Deno.readTextFileSync(new URL("../../vectors/metrics.json", import.meta.url)),
);

/** Metrics of HashiCorp's Serf that we do not have: those of Go's memory. */
const NOT_OURS = ["free_count", "heap_objects", "malloc_count", "gc_pause_ns"]
  .concat("total_gc_pause_ns", "total_gc_runs").map((name) =>
    `runtime.${name}`
  );

/** Metrics of HashiCorp's Serf that are not in the recording, and why. */
const NOT_SEEN: Readonly<Record<string, readonly string[]>> = {
  "all coordinates were right": ["serf.coordinate.rejected"],
  "the clock saw every round trip": ["serf.coordinate.zero-rtt"],
  "the snapshot was too short": ["serf.snapshot.compact"],
  "newer than 0.9.4": [
    ...["memberlist.queue.broadcasts", "memberlist.size.local"],
    "memberlist.size.remote",
    ...["alive", "suspect", "dead", "left"]
      .map((status) => `memberlist.node.instances.${status}`),
  ],
};

const KINDS: Readonly<Record<string, Metric["kind"]>> = {
  c: "counter",
  C: "counter",
  g: "gauge",
  G: "gauge",
  ms: "sample",
  S: "sample",
};

const definitions = await metricDefinitions();
const byName = new Map(
  definitions.map((definition) => [fullName(definition.metric), definition]),
);

/** The definition that a recorded name belongs to: its own, or its family's. */
function definitionOf(name: string) {
  const own = byName.get(name);
  if (own !== undefined) return own;
  const whole = byName.get(name.slice(0, name.lastIndexOf(".")));
  return whole?.instrument === "family" ? whole : undefined;
}

Deno.test("we have each recorded metric of HashiCorp's Serf, with its kind", () => {
  let compared = 0;
  for (const [name, { statsd, dump }] of Object.entries(recording.metrics)) {
    if (NOT_OURS.includes(name)) continue;
    const definition = definitionOf(name);
    assert.ok(definition !== undefined, `${name} is not counted`);
    assert.equal(definition.metric.kind, KINDS[statsd], name);
    if (dump !== undefined) {
      assert.equal(definition.metric.kind, KINDS[dump], name);
    }
    compared++;
  }
  assert.ok(compared > 30, `${compared}`);
});

Deno.test("each metric exists once, with those that were not recorded", () => {
  assert.equal(byName.size, definitions.length);
  for (const name of Object.values(NOT_SEEN).flat()) {
    assert.ok(!(name in recording.metrics) && byName.has(name), name);
  }
});

Deno.test("no metric can be mistaken for a member of a family", () => {
  const families = definitions.filter(({ instrument }) =>
    instrument === "family"
  );
  assert.deepEqual(families.map(({ metric }) => metric.name), [
    "serf.events",
    "serf.queries",
  ]);
  for (const { metric } of families) {
    for (const name of byName.keys()) {
      assert.ok(!name.startsWith(`${metric.name}.`), name);
    }
  }
});

Deno.test("each metric has a meaning that fits the generated table", () => {
  for (const { metric } of definitions) {
    assert.match(metric.meaning, /^[A-Z].{9,}[^.]$/, metric.name);
  }
});
