/**
 * Each extension of the table still shows a gain in its first row.
 * `deno task lab sim --scenario extensions` runs all rows, with more seeds.
 *
 * @slow it simulates many clusters, or large ones
 */

import assert from "node:assert/strict";
import { figureOf, type Measured, ROWS, showsGain } from "./table.ts";

/** The seeds that each extension needs. The compiler demands an entry for a new extension. */
const SEEDS: Readonly<Record<Measured, number>> = {
  eagerPush: 1,
  neighbours: 1,
  legacyPeers: 1,
  implicitAcks: 1,
  crashEvidence: 2,
  roundTrips: 2,
  silenceEvidence: 1,
  ringProbes: 20,
  reminders: 3,
  staleClaims: 2,
  reportedDeaths: 4,
  ownDelays: 2,
  prompts: 2,
  stranger: 2,
  introduction: 2,
  move: 2,
  digest: 3,
  memberCount: 3,
  gap: 3,
  eventLinks: 2,
};

for (const [extension, seeds] of Object.entries(SEEDS)) {
  const row = ROWS.find((row) => row.extension === extension);
  Deno.test(`without ${row?.title}, this gets worse: ${row?.measure}`, () => {
    assert.ok(row);
    const withIt = figureOf(row, [], seeds);
    const withoutIt = figureOf(row, [row.extension], seeds);
    assert.ok(showsGain(withIt, withoutIt), `${withIt} and ${withoutIt}`);
  });
}
