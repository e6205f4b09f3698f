/**
 * The rule for who gets traffic, against the truth of a simulated site.
 *
 * @slow it simulates many clusters, or large ones
 */

import assert from "node:assert/strict";
import { tempFolder } from "../../test/tools/folder.ts";
import { loadViews } from "./balancer.ts";
import { operationOf } from "./operations.ts";
import { play } from "./play.ts";
import { SITUATIONS, worldOf } from "./situations.ts";
import { type Change, DAY_S, World } from "./world.ts";

const VIEWS = await loadViews();

for (const situation of SITUATIONS) {
  const { title, atS, right, wrong } = situation;
  Deno.test(`${title}: the list is ${wrong === undefined ? "right" : "wrong, as documented"}`, async () => {
    using folder = tempFolder({});
    const options = { serversPath: `${folder.path}/servers`, endS: atS };
    const { list } = await play(worldOf(situation), VIEWS, options);
    assert.equal(list, wrong ?? right);
  });
}

Deno.test("while all is well, no port is probed", async () => {
  const world = new World(1);
  world.addMany("w", 50);
  const { dials, list } = await play(world, VIEWS, { serversPath: "" });
  assert.deepEqual([dials, list.split(" ").length], [0, 50]);
});

Deno.test("no server gets 100 empty connections in a row within a day, which MariaDB would punish", async () => {
  const cases: readonly (readonly [count: number, Change])[] = [
    [1, { service: "sick" }],
    [4, { isCheckWrong: true }],
    [4, { agent: "crashed" }],
    [4, { agent: "left" }],
  ];
  for (const [count, change] of cases) {
    const world = new World(1);
    world.addMany("o", 2, { role: "other" });
    world.set(10, world.addMany("w", 4).slice(0, count), change);
    const options = { serversPath: "", endS: DAY_S };
    const { emptyInRowMax } = await play(world, VIEWS, options);
    assert.ok(emptyInRowMax > 60 && emptyInRowMax < 100, `${emptyInRowMax}`);
  }
});

const RUNS = 200;
/**
 * Means of releases in the same operations. `deadOrWrong` is that of 0.2.1, and the others are those
 * of 0.3.0. `short` leaves out the operations with wrong checks, which the policy trusts.
 */
const RELEASED = { deadOrWrong: 44.6, sick: 2.16, short: 22.7 };

Deno.test("seeded operations: fewer requests fail, and lists are about as long unless checks are wrong", async () => {
  using folder = tempFolder({});
  const options = { serversPath: `${folder.path}/servers` };
  const mean = { deadOrWrong: 0, sick: 0, short: 0 };
  for (let seed = 1; seed <= RUNS; seed++) {
    const { world, hasWrongChecks } = operationOf(seed, "tcp");
    const { dead, wrong, sick, short } = await play(world, VIEWS, options);
    mean.deadOrWrong += (dead + wrong) / RUNS;
    mean.sick += sick / RUNS;
    if (!hasWrongChecks) mean.short += short / RUNS;
  }
  const text = JSON.stringify(mean);
  assert.ok(mean.deadOrWrong <= RELEASED.deadOrWrong / 2, text);
  assert.ok(mean.sick < RELEASED.sick, text);
  // A few long incidents make this mean, so it varies with the seeds.
  assert.ok(mean.short <= 1.05 * RELEASED.short, text);
});
