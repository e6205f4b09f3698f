import assert from "node:assert/strict";
import { measureEventLatency } from "./event_latency.ts";

Deno.test("an update that has reached everyone is not repeated", () => {
  const times = measureEventLatency({
    seed: 1,
    nodes: 20,
    events: 20,
    loss: 0,
  });
  assert.equal(times.missed, 0);
  // One from the origin to each, and three from each member; the rest are probes.
  assert.ok(times.packets < 1 + 3 + 1, `${times.packets}`);
});
