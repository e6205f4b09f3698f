/** The manual's driver: it starts an engine, which lists itself as its only member. */

import assert from "node:assert/strict";
import { PROFILES, Random, serfConfig, SerfEngine } from "@serf/serf/engine";

const swim = {
  name: "a",
  profile: PROFILES.lan,
  advertiseAddr: Uint8Array.of(10, 0, 0, 1),
  advertisePort: 7946,
};
const nextNonce = () => crypto.getRandomValues(new Uint8Array(12));
const random = new Random(1);
const engine = new SerfEngine(serfConfig({ swim }), { random, nextNonce });
engine.start(0);
assert.ok(engine.drain().length > 0);
assert.ok((engine.nextDeadlineMs() ?? -1) >= 0);
assert.deepEqual(engine.members().map(({ name }) => name), ["a"]);
