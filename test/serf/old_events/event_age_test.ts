/**
 * The age of an event never shrinks on its way, so nobody takes an old event for a new one. And a
 * node that has just come notices the events that it lacks. In the simulator.
 */

import assert from "node:assert/strict";
import { Cluster, type ClusterOptions } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";

const MINUTE_MS = 60_000;
const SEEDS = [1, 2, 3, 4];

type Nodes = [SimNode, SimNode, SimNode, SimNode, ...SimNode[]];

/** A simulated cluster that records which user events each node runs. */
class Scenario {
  readonly sim: Cluster;
  readonly nodes: Nodes;
  readonly #runs: { node: SimNode; name: string }[] = [];

  constructor(options: ClusterOptions, count = 4) {
    this.sim = new Cluster(options);
    this.nodes = this.sim.addNodes(count) as Nodes;
    this.sim.observers.push({
      onEvent: (node, event) => {
        if (event.type === "user") this.#runs.push({ node, name: event.name });
      },
    });
  }

  send(node: SimNode, name: string): void {
    this.sim.perform({ kind: "userEvent", node: node.index, name });
  }

  run(ms: number): void {
    this.sim.runUntil(this.sim.nowMs + ms);
  }

  ranAt(node: SimNode): string[] {
    return this.#runs.filter((run) => run.node === node).map((run) => run.name);
  }
}

Deno.test("an event that has waited for a paused member does not run again after a restart", () => {
  for (const seed of SEEDS) {
    const scenario = new Scenario({
      seed,
      snapshots: { rejoinAfterLeave: true },
    });
    const { sim, nodes: [sender, paused] } = scenario;
    sim.start(sender);
    sim.start(paused, [sender]);
    scenario.run(10_000);
    sim.pause(paused);
    scenario.send(sender, "deploy");
    scenario.run(2_000);
    sim.crash(sender);
    sim.restart(sender, []);
    scenario.run(15_000);
    sim.resume(paused);
    scenario.run(2 * MINUTE_MS);
    assert.deepEqual(scenario.ranAt(sender), ["deploy"]);
    assert.deepEqual(scenario.ranAt(paused), ["deploy"]);
  }
});

/** How an event comes to wait in a member that is paused. */
const WAITS: Record<string, (scenario: Scenario, paused: SimNode) => void> = {
  "socket": (scenario, paused) => {
    scenario.sim.pause(paused);
    scenario.send(scenario.nodes[0], "deploy");
  },
  "queue": (scenario, paused) => {
    scenario.send(scenario.nodes[0], "deploy");
    scenario.run(20);
    scenario.sim.pause(paused);
  },
};

for (const [place, holdUp] of Object.entries(WAITS)) {
  Deno.test(`an event in the ${place} of a paused member is old for a node that came later`, () => {
    for (const seed of SEEDS) {
      const scenario = new Scenario({ seed }, 5);
      const { sim, nodes: [sender, paused, cut, second] } = scenario;
      const late = sim.node(4);
      sim.start(sender);
      for (const node of [paused, cut]) sim.start(node, [sender]);
      scenario.run(MINUTE_MS);
      // This member misses the event, and would believe gossip that brings it much later.
      sim.partition([0, 0, 1, 0, 0]);
      holdUp(scenario, paused);
      scenario.run(1_000);
      sim.start(second, [sender]);
      scenario.run(11_000);
      sim.start(late, [second]);
      scenario.run(500);
      sim.crash(sender);
      sim.heal();
      sim.resume(paused);
      scenario.run(5 * MINUTE_MS);
      assert.deepEqual(scenario.ranAt(late), [], `seed ${seed}`);
      assert.deepEqual(scenario.ranAt(cut), ["deploy"], `seed ${seed}`);
    }
  });
}

Deno.test("an event that is sent right after a pause is gossiped as usual", () => {
  const scenario = new Scenario({ seed: 1 });
  const { sim, nodes: [paused, other] } = scenario;
  sim.start(paused);
  sim.start(other, [paused]);
  scenario.run(10_000);
  scenario.send(paused, "before");
  scenario.run(20);
  sim.pause(paused);
  scenario.run(12_000);
  sim.resume(paused);
  scenario.send(paused, "after");
  scenario.run(100);
  assert.deepEqual(scenario.ranAt(other), ["before", "after"]);
});

Deno.test("a newcomer keeps the order of a sender whose first event has an old Lamport time", () => {
  for (const seed of SEEDS) {
    for (const sinceJoinMs of [3_000, 500]) {
      const scenario = new Scenario({ seed }, 3);
      const { sim, nodes: [first, sender, late] } = scenario;
      sim.start(first);
      sim.start(sender, [first]);
      scenario.run(5_000);
      sim.partition([0, 1, 0]);
      scenario.send(first, "x1");
      scenario.send(first, "x2");
      scenario.run(3_000 - sinceJoinMs + 200);
      sim.start(late, [first]);
      scenario.run(sinceJoinMs);
      sim.heal();
      scenario.send(sender, "open");
      scenario.run(20);
      scenario.send(first, "x3");
      scenario.run(20);
      scenario.send(sender, "shut");
      scenario.run(90_000);
      const ofSender = scenario.ranAt(late).filter((name) => name !== "x3");
      assert.deepEqual(ofSender, ["open", "shut"], `${seed} ${sinceJoinMs}`);
    }
  }
});

Deno.test("a newcomer does not wait for an event from before it came", () => {
  const scenario = new Scenario({ seed: 1 });
  const { sim, nodes: [sender, other, late] } = scenario;
  sim.start(sender);
  sim.start(other, [sender]);
  scenario.run(5_000);
  scenario.send(sender, "before");
  scenario.run(500);
  sim.start(late, [other]);
  scenario.run(500);
  scenario.send(sender, "after");
  scenario.run(20);
  assert.deepEqual(scenario.ranAt(late), ["after"]);
});

Deno.test("an event during the join of a node does not delay its next event", () => {
  for (const seed of SEEDS) {
    for (const afterMs of [1, 1.5]) {
      const scenario = new Scenario({ seed }, 13);
      const { sim, nodes } = scenario;
      const [sender, late] = [sim.node(5), sim.node(12)];
      sim.startFormed(nodes.slice(0, 12));
      scenario.run(500);
      scenario.send(sender, "before");
      scenario.run(1_000);
      sim.start(late, [nodes[0]]);
      scenario.run(afterMs);
      scenario.send(sender, "during");
      scenario.run(12_000);
      scenario.send(sender, "next");
      scenario.run(100);
      assert.equal(scenario.ranAt(late).at(-1), "next", `${seed} ${afterMs}`);
    }
  }
});
