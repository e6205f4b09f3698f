/** Drives a lone engine from deadline to deadline. It sends nothing. */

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
for (let step = 0; step < 20; step++) {
  const nowMs = engine.nextDeadlineMs();
  assert.ok(nowMs !== undefined);
  engine.handleTimeout(nowMs);
}
assert.deepEqual(engine.drain().filter(({ kind }) => kind === "packet"), []);
