/**
 * Lists that programs follow stay calm while members have trouble; `stability.ts` has the runs.
 *
 * @slow each kind of trouble is a simulation of a large cluster
 */

import assert from "node:assert/strict";
import { measureStability, type Trouble } from "./stability.ts";

/** How often members with trouble leave or enter a list on average: as it is, and in views. */
const CHANGES: readonly (readonly [
  Trouble,
  members: number,
  views: number,
  fewestPercent?: number,
])[] = [
  ["1 % crash", 1, 1],
  ["1 % receive nothing for 20 s in every 40 s", 10, 5],
  ["checks of 1 % fail for 20 s in every 40 s", 16, 5],
  // A view drops critical servers until it has heard that the last healthy one has failed too.
  ["all checks fail at once, for 20 s in every 2 min", 5, 2.5, 0],
];

for (const [trouble, atLeast, most, fewestPercent = 96] of CHANGES) {
  Deno.test(`views stay calm: ${trouble}`, () => {
    const report = measureStability({
      seed: 1,
      nodes: 30,
      minutes: 6,
      trouble,
    });
    const { members, views, suspects, fewest } = report;
    assert.ok(members.mean >= atLeast, `${members.mean} changes`);
    assert.ok(views.mean <= most, `${views.mean} changes in views`);
    assert.equal(views.healthy, 0);
    assert.equal(suspects, 0);
    assert.ok(fewest > fewestPercent, `${fewest} %`);
  });
}
