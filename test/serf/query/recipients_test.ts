/**
 * Queries that select by status, or by more names than fit into a message, in virtual time.
 *
 * @slow it simulates 1,000 members
 */

import assert from "node:assert/strict";
import type { QueryParams } from "../../../lib/serf/engine.ts";
import type { QueryReply } from "../../../lib/serf/output.ts";
import { prints, ResultCluster } from "./result_cluster.ts";

/** Names of 45 characters. */
const nameOf = (index: number) =>
  `${index % 10 ? "web" : "job"}-${
    `${index}`.padStart(4, "0")
  }.eu-west-1.compute.internal`.padEnd(45, "x");

/** The first member sends a plain query, and the cluster runs until it is done. */
function askPlainly(
  { sim }: ResultCluster,
  params: Partial<QueryParams>,
): QueryReply[] {
  const replies: QueryReply[] = [];
  let isDone = false;
  sim.observers.push({
    onReply: (_node, _operation, reply) => void replies.push(reply),
    onDone: (node) => void (isDone ||= node === sim.node(0)),
  });
  sim.call(
    sim.node(0),
    (engine, nowMs) => engine.query({ name: "job", ...params }, nowMs),
  );
  assert.ok(sim.runUntil(sim.nowMs + 60_000, () => isDone));
  sim.observers.pop();
  return replies;
}

/** The members whose handlers have run since the last call, or do so within two seconds. */
function takeRuns({ sim, runs }: ResultCluster): string[] {
  sim.runUntil(sim.nowMs + 2_000);
  return runs.splice(0).sort();
}

Deno.test("a status decides who runs a query and who is counted", () => {
  const cluster = new ResultCluster(4, { seed: 1 });
  const { sim } = cluster;
  sim.crash(sim.node(1));
  sim.leave(sim.node(2));
  sim.runUntil(30_000);
  for (
    const [statuses, filterNodes, counted, run] of [
      [["alive"], [], "n0 n3", "n0 n3"],
      [["alive", "failed"], [], "n0 n1 n3", "n0 n3"],
      [["failed"], [], "n1", ""],
      [["left", "leaving"], [], "", ""],
      [[], [], "", ""],
      [["alive"], ["n1", "n2", "n3", "n9"], "n3", "n3"],
      [["alive"], ["n1"], "", ""],
      [["failed"], ["n1", "n3", "n9"], "n1 n9", ""],
    ] as const
  ) {
    const what = `${statuses} of ${filterNodes}`;
    const { results } = cluster.ask({ statuses, filterNodes });
    assert.equal(results.map(({ node }) => node).join(" "), counted, what);
    assert.equal(takeRuns(cluster).join(" "), run, what);
    askPlainly(cluster, { statuses, filterNodes });
    assert.equal(takeRuns(cluster).join(" "), run, what);
  }
  assert.throws(() => cluster.ask({ statuses: ["alvie"] }), /no status/);
});

Deno.test("a member that is leaving does not run a query for live members", () => {
  for (
    const [status, run] of [["alive", "n0 n2"], ["leaving", "n1"]] as const
  ) {
    const cluster = new ResultCluster(3, { seed: 1 });
    const { sim } = cluster;
    sim.leave(sim.node(1));
    const isLeaving = () =>
      sim.node(0).engine?.members().some((each) =>
        each.status === "leaving"
      ) === true;
    assert.ok(sim.runUntil(sim.nowMs + 1_000, isLeaving));
    askPlainly(cluster, { statuses: [status] });
    assert.equal(takeRuns(cluster).join(" "), run);
  }
});

Deno.test("with many names and lost packets, each named member runs a query once", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const link = { loss: 0.2, duplication: 0.05, reordering: 0.05 };
    const cluster = new ResultCluster(40, { seed, link }, nameOf);
    const names = cluster.sim.nodes.map(({ name }) => name);
    const filterNodes = names.filter((name) => name.startsWith("web"));
    const { results } = cluster.ask({ filterNodes });
    assert.deepEqual(
      results.map(({ node, state }) => [node, state]),
      filterNodes.map((name) => [name, "ok"]),
    );
    assert.deepEqual(takeRuns(cluster), filterNodes);
    const replies = askPlainly(cluster, { filterNodes });
    assert.deepEqual(replies.filter(({ kind }) => kind === "ack"), []);
    assert.deepEqual(takeRuns(cluster), filterNodes);
    // Members that were not named know of both queries, too.
    const clocks = cluster.sim.nodes.map(({ engine }) =>
      engine?.stats().get("query_time")
    );
    assert.equal(new Set(clocks).size, 1);
  }
});

Deno.test("a query with many names is refused only if it is too long for one name", () => {
  const cluster = new ResultCluster(3, { seed: 1 }, nameOf);
  const filterNodes = cluster.sim.nodes.map(({ name }) => name);
  const ask = (bytes: number) =>
    cluster.ask({ filterNodes, payload: new Uint8Array(bytes) });
  assert.equal(ask(780).results.length, 3);
  assert.equal(takeRuns(cluster).length, 3);
  assert.throws(() => ask(900), /exceeds limit of 1024 bytes/);
  assert.deepEqual(takeRuns(cluster), []);
});

Deno.test("statuses and names select among 1,000 members with names of 45 characters", () => {
  const cluster = new ResultCluster(1_000, { seed: 1 }, nameOf);
  const { sim } = cluster;
  // Packets wait for the originator, and are lost when the kernel's buffer is full.
  sim.slow(sim.node(0), 20);
  cluster.handlerOf = (name) => prints(name);
  const dead = sim.node(999);
  sim.crash(dead);
  const hasFailed = () => sim.node(0).engine?.stats().get("failed") === "1";
  assert.ok(sim.runUntil(60_000, hasFailed));
  const alive = sim.nodes.slice(0, -1).map(({ name }) => name).sort();
  const web = alive.filter((name) => name.startsWith("web"));
  const named = [...web, dead.name];
  for (
    const [params, run, absent] of [
      [{ statuses: ["alive"] }, alive, []],
      [{ filterNodes: named, areNodesMatched: true }, web, [dead.name]],
      [{ filterNodes: named, statuses: ["alive"] }, web, []],
    ] as const
  ) {
    const { results } = cluster.ask(params);
    assert.deepEqual(results.map(({ node, state }) => [node, state]), [
      ...run.map((name) => [name, "ok"]),
      ...absent.map((name) => [name, "no-answer"]),
    ]);
    assert.deepEqual(takeRuns(cluster), run);
  }
  const acks = askPlainly(cluster, {
    filterNodes: web,
    requestAck: true,
    timeoutMs: 2_000,
  });
  assert.deepEqual(acks.map(({ from }) => from).sort(), web);
  assert.deepEqual(takeRuns(cluster), web);
  assert.deepEqual(cluster.complaints, []);
});
