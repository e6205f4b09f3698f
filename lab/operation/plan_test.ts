/** Plans: how they are drawn, printed, read and made shorter. */

import assert from "node:assert/strict";
import {
  FIXED_KINDS,
  parsePlan,
  type Plan,
  planText,
  RANDOM_KINDS,
} from "./plan.ts";
import { planOf } from "./random_plans.ts";
import { shrink } from "./shrink.ts";

const PLANS = Array.from({ length: 600 }, (_, seed) => planOf(seed));

Deno.test("planOf() depends on the seed alone", () => {
  assert.deepEqual(planOf(7), PLANS[7]);
  // Only the plans of one step are likely to repeat.
  const long = PLANS.filter(({ length }) => length > 1);
  assert.equal(new Set(long.map(planText)).size, long.length);
});

Deno.test("any 200 seeds in a row have each kind of step", () => {
  for (let first = 0; first + 200 <= PLANS.length; first++) {
    const steps = PLANS.slice(first, first + 200).flat();
    const kinds = new Set(steps.map(({ kind }) => kind));
    assert.deepEqual(RANDOM_KINDS.filter((kind) => !kinds.has(kind)), []);
  }
});

Deno.test("each kind of step happens during each kind that lasts", () => {
  const pairs = new Set<string>();
  const lasting = new Set<string>();
  const isFixed = (kind: string) => FIXED_KINDS.some((each) => each === kind);
  for (let seed = 0; seed < 10_000; seed++) {
    const plan = planOf(seed).filter(({ kind }) => isFixed(kind));
    for (const { kind, atS, forS = 0 } of plan) {
      if (forS > 0) lasting.add(kind);
      for (const other of plan) {
        if (atS < other.atS && other.atS < atS + forS) {
          pairs.add(`${other.kind} during ${kind}`);
        }
      }
    }
  }
  assert.equal(pairs.size, lasting.size * FIXED_KINDS.length);
});

Deno.test("parsePlan() reads what planText() prints", () => {
  for (const plan of PLANS) assert.deepEqual(parsePlan(planText(plan)), plan);
});

Deno.test("parsePlan() says what is wrong with a step", () => {
  const invalidPlans = {
    "": /write it like/,
    "5s melt w1": /the kinds are/,
    "5s restart w9": /the machines are/,
    "5s crash w1": /needs an end/,
    "5s sick db for 5s": /the servers are/,
    "5s checks w1 -ping": /one of -http, -tcp/,
    "5s restart w1 for 5s": /takes no "for"/,
    "5s restart w1 -now": /takes no flags/,
    "5s push w1 via lb": /only a drain/,
    "5s misread w1": /one of -drain, -events/,
    "5s clock w1": /needs the seconds/,
  };
  for (const [text, message] of Object.entries(invalidPlans)) {
    assert.throws(() => parsePlan(text), message);
  }
});

const LONG = parsePlan(
  "0s cut db for 20s; 5s push lb; 40s drain w1,w2,w3; 42s reload mon; " +
    "45s restart w2; 70s rotate lb",
);

/** Fails if the agent of w2 restarts while w2 is drained. */
function breaks(plan: Plan): Promise<boolean> {
  return Promise.resolve(/drain [\w,]*w2.*restart w2/.test(planText(plan)));
}

Deno.test("shrink() keeps only the steps and machines that matter", async () => {
  const plan = await shrink(LONG, { atMs: 46_000, breaks, replays: 20 });
  assert.equal(planText(plan), "0s drain w2; 5s restart w2");
});

Deno.test("shrink() replays no more often than it may", async () => {
  for (const replays of [0, 1, 3]) {
    let count = 0;
    const plan = await shrink(LONG, {
      atMs: 46_000,
      replays,
      breaks: (plan) => (count++, breaks(plan)),
    });
    assert.equal(count, replays);
    assert.ok(await breaks(plan));
  }
});
