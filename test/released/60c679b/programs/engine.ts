/** Drives an engine on a machine that sleeps for an hour. */

import assert from "node:assert/strict";
import { PROFILES, Random, serfConfig, SerfEngine } from "@serf/serf/engine";

const swim = {
  name: "a",
  profile: PROFILES.lan,
  advertiseAddr: Uint8Array.of(10, 0, 0, 1),
  advertisePort: 7946,
};
let sleptMs = 0;
const engine = new SerfEngine(serfConfig({ swim }), {
  random: new Random(1),
  nextNonce: () => new Uint8Array(12),
  sleptMs: () => sleptMs,
});
engine.start(0);
sleptMs = 3_600_000;
engine.handleTimeout(1_000);
assert.equal(engine.stats().get("members"), "1");
