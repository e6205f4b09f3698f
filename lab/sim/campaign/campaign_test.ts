/**
 * The parts of a campaign: its runs, its journal, and the search for the smallest plan.
 *
 * @slow the search for the smallest plan takes many runs
 */

import assert from "node:assert/strict";
import type { Plan } from "../../../lib/sim/actions.ts";
import {
  simulate,
  type SimulationReport,
} from "../../../lib/sim/runs/simulate.ts";
import { noFaultCounts } from "../../../lib/sim/faults.ts";
import { mutantEngines } from "../mutant_engine.ts";
import { MUTATION_CASES } from "../engine_mutations.ts";
import {
  type Entry,
  lineOf,
  missingRuns,
  readEntries,
  totalsOf,
} from "./journal.ts";
import { circumstancesOf, optionsOf, play } from "./runs.ts";
import { fewest, partOf, type PlanPart, shrink } from "./shrink.ts";

function entryOf(run: number, changes: Partial<Entry> = {}): Entry {
  return {
    run,
    nodes: 10,
    virtualMs: 360_000,
    inputs: 5,
    hash: "",
    faults: { ...noFaultCounts(), loss: run },
    falseFailures: 1,
    agreedAfterMs: 100 * run,
    used: { agreement: run / 10, calledDead: 0, queues: 0, streams: 0 },
    violations: [],
    ...changes,
  };
}

// --- Runs ---------------------------------------------------------------------

Deno.test("a named cluster with the model of HashiCorp's Serf keeps its events from a foreign node", () => {
  const run = 7;
  const options = optionsOf(run);
  assert.ok(circumstancesOf(run).isMixed && options.settings?.clusterName);
  const report = play(run, {
    ...options,
    untilMs: 40_000,
    demandsAgreement: false,
  });
  assert.ok(report.faults.addressReuse > 0);
  assert.deepEqual(report.violations, []);
});

Deno.test("a slow subscriber leaves a paused member its traffic", () => {
  const run = 574;
  const options = {
    ...optionsOf(run),
    untilMs: 105_000,
    demandsAgreement: false,
  };
  assert.deepEqual(play(run, options).violations, []);
});

Deno.test("a foreign node gets no gossip at the address of a member that failed and then left", () => {
  const run = 275;
  const options = {
    ...optionsOf(run),
    untilMs: 40_000,
    demandsAgreement: false,
  };
  const report = play(run, options);
  assert.ok(report.faults.addressReuse > 0);
  assert.deepEqual(report.violations, []);
});

Deno.test("a campaign has all sizes and circumstances", () => {
  const runs = Array.from({ length: 2_000 }, (_, i) => circumstancesOf(i + 1));
  const sizes = [...runs, circumstancesOf(8_192)].map(({ nodes }) => nodes);
  assert.ok(Math.min(...sizes) === 5 && Math.max(...sizes) > 500);
  assert.ok(Math.max(...sizes) <= 1_000);
  for (
    const key of [
      ...["isEncrypted", "hasSnapshots", "hasLabel"] as const,
      ...["isWide", "hasReaders", "isMixed", "isLong"] as const,
    ]
  ) {
    const share = runs.filter((run) => run[key]).length / runs.length;
    assert.ok(share > 0.1 && share < 0.8, `${key}: ${share}`);
  }
});

Deno.test("a run is the same each time, and has its circumstances", () => {
  const find = (key: "isEncrypted" | "isWide" | "hasLabel") => {
    for (let run = 1;; run++) if (circumstancesOf(run)[key]) return run;
  };
  assert.ok(optionsOf(find("isEncrypted")).keys);
  assert.ok(optionsOf(find("isWide")).pathMs);
  const run = find("hasLabel");
  assert.equal(optionsOf(run).settings?.swim?.label, "campaign");
  const plan = optionsOf(run).plan.slice(0, 40);
  const options = { ...optionsOf(run), plan, untilMs: 5_000 };
  assert.equal(play(run, options).hash, play(run, options).hash);
});

// --- Journal ------------------------------------------------------------------

