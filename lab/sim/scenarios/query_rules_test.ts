/**
 * The rules of `query_rules.ts` for a few seeds: with and without snapshots, and at each loss.
 *
 * @slow it sweeps over seeds
 */

import assert from "node:assert/strict";
import { queryRules } from "./query_rules.ts";

/** What must have happened, or the rules were not put to the test. */
const HAPPENINGS = [
  ...["crash", "leave", "pause", "cut", "replay", "interrupt", "behind"],
  ...["success", "refusal", "drop", "incomplete", "timeout"],
  ...["status", "split"],
];

Deno.test("under faults a success is true, and a handler runs at most once and never late", () => {
  const { violations, counts } = queryRules(12);
  assert.deepEqual(violations, []);
  assert.deepEqual(HAPPENINGS.filter((what) => !counts.has(what)), []);
});
