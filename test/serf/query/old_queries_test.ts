/** Queries that arrive late or again, one situation each. `lab/sim/scenarios/query_rules.ts` mixes them. */

import assert from "node:assert/strict";
import { SerfEngine } from "../../../lib/serf/engine.ts";
import type { ClusterOptions } from "../../../lib/sim/mod.ts";
import type { SimNode } from "../../../lib/sim/node.ts";
import { outputOf, prints, ResultCluster } from "./result_cluster.ts";

/** A cluster, and a function that delivers all packets to `n1` once more. */
function overheard(options: Partial<ClusterOptions> = {}) {
  const packets: [string, Uint8Array][] = [];
  const cluster = new ResultCluster(4, {
    seed: 1,
    ...options,
    makeEngine: (config, seeds) =>
      new class extends SerfEngine {
        override handlePacket(from: string, bytes: Uint8Array, ms: number) {
          if (config.swim.name === "n1") packets.push([from, bytes.slice()]);
          super.handlePacket(from, bytes, ms);
        }
      }(config, seeds),
  });
  const { sim } = cluster;
  const wait = (ms: number) => sim.runUntil(sim.nowMs + ms);
  const send = (wantsResults: boolean, timeoutMs = 0) =>
    sim.call(sim.node(0), (engine, nowMs) => {
      const filterNodes = ["n1"];
      engine.query(
        { name: "job", filterNodes, wantsResults, timeoutMs },
        nowMs,
      );
    });
  const replay = () => {
    for (const [from, bytes] of packets.splice(0)) {
      sim.call(
        sim.node(1),
        (engine, ms) => engine.handlePacket(from, bytes, ms),
      );
    }
  };
  return { cluster, sim, wait, send, replay };
}

for (const wantsResults of [true, false]) {
  const kind = wantsResults ? "a query for results" : "a plain query";

  for (const hasSnapshot of [false, true]) {
    for (const isJoined of [false, true]) {
      Deno.test(`${kind} does not run again after a leave, ${hasSnapshot ? "with" : "without"} a snapshot, ${isJoined ? "after" : "before"} the next join`, () => {
        const { cluster, sim, wait, send, replay } = overheard(
          hasSnapshot ? { snapshots: { rejoinAfterLeave: false } } : {},
        );
        send(wantsResults);
        wait(500);
        sim.leave(sim.node(1));
        wait(10_000);
        sim.restart(sim.node(1), isJoined ? [sim.node(0)] : []);
        wait(2_000);
        replay();
        wait(70_000);
        assert.deepEqual(cluster.runs, ["n1"]);
      });
    }
  }

  Deno.test(`${kind} does not run after a pause that has outlasted it`, () => {
    const { cluster, sim, wait, send } = overheard();
    sim.pause(sim.node(1));
    send(wantsResults, 2_000);
    wait(4_500);
    sim.resume(sim.node(1));
    wait(5_000);
    assert.deepEqual(cluster.runs, []);
  });

  Deno.test(`${kind} runs at a member that is slow to complete its join`, () => {
    const { cluster, sim, wait } = overheard();
    const [seed, joiner] = [sim.node(0), sim.addNode("new")];
    sim.start(joiner, [seed]);
    sim.slow(joiner, 50);
    const isKnown = () => !!(seed.engine as SerfEngine).metMember("new");
    assert.ok(sim.runUntil(sim.nowMs + 5_000, isKnown));
    const query = { name: "job", filterNodes: ["new"], wantsResults };
    sim.call(seed, (engine, nowMs) => engine.query(query, nowMs));
    wait(20);
    sim.slow(joiner, 0);
    wait(5_000);
    assert.deepEqual(cluster.runs, ["new"]);
  });

  Deno.test(`${kind} runs if it is fresh, although a pause has just ended`, () => {
    const { cluster, sim, wait, send } = overheard();
    sim.pause(sim.node(1));
    wait(3_500);
    sim.resume(sim.node(1));
    wait(50);
    send(wantsResults, 1_000);
    wait(5_000);
    assert.deepEqual(cluster.runs, ["n1"]);
  });
}

Deno.test("a plain query does not run again if only the snapshot from before a leave knows it", () => {
  const snapshots = { rejoinAfterLeave: false };
  const { cluster, sim, wait, send, replay } = overheard({ snapshots });
  send(false);
  wait(500);
  sim.leave(sim.node(1));
  wait(10_000);
  for (const node of sim.nodes) sim.crash(node);
  sim.restart(sim.node(0), [], { wipes: true });
  sim.restart(sim.node(1), [sim.node(0)]);
  wait(2_000);
  replay();
  wait(10_000);
  assert.deepEqual(cluster.runs, ["n1"]);
});

