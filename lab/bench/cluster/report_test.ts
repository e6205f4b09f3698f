import assert from "node:assert/strict";
import {
  formatValue,
  type Heading,
  renderJson,
  renderMarkdown,
  renderText,
} from "./report.ts";
import { Results } from "./results.ts";

const HEADING: Heading = {
  date: "2026-01-31",
  machine: "2 cores",
  nodes: 3,
  rounds: 2,
  notes: ["A note."],
  versions: new Map([["new", "2.0"], ["old", "1.0"]]),
};

function someResults(): Results {
  const results = new Results(["new", "old"]);
  for (const [round, value] of [10, 30].entries()) {
    results.add("eventEach", "new", round, value);
    results.add("eventEach", "old", round, 10 * value);
  }
  results.add("killSeen", "old", 0, 6_540);
  results.addMissing("killSeen", "new", 2);
  results.add("idleCpu", "new", 0, 0.5);
  results.addFalseFailure("old");
  return results;
}

Deno.test("formatValue() shows three digits and the unit", () => {
  assert.equal(formatValue(1.234, "ms"), "1.23 ms");
  assert.equal(formatValue(99.96, "ms"), "100 ms");
  assert.equal(formatValue(12_345, "ms"), "12.3 s");
  assert.equal(formatValue(12_345, "µs"), "12345 µs");
  assert.equal(formatValue(2, ""), "2.00");
  assert.equal(formatValue(Number.NaN, "ms"), "-");
});

Deno.test("renderText() aligns the kinds of agents under each row", () => {
  assert.equal(
    renderText(HEADING, someResults()),
    `Agents in a cluster: 3; rounds: 2; 2026-01-31; 2 cores
  new: 2.0
  old: 1.0
A note.

        median      p99    worst  medians of rounds  samples  missing  ratio
idle agent: CPU, of one core
  new   0.50 %   0.50 %   0.50 %       0.50..0.50 %        1        0      -
user event: each node
  new  20.0 ms  29.8 ms  30.0 ms      10.0..30.0 ms        2        0   0.10
  old   200 ms   298 ms   300 ms        100..300 ms        2        0   1.00
killed process: failed for all others
  new        -        -        -                  -        0        2      -
  old   6.54 s   6.54 s   6.54 s       6.54..6.54 s        1        0   1.00

Live agents called failed
  by new: 0
  by old: 1`,
  );
});

Deno.test("renderMarkdown() has a row for each measure", () => {
  assert.equal(
    renderMarkdown(HEADING, someResults()),
    `\
| 3 agents, medians                     | new     | old    | ratio |
| ------------------------------------- | ------- | ------ | ----- |
| idle agent: CPU, of one core          | 0.50 %  | -      | -     |
| user event: each node                 | 20.0 ms | 200 ms | 0.10  |
| killed process: failed for all others | -       | 6.54 s | -     |
| live agents called failed             | 0       | 1      |       |
`,
  );
});

Deno.test("renderJson() has every sample, and no number where there is none", () => {
  const json = JSON.parse(renderJson(HEADING, someResults()));
  const row = (id: string) =>
    json.rows.find((row: { id: string }) => row.id === id);
  assert.deepEqual(row("eventEach").results[0].rounds, [[10], [30]]);
  assert.equal(row("eventEach").results[1].median, 200);
  assert.deepEqual(row("killSeen").results[0], {
    label: "new",
    missing: 2,
    rounds: [],
  });
  assert.deepEqual(json.versions, { new: "2.0", old: "1.0" });
  assert.deepEqual(json.falseFailures, { new: 0, old: 1 });
});
