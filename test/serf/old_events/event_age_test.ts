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
class Story {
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
    const story = new Story({ seed, snapshots: { rejoinAfterLeave: true } });
    const { sim, nodes: [sender, paused] } = story;
    sim.start(sender);
    sim.start(paused, [sender]);
    story.run(10_000);
    sim.pause(paused);
    story.send(sender, "deploy");
    story.run(2_000);
    sim.crash(sender);
    sim.restart(sender, []);
    story.run(15_000);
    sim.resume(paused);
    story.run(2 * MINUTE_MS);
    assert.deepEqual(story.ranAt(sender), ["deploy"]);
    assert.deepEqual(story.ranAt(paused), ["deploy"]);
  }
});

/** How an event comes to wait in a member that is paused. */
const WAITS: Record<string, (story: Story, paused: SimNode) => void> = {
  "socket": (story, paused) => {
    story.sim.pause(paused);
    story.send(story.nodes[0], "deploy");
  },
  "queue": (story, paused) => {
    story.send(story.nodes[0], "deploy");
    story.run(20);
    story.sim.pause(paused);
  },
};

for (const [place, holdUp] of Object.entries(WAITS)) {
  Deno.test(`an event in the ${place} of a paused member is old for a node that came later`, () => {
    for (const seed of SEEDS) {
      const story = new Story({ seed }, 5);
      const { sim, nodes: [sender, paused, cut, second] } = story;
      const late = sim.node(4);
      sim.start(sender);
      for (const node of [paused, cut]) sim.start(node, [sender]);
      story.run(MINUTE_MS);
      // This member misses the event, and would believe gossip that brings it much later.
      sim.partition([0, 0, 1, 0, 0]);
      holdUp(story, paused);
      story.run(1_000);
      sim.start(second, [sender]);
      story.run(11_000);
      sim.start(late, [second]);
      story.run(500);
      sim.crash(sender);
      sim.heal();
      sim.resume(paused);
      story.run(5 * MINUTE_MS);
      assert.deepEqual(story.ranAt(late), [], `seed ${seed}`);
      assert.deepEqual(story.ranAt(cut), ["deploy"], `seed ${seed}`);
    }
  });
}

Deno.test("an event that is sent right after a pause is gossiped as usual", () => {
  const story = new Story({ seed: 1 });
  const { sim, nodes: [paused, other] } = story;
  sim.start(paused);
  sim.start(other, [paused]);
  story.run(10_000);
  story.send(paused, "before");
  story.run(20);
  sim.pause(paused);
  story.run(12_000);
  sim.resume(paused);
  story.send(paused, "after");
  story.run(100);
  assert.deepEqual(story.ranAt(other), ["before", "after"]);
});

Deno.test("a newcomer keeps the order of a sender whose first event has an old Lamport time", () => {
  for (const seed of SEEDS) {
    for (const sinceJoinMs of [3_000, 500]) {
      const story = new Story({ seed }, 3);
      const { sim, nodes: [first, sender, late] } = story;
      sim.start(first);
      sim.start(sender, [first]);
      story.run(5_000);
      sim.partition([0, 1, 0]);
      story.send(first, "x1");
      story.send(first, "x2");
      story.run(3_000 - sinceJoinMs + 200);
      sim.start(late, [first]);
      story.run(sinceJoinMs);
      sim.heal();
      story.send(sender, "open");
      story.run(20);
      story.send(first, "x3");
      story.run(20);
      story.send(sender, "shut");
      story.run(90_000);
      const ofSender = story.ranAt(late).filter((name) => name !== "x3");
      assert.deepEqual(ofSender, ["open", "shut"], `${seed} ${sinceJoinMs}`);
    }
  }
});

Deno.test("a newcomer does not wait for an event from before it came", () => {
  const story = new Story({ seed: 1 });
  const { sim, nodes: [sender, other, late] } = story;
  sim.start(sender);
  sim.start(other, [sender]);
  story.run(5_000);
  story.send(sender, "before");
  story.run(500);
  sim.start(late, [other]);
  story.run(500);
  story.send(sender, "after");
  story.run(20);
  assert.deepEqual(story.ranAt(late), ["after"]);
});

Deno.test("an event during the join of a node does not delay its next event", () => {
  for (const seed of SEEDS) {
    for (const afterMs of [1, 1.5]) {
      const story = new Story({ seed }, 13);
      const { sim, nodes } = story;
      const [sender, late] = [sim.node(5), sim.node(12)];
      sim.startFormed(nodes.slice(0, 12));
      story.run(500);
      story.send(sender, "before");
      story.run(1_000);
      sim.start(late, [nodes[0]]);
      story.run(afterMs);
      story.send(sender, "during");
      story.run(12_000);
      story.send(sender, "next");
      story.run(100);
      assert.equal(story.ranAt(late).at(-1), "next", `${seed} ${afterMs}`);
    }
  }
});
