/**
 * Queries reach every member of a cluster with agents of both kinds.
 *
 * Goal: without packet loss no member misses a query, and with it even the unluckiest
 * misses fewer than an average member of a cluster of HashiCorp's agents. Method: four of
 * nine members are our engines, the others follow the upstream rules
 * (`upstream_engine.ts`).
 *
 * @slow it simulates many clusters, or large ones
 */

import assert from "node:assert/strict";
import { SerfEngine } from "../../../lib/serf/engine.ts";
import { upstreamConfig, UpstreamEngine } from "../upstream_engine.ts";
import { measureCoverage } from "./coverage.ts";

const ENGINES = {
  u: (...args: ConstructorParameters<typeof SerfEngine>) =>
    new SerfEngine(...args),
  o: (...[config, seeds]: ConstructorParameters<typeof SerfEngine>) =>
    new UpstreamEngine(upstreamConfig(config), seeds),
  /** Claims to support ring forwarding, but does not forward. */
  x: (...args: ConstructorParameters<typeof SerfEngine>) =>
    new UpstreamEngine(...args),
};

/** The share of 300 queries that each member missed. */
function missed(kinds: string, loss: number): readonly number[] {
  const options = { seed: 1, engines: ENGINES, queries: 300, everyMs: 300 };
  return measureCoverage({ ...options, kinds, loss }).missed;
}

for (const loss of [0, 0.2]) {
  Deno.test(`queries reach both kinds of agents with ${100 * loss} % packet loss`, () => {
    const theirs = missed("ooooooooo", loss);
    const average = theirs.reduce((sum, share) => sum + share) / theirs.length;
    const worst = Math.max(...missed("ououououo", loss));
    assert.ok(average > 0);
    assert.ok(loss === 0 ? worst === 0 : worst < average);
  });
}

Deno.test("members miss queries if their neighbours only claim to pass them on", () => {
  assert.ok(Math.max(...missed("xuxuxuxux", 0)) > 0.01);
});
