/** Queries with a file, and what a result says about the start of a handler, in simulations. */

import assert from "node:assert/strict";
import { QUERY_FILE_BYTES_MAX } from "../../../lib/wire/query_results.ts";
import { ResultCluster } from "./result_cluster.ts";

const payload = Uint8Array.from(
  { length: QUERY_FILE_BYTES_MAX },
  (_, i) => i * i >>> 7,
);

Deno.test("a file reaches more members than there are streams, each once", () => {
  const cluster = new ResultCluster(50, { seed: 1 });
  cluster.sim.observers.push({
    onEvent(_node, event) {
      if (event.type === "query") assert.deepEqual(event.payload, payload);
    },
  });
  const { results } = cluster.ask({ payload, isFile: true });
  assert.ok(results.every(({ state }) => state === "ok"));
  assert.equal(results.length, 50);
  assert.deepEqual(cluster.runs.sort(), results.map(({ node }) => node));
  assert.deepEqual(cluster.complaints, []);
});

Deno.test("a file runs only on the selected members", () => {
  const cluster = new ResultCluster(4, { seed: 1 });
  cluster.ask({ payload, isFile: true, filterNodes: ["n1", "n3", "n9"] });
  assert.deepEqual(cluster.runs.sort(), ["n1", "n3"]);
});

Deno.test("a member that a file cannot reach fails by name, and has not begun", () => {
  const cluster = new ResultCluster(4, { seed: 1 });
  cluster.sim.crash(cluster.sim.node(2));
  const { results, list } = cluster.ask({ payload, isFile: true });
  assert.deepEqual(
    results.map(({ node, state }) => `${node} ${state} ${list.began(node)}`),
    ["n0 ok yes", "n1 ok yes", "n2 no-answer no", "n3 ok yes"],
  );
});

Deno.test("a member that dies has begun only if it has reported that", () => {
  const cluster = new ResultCluster(4, { seed: 1 });
  const { sim } = cluster;
  // The application of n2 gets the query, but reports nothing.
  cluster.handlerOf = (name) => name === "n2" ? undefined : {};
  sim.crash(sim.node(3));
  sim.after(2_000, () => [1, 2].forEach((i) => sim.crash(sim.node(i))));
  const filterNodes = ["n1", "n2", "n3", "n9"];
  const { list } = cluster.ask({ filterNodes });
  assert.deepEqual(
    filterNodes.map((node) => list.began(node)),
    ["yes", "unknown", "no", "no"],
  );
});
