/** The rule for who gets traffic, against the truth of a simulated site. */

import assert from "node:assert/strict";
import { tempFolder } from "../../test/tools/folder.ts";
import { loadViews } from "./balancer.ts";
import { operationOf } from "./operations.ts";
import { play } from "./play.ts";
import { SITUATIONS, worldOf } from "./situations.ts";
import { World } from "./world.ts";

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

Deno.test("while all is well, nobody is dialed", async () => {
  const world = new World(1);
  world.addMany("w", 50);
  const { dials, list } = await play(world, VIEWS, { serversPath: "" });
  assert.deepEqual([dials, list.split(" ").length], [0, 50]);
});

/** The means of release 0.2.1 in the same operations, from `main.ts --runs 200 --kind tcp --against`. */
const RELEASED = { runs: 200, deadOrWrong: 44.6, short: 25.5 };

Deno.test("seeded operations: half the requests to dead or wrong services, and lists about as long", async () => {
  using folder = tempFolder({});
  const options = { serversPath: `${folder.path}/servers` };
  const mean = { deadOrWrong: 0, short: 0 };
  for (let seed = 1; seed <= RELEASED.runs; seed++) {
    const { dead, wrong, short } = await play(
      operationOf(seed, "tcp").world,
      VIEWS,
      options,
    );
    mean.deadOrWrong += (dead + wrong) / RELEASED.runs;
    mean.short += short / RELEASED.runs;
  }
  assert.ok(
    mean.deadOrWrong <= RELEASED.deadOrWrong / 2,
    `${mean.deadOrWrong}`,
  );
  // A few long incidents make this mean, so it varies with the seeds.
  assert.ok(mean.short <= 1.05 * RELEASED.short, `${mean.short}`);
});
