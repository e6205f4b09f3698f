/** Facts in whole engines. */

import assert from "node:assert/strict";
import { Cluster } from "../../lib/sim/cluster.ts";
import { startPlan } from "../../lib/sim/runs/simulate.ts";
import type { SerfEngine } from "../../lib/serf/engine.ts";

Deno.test("a quiet cluster notes nothing", () => {
  const cluster = new Cluster({
    seed: 1,
    settings: { swim: { factsMax: 100 } },
  });
  cluster.addNodes(5);
  cluster.schedule(startPlan(5, { overMs: 1_000 }));
  cluster.runUntil(20_000);
  const counts = () =>
    cluster.nodes.map(({ engine }) => {
      const ring = (engine as SerfEngine).facts;
      return [...ring?.newestFirst() ?? []].reduce((n, f) => n + f.count, 0);
    });
  const before = counts();
  cluster.runUntil(cluster.nowMs + 600_000);
  assert.deepEqual(counts(), before);
});
