/** Which patterns of failures let a check settle, and when. All times are in seconds. */

import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import { Settling } from "../../../lib/parts/checks/settling.ts";

/** Runs a check once in each `step`, and returns the verdict with its time, such as `settled 10`. */
function settle(
  fails: (second: number) => boolean,
  { time = 10, grace = 20, step = 1 } = {},
): string {
  const settling = new Settling(grace * 1_000);
  let second = 0;
  const run = (): void => settling.observe(fails(second += step), step * 1_000);
  while (second + step <= time) run();
  settling.endSettleTime();
  while (settling.verdict === "unsettled") run();
  return `${settling.verdict} ${second}`;
}

Deno.test("a steady check has settled when the settle time ends", () => {
  assert.equal(settle(() => false), "settled 10");
  assert.equal(settle(() => true, { time: 0 }), "settled 0");
  assert.equal(settle(() => true, { step: 30 }), "settled 0");
});

Deno.test("a restart begins the settle time again", () => {
  assert.equal(settle((at) => at >= 4 && at <= 8), "settled 18");
  assert.equal(settle((at) => [2, 3, 9, 10].includes(at)), "settled 20");
  assert.equal(settle((at) => at === 2, { time: 3 }), "settled 5");
});

Deno.test("a crash loop fails when the service has had enough time to start", () => {
  assert.equal(settle((at) => at % 9 >= 4), "failed 31");
  assert.equal(settle((at) => at % 2 === 0), "failed 32");
  assert.equal(settle((at) => at % 8 === 0), "failed 32");
  assert.equal(settle((at) => at % 20 >= 15, { time: 20 }), "failed 56");
  assert.equal(settle((at) => at <= 30), "settled 40");
  assert.equal(settle((at) => at <= 50, { grace: 60 }), "settled 60");
});

Deno.test("a lone failure needs only ten clean seconds, and fails no member", () => {
  assert.equal(settle((at) => at % 70 === 0, { time: 300 }), "settled 300");
  assert.equal(settle((at) => at === 295, { time: 300 }), "settled 305");
  const outageAndBlip = (at: number) => [59, 60, 85].includes(at);
  assert.equal(settle(outageAndBlip, { time: 60 }), "settled 95");
});

Deno.test("after an outage, a long settle time begins again for only 30 s", () => {
  assert.equal(settle((at) => at % 60 >= 58, { time: 300 }), "settled 329");
});

Deno.test("with a long interval, two failed runs in a row are an outage", () => {
  const slow = { time: 60, step: 30 };
  assert.equal(settle((at) => at === 60, slow), "settled 90");
  assert.equal(settle((at) => at >= 60, slow), "failed 90");
});

Deno.test("a check that fails one run in a hundred settles at 1,000 members", () => {
  const random = new Random(1);
  for (const time of [10, 60, 300]) {
    const verdicts = Array.from(
      { length: 1_000 },
      () => settle(() => random.chance(0.01), { time }),
    );
    assert.ok(verdicts.some((verdict) => verdict !== `settled ${time}`));
    assert.deepEqual(verdicts.filter((each) => each.startsWith("failed")), []);
  }
});