Deno.test("a journal gives back its runs, without one that was cut off", () => {
  const entries = [entryOf(1), entryOf(3)];
  const text = entries.map(lineOf).join("");
  assert.deepEqual(readEntries(text), entries);
  assert.deepEqual(
    readEntries(text + lineOf(entryOf(4)).slice(0, -1)),
    entries,
  );
  assert.deepEqual(readEntries(""), []);
  for (const line of ["{}", "null", "run 1", ""]) {
    assert.throws(() => readEntries(`${text}${line}\n`), {
      message: "Cannot read line 3 as a finished run",
    });
  }
});

Deno.test("missingRuns() continues where a campaign was stopped", () => {
  const runs = missingRuns([entryOf(1), entryOf(3)]);
  assert.deepEqual([runs, runs, runs].map((each) => each.next().value), [
    2,
    4,
    5,
  ]);
  const later = missingRuns([entryOf(8)], { first: 7, last: 9 });
  assert.deepEqual([...later], [7, 9]);
});

Deno.test("totalsOf() adds up the runs and finds the worst", () => {
  const violations = [{ atMs: 0, rule: "r", text: "t" }];
  const totals = totalsOf([
    entryOf(3),
    entryOf(1),
    entryOf(2, { violations }),
  ]);
  assert.deepEqual([totals.runs, totals.nodeHours, totals.inputs], [3, 3, 15]);
  assert.equal(totals.faults.loss, 6);
  assert.deepEqual(totals.agreedAfterMs, { median: 200, worst: 300, run: 3 });
  assert.deepEqual(totals.used.agreement, { median: 0.2, worst: 0.3, run: 3 });
  assert.deepEqual(totals.broken.map(({ run }) => run), [2]);
});

// --- The smallest plan ----------------------------------------------------------

Deno.test("fewest() leaves the items that matter", () => {
  const items = Array.from({ length: 100 }, (_, i) => i);
  const needs = (wanted: number[]) =>
    fewest(items, (some) => wanted.every((item) => some.includes(item)));
  assert.deepEqual(needs([7, 8, 93]), [7, 8, 93]);
  assert.deepEqual(needs([]), []);
  assert.deepEqual(fewest(items, () => false), items);
});

Deno.test("partOf() leaves out nodes that are not there", () => {
  const plan: Plan = [
    { atMs: 0, action: { kind: "start", node: 3, via: [0] } },
    { atMs: 1, action: { kind: "block", from: 1, to: 3 } },
    { atMs: 2, action: { kind: "heal" } },
    {
      atMs: 3,
      action: {
        kind: "partition",
        groups: [0, 1, 0, 1],
        bridge: { node: 3, isHeard: true },
      },
    },
  ];
  assert.deepEqual(partOf(plan, { nodes: 3, steps: [0, 1, 2, 3] }), [
    plan[2],
    { atMs: 3, action: { kind: "partition", groups: [0, 1, 0] } },
  ]);
  assert.deepEqual(partOf(plan, { nodes: 4, steps: [0, 3] }), [
    plan[0],
    plan[3],
  ]);
});

Deno.test("shrink() finds the crash that an engine reports twice", () => {
  const mutation = MUTATION_CASES.find(({ what }) =>
    what === "reports failures twice"
  );
  assert.ok(mutation);
  const { plan: whole, ...options } = optionsOf(56);
  // A firewall that stays on for long causes a failure, too.
  const plan = whole.filter(({ action }) => action.kind !== "firewall");
  const playPart = (part: PlanPart): SimulationReport =>
    simulate({
      ...options,
      // A mutant engine loses the mark of the cluster name, and with it all gossip.
      settings: { swim: options.settings?.swim ?? {} },
      nodes: part.nodes,
      plan: partOf(plan, part),
      makeEngine: mutantEngines(mutation.make),
    });
  const { rule } = mutation;
  const found = shrink(plan, options.nodes, {
    rule,
    play: playPart,
    tries: 200,
  });
  assert.ok(found);
  const kinds = partOf(plan, found).map(({ action }) => action.kind)
    .filter((kind) => kind !== "start");
  assert.deepEqual(kinds, ["noise", "crash"]);
  const healthy = { rule: "no such rule", play: playPart, tries: 1 };
  assert.equal(shrink(plan, options.nodes, healthy), undefined);
});
