/** Uses the names and the option of the simulator that this release added. */

import assert from "node:assert/strict";
import {
  type EngineDependencies,
  PROFILES,
  Random,
  serfConfig,
  SerfEngine,
} from "@serf/serf/engine";
import { Cluster, startPlan } from "@serf/serf/sim";

const dependencies: EngineDependencies = {
  random: new Random(1),
  nextNonce: () => new Uint8Array(12),
};
const swim = {
  name: "a",
  profile: PROFILES.lan,
  advertiseAddr: Uint8Array.of(10, 0, 0, 1),
  advertisePort: 7946,
};
const engine = new SerfEngine(serfConfig({ swim }), dependencies);
engine.start(0);
assert.deepEqual(engine.members().map(({ name }) => name), ["a"]);

const cluster = new Cluster({ seed: 1, packetReadMs: 0 });
const nodes = cluster.addNodes(3);
cluster.schedule(startPlan(3, { overMs: 1_000 }));
const isFormed = () =>
  nodes.every(({ engine }) => engine?.members().length === 3);
assert.ok(cluster.runUntil(60_000, isFormed));
