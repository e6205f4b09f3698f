/** Starts an engine, which lists itself as its only member. */

import assert from "node:assert/strict";
import { PROFILES, Random, serfConfig, SerfEngine } from "@serf/serf/engine";

const swim = {
  name: "a",
  profile: PROFILES.lan,
  advertiseAddr: Uint8Array.of(10, 0, 0, 1),
  advertisePort: 7946,
};
const engine = new SerfEngine(serfConfig({ swim }), {
  random: new Random(1),
  nextNonce: () => new Uint8Array(12),
});
engine.start(0);
assert.deepEqual(engine.members().map(({ name, status }) => [name, status]), [[
  "a",
  "alive",
]]);
