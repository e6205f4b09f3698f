/** Queries with a file, and what a result says about the start of a handler, in simulations. */

import assert from "node:assert/strict";
import { SimStreams } from "../../../lib/sim/streams.ts";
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

const HOUR_MS = 3_600_000;

/**
 * Lets the streams of the first member share a slow link, segment by segment.
 *
 * @param breaks whether the network resets a stream instead of carrying its copy
 */
function slowUplink(
  { sim }: ResultCluster,
  kbitPerSecond: number,
  breaks: (to: string) => boolean = () => false,
): Disposable & { backlogMsMax: number } {
  const SEGMENT_BYTES = 1_400;
  const { write } = SimStreams.prototype;
  const queue: { id: number; rest: Uint8Array }[] = [];
  const link = {
    backlogMsMax: 0,
    [Symbol.dispose]: () => void (SimStreams.prototype.write = write),
  };
  SimStreams.prototype.write = function (node, id, bytes) {
    const end = node.streams.get(id);
    if (node !== sim.node(0) || !end) return write.call(this, node, id, bytes);
    if (bytes.length > SEGMENT_BYTES && breaks(end.other.node.name)) {
      end.connection.bytesLeft = 100;
    }
    const carryNext = (): void => {
      const [first] = queue;
      if (first === undefined) return;
      const segment = first.rest.subarray(0, SEGMENT_BYTES);
      sim.after(segment.length * 8 / kbitPerSecond, () => {
        write.call(this, node, first.id, segment);
        first.rest = first.rest.subarray(SEGMENT_BYTES);
        queue.shift();
        if (first.rest.length > 0 && node.streams.has(first.id)) {
          queue.push(first);
        }
        carryNext();
      });
    };
    if (queue.push({ id, rest: bytes }) === 1) carryNext();
    const backlog = queue.reduce((sum, { rest }) => sum + rest.length, 0);
    link.backlogMsMax = Math.max(
      link.backlogMsMax,
      backlog * 8 / kbitPerSecond,
    );
  };
  return link;
}

/** Sends the file, and returns the members that have failed. Each other member has run it once. */
function failures(cluster: ResultCluster, timeoutMs = 0) {
  const { results, list, ms } = cluster.ask({
    payload,
    isFile: true,
    timeoutMs,
  });
  const [ok, failed] = [true, false].map((isOk) =>
    results.filter(({ state }) => (state === "ok") === isOk)
  );
  assert.deepEqual(cluster.runs.toSorted(), ok?.map(({ node }) => node));
  const rows = failed?.map(({ node, error }) =>
    `${node} ${list.began(node)} ${error}`
  );
  return { rows, ms };
}

for (const [size, kbit] of [[25, 1_000], [7, 200], [4, 80]] as const) {
  Deno.test(`a file reaches ${size} members at ${kbit} kbit/s, with little ahead of a ping`, () => {
    const cluster = new ResultCluster(size, { seed: 1 });
    using link = slowUplink(cluster, kbit);
    assert.deepEqual(failures(cluster).rows, []);
    assert.ok(link.backlogMsMax < 2.1 * payload.length * 8 / kbit);
  });
}

Deno.test("a file reaches all members although a fifth of the packets is lost", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const cluster = new ResultCluster(12, { seed });
    cluster.sim.network.impair(0, { sent: 0.2, received: 0.2 });
    using _link = slowUplink(cluster, 100_000);
    assert.deepEqual(failures(cluster).rows, [], `seed ${seed}`);
  }
});

Deno.test("a copy whose stream is reset is sent again", () => {
  const cluster = new ResultCluster(4, { seed: 1 });
  const unlucky = new Set(["n1", "n3"]);
  using _link = slowUplink(cluster, 100_000, (to) => unlucky.delete(to));
  assert.deepEqual(failures(cluster).rows, []);
});

Deno.test("a member for which the link is too slow fails with that reason, long before the timeout", () => {
  const cluster = new ResultCluster(2, { seed: 1 });
  using _link = slowUplink(cluster, 20);
  const { rows, ms } = failures(cluster, HOUR_MS);
  assert.match(`${rows}`, /^n1 no cannot send it the file: .*timeout$/);
  assert.ok(ms < 60_000);
});

Deno.test("frozen members do not delay the file for the others", () => {
  const cluster = new ResultCluster(40, { seed: 1 });
  const { sim } = cluster;
  for (let i = 1; i <= 10; i++) sim.pause(sim.node(i));
  let runs = 0;
  sim.after(200, () => runs = cluster.runs.length);
  assert.equal(failures(cluster, HOUR_MS).rows?.length, 10);
  assert.equal(runs, 30);
});
