/** Crashes are known soon, and silence is given its time. */

import assert from "node:assert/strict";
import { Cluster } from "../../../lib/sim/cluster.ts";
import { percentile } from "./lifeguard.ts";
import { timeCrashes } from "./crash.ts";

const options = { seed: 1, nodes: 30, crashes: 6, everyMs: 2_000 };

Deno.test("a crashed process is known to all others within 5 s, with and without loss", () => {
  for (const loss of [0, 0.05]) {
    const { knownMs, missed, falseFailures } = timeCrashes({
      ...options,
      loss,
      takesMachine: false,
    });
    assert.deepEqual([missed, falseFailures], [0, 0]);
    const median = percentile(knownMs, 0.5) ?? Infinity;
    assert.ok(median < 2_500, `median ${median} ms`);
    assert.ok(Math.max(...knownMs) < 5_000, knownMs.join());
  }
});

Deno.test("a crashed machine is found by its silence, after the suspicion timeout", () => {
  const { knownMs, missed, falseFailures } = timeCrashes({
    ...options,
    takesMachine: true,
  });
  assert.deepEqual([missed, falseFailures], [0, 0]);
  // The shortest suspicion of 30 members.
  assert.ok(Math.min(...knownMs) > 5_900, knownMs.join());
});

Deno.test("a crash is known within a second after a neighbour has moved to another address", () => {
  for (const victimIndex of [0, 2, 3, 4]) {
    const cluster = new Cluster({ seed: victimIndex + 1 });
    const nodes = cluster.addNodes(5);
    const wait = (ms: number) => cluster.runUntil(cluster.nowMs + ms);
    for (const node of nodes) {
      cluster.start(node, node.index > 0 ? nodes.slice(0, 1) : []);
    }
    wait(8_000);
    cluster.perform({ kind: "loseAddress", node: 1 });
    wait(100);
    cluster.perform({ kind: "regainAddress", node: 1, isNew: true });
    wait(60_000);
    const victim = cluster.node(victimIndex);
    cluster.crash(victim);
    wait(1_000);
    for (const { name, engine } of nodes.filter(({ isUp }) => isUp)) {
      assert.equal(
        engine?.swim.member(victim.name)?.state,
        "dead",
        `${victim.name} at ${name}`,
      );
    }
  }
});