Deno.test("a member that a retransmission request has reached does not bring the query to one that has restarted", () => {
  const cluster = new ResultCluster(5, { seed: 1 });
  const { sim } = cluster;
  sim.partition(sim.nodes.map((node) => Number(node.name === "n2")));
  sim.after(1_000, () => sim.crash(sim.node(1)));
  sim.after(1_500, () => sim.restart(sim.node(1), [sim.node(0)]));
  sim.after(2_500, () => sim.heal());
  cluster.ask();
  sim.runUntil(sim.nowMs + 30_000);
  assert.deepEqual(cluster.runs.sort(), ["n0", "n1", "n2", "n3", "n4"]);
});

Deno.test("a lease finds its way if the direct path from the originator is broken", () => {
  const cluster = new ResultCluster(6, { seed: 1 });
  cluster.sim.block(cluster.sim.node(0), cluster.sim.node(1));
  const { results } = cluster.ask({ filterNodes: ["n1"] });
  assert.deepEqual(results.map(({ state }) => state), ["ok"]);
});

Deno.test("output that cannot be fetched is no success, and its beginning is kept", () => {
  const cluster = new ResultCluster(3, { seed: 1, link: { latencyMs: 50 } });
  const { sim } = cluster;
  const text = outputOf("n1", 60_000);
  cluster.handlerOf = () => prints(text);
  sim.after(600, () => sim.crash(sim.node(1)));
  const [result] = cluster.ask({ filterNodes: ["n1"] }).results;
  assert.equal(result?.state, "incomplete");
  assert.match(
    result.error,
    /^only \d+ of 60000 bytes .*: the member has failed/,
  );
  assert.ok(result.output.length > 768 && text.startsWith(result.output));
});

Deno.test("output that still arrives at the deadline is awaited", () => {
  const cluster = new ResultCluster(3, { seed: 1, link: { latencyMs: 100 } });
  const text = outputOf("n1", 60_000);
  cluster.handlerOf = () => prints(text);
  const { results } = cluster.ask({ filterNodes: ["n1"], timeoutMs: 600 });
  assert.deepEqual(results.map(({ output }) => output), [text]);
});

Deno.test("a member that is paused at the deadline is not said to have run its handler", () => {
  const cluster = new ResultCluster(3, { seed: 1 });
  const { sim } = cluster;
  cluster.handlerOf = () => ({});
  sim.after(1_000, () => sim.pause(sim.node(1)));
  const { results } = cluster.ask({ timeoutMs: 1_500 });
  assert.deepEqual(results.map(({ state }) => state), [
    "timeout",
    "unknown",
    "timeout",
  ]);
});

for (const hasSnapshot of [false, true]) {
  Deno.test(`a fresh plain query runs at a restarted member that has not met the originator, ${hasSnapshot ? "with" : "without"} a snapshot`, () => {
    const { cluster, sim, wait, send } = overheard(
      hasSnapshot ? { snapshots: { rejoinAfterLeave: false } } : {},
    );
    const [originator, restarted, other] = [
      sim.node(0),
      sim.node(1),
      sim.node(2),
    ];
    // The originator misses some queries, so its clock is behind the next join.
    sim.partition(sim.nodes.map((node) => Number(node === originator)));
    const tick = { name: "tick", filterNodes: ["nobody"], timeoutMs: 1 };
    for (let i = 0; i < 3; i++) {
      sim.call(other, (engine, nowMs) => engine.query(tick, nowMs));
    }
    // A member that joins learns only of live members.
    const statusOfOriginator = ({ engine }: SimNode) =>
      (engine as SerfEngine).metMember(originator.name)?.status;
    const hasFailed = () => statusOfOriginator(other) === "failed";
    assert.ok(sim.runUntil(sim.nowMs + 60_000, hasFailed));
    sim.crash(restarted);
    sim.restart(restarted, [other]);
    wait(100);
    assert.equal(statusOfOriginator(restarted), undefined);
    // Only datagrams between these two get through, so they cannot meet.
    sim.heal();
    sim.network.refuse();
    for (const node of sim.nodes.slice(2)) {
      sim.block(originator, node);
      sim.block(node, originator);
    }
    send(false);
    wait(4_000);
    assert.equal(statusOfOriginator(restarted), undefined);
    assert.deepEqual(cluster.runs, ["n1"]);
  });
}
