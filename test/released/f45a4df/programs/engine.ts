/** Simulates the start of a small cluster. */

import assert from "node:assert/strict";
import { simulate, startPlan } from "@serf/serf/sim";

const { violations } = simulate({
  seed: 1,
  nodes: 4,
  plan: startPlan(4, { overMs: 1_000 }),
  untilMs: 20_000,
  demandsAgreement: true,
});
assert.deepEqual(violations, []);
