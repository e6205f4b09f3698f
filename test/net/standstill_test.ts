/**
 * Drivers in a process that stands still for a while, as on a paused virtual machine. The sockets
 * are real. The clock is held, and jumps ahead while an answer is on its way.
 */

import assert from "node:assert/strict";
import { SWIM_METRICS } from "../../lib/swim/metrics.ts";
import { PROFILES } from "../../lib/swim/config.ts";
import { HeldTime } from "../tools/held_time.ts";
import { Node } from "./driver_node.ts";

/** Names its own limit, because `timeouts.ts` may have raised that of the profile. */
const profile = { ...PROFILES.local, streamTimeoutMs: 1_000 };
/** Longer than an exchange over a stream or a probe may take, ms. */
const LONG_MS = 1_200;
/** Much shorter than a ping may take, ms. */
const STEP_MS = 50;

Deno.test("NodeDriver.join() succeeds although the process stood still", async () => {
  using time = new HeldTime();
  for (const turns of [0, 1, 2, 3, 4]) {
    using a = new Node("a", { profile });
    using b = new Node("b", { profile });
    const joined = b.join(a.address);
    for (let turn = 0; turn < turns; turn++) await time.turn();
    time.standStill(LONG_MS);
    assert.equal(await joined, 1, `after ${turns} turns`);
  }
});

Deno.test("NodeDriver suspects no member whose answer waits to be read", async () => {
  using time = new HeldTime();
  using a = new Node("a", { profile });
  using b = new Node("b", { profile });
  const ofA = a.driver.metrics.of(SWIM_METRICS);
  const ofB = b.driver.metrics.of(SWIM_METRICS);
  const readAll = () =>
    time.until(
      "all packets are read",
      () =>
        ofA.packetsSent.value === ofB.packetsReceived.value &&
        ofB.packetsSent.value === ofA.packetsReceived.value,
    );
  const live = async (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      await readAll();
      time.pass(STEP_MS);
    }
    await readAll();
  };
  /** Returns as soon as a timer has made `a` send, so that nobody has read the packet. */
  const passToPing = async () => {
    for (let ms = 0; ms <= 2 * profile.probeIntervalMs; ms += STEP_MS) {
      await readAll();
      const before = ofA.packetsSent.value;
      time.pass(STEP_MS);
      if (ofA.packetsSent.value > before) return;
    }
    assert.fail("no ping");
  };
  await b.join(a.address);
  // The gossip about the join ends. From then on, timers send only pings.
  await live(3 * profile.probeIntervalMs);
  for (let round = 0; round < 5; round++) {
    await passToPing();
    time.standStill(LONG_MS);
    await live(profile.probeIntervalMs);
    const log = [...a.log, ...b.log];
    assert.deepEqual(log.filter((line) => line.includes("Suspect")), []);
    assert.equal(ofA.probeFailed.value + ofB.probeFailed.value, 0);
  }
  for (const { view } of [a, b]) assert.deepEqual(view, ["a alive", "b alive"]);
});
