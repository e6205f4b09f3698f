/** The counting and the verdict of the comparison, without agents. */

import assert from "node:assert/strict";
import { anomaliesInRuns, type Measure, type Sent } from "./anomalies.ts";
import type { Result } from "./job.ts";
import { SITUATIONS } from "./situations.ts";
import {
  needsAnotherRound,
  problemsOf,
  type Row,
  tableOf,
} from "./evaluation.ts";

function failed(count: number): Result {
  return {
    kind: "played",
    mistakes: Array(count).fill({ measure: "failed", text: "" }),
  };
}

/** A row with these counts of false failures in its rounds, ours first. */
function rowOf(counts: [number, number][], promises: Measure[] = []): Row {
  return {
    situation: { name: "x", title: "x", promises },
    rounds: counts.map(([ours, theirs]) => ({
      ours: failed(ours),
      hashicorp: failed(theirs),
    })),
  };
}

Deno.test("anomaliesInRuns() tells twice, late, foreign and missed apart", () => {
  const sent: Sent[] = [{
    name: "e",
    cluster: "a",
    dueAt: new Set(["a1"]),
    allowedAt: new Set(["a1", "a2"]),
  }];
  const measures = (machine: string, ...names: string[]) =>
    anomaliesInRuns(sent, { machine, cluster: machine.charAt(0), names }).map((
      { measure },
    ) => measure);
  assert.deepEqual(measures("a1", "e"), []);
  assert.deepEqual(measures("a1"), ["missed"]);
  assert.deepEqual(measures("a1", "e", "e"), ["twice"]);
  assert.deepEqual([measures("a2"), measures("a2", "e")], [[], []]);
  assert.deepEqual([measures("a3"), measures("a3", "e")], [[], ["late"]]);
  assert.deepEqual([measures("b1"), measures("b1", "e")], [[], ["foreign"]]);
});

Deno.test("a worse cell is played again, and two of three rounds decide", () => {
  const verdict = (...args: Parameters<typeof rowOf>) => {
    const row = rowOf(...args);
    return needsAnotherRound(row) ? "again" : problemsOf(row).join() || "ok";
  };
  assert.equal(verdict([[2, 2]]), "ok");
  assert.equal(verdict([[1, 0]]), "again");
  assert.equal(verdict([[1, 0], [3, 2]]), "failed");
  assert.equal(verdict([[1, 0], [0, 0]]), "again");
  assert.equal(verdict([[1, 0], [0, 0], [1, 0]]), "failed");
  assert.equal(verdict([[1, 0], [0, 0], [0, 0]]), "ok");
  assert.equal(verdict([[1, 5], [1, 5]], ["failed"]), "failed");
});

Deno.test("a cell that is known to be worse is marked, but does not fail", () => {
  const { situation, rounds } = rowOf([[2, 0], [3, 1]]);
  const knownWorse = (measure: Measure): Row => ({
    situation: { ...situation, knownWorse: [measure] },
    rounds,
  });
  assert.deepEqual(problemsOf(knownWorse("failed")), []);
  assert.deepEqual(problemsOf(knownWorse("lost")), ["failed"]);
  assert.equal(needsAnotherRound(knownWorse("failed")), false);
  assert.match(tableOf([knownWorse("failed")]), /\*\*2:0, 3:1\*\*/);
});

Deno.test("a situation that cannot be played does not pass", () => {
  const round = {
    ours: failed(0),
    hashicorp: { kind: "broken", reason: "" },
  } as const;
  assert.deepEqual(problemsOf({ ...rowOf([]), rounds: [round, round] }), [
    "broken",
  ]);
});

Deno.test("tableOf() shows every round, and marks the cells that fail", () => {
  const table = tableOf([
    rowOf([[1, 0], [0, 0], [0, 0]]),
    rowOf([[2, 0], [3, 1]]),
  ]);
  assert.match(table, /\| 1:0, 0:0, 0:0 +\| - /);
  assert.match(table, /\| \*\*2:0, 3:1\*\* +\| - /);
});

Deno.test("situations have different names", () => {
  assert.equal(
    new Set(SITUATIONS.map(({ name }) => name)).size,
    SITUATIONS.length,
  );
});
