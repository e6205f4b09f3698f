/**
 * Everything that makes 300 members reply to one of them, on a network without loss.
 * `deno task lab sim --scenario replies` has larger clusters.
 *
 * @slow it simulates many clusters, or large ones
 */

import assert from "node:assert/strict";
import { decodeObservations } from "../../../lib/facts/observations.ts";
import type { QueryParams, SerfEngine } from "../../../lib/serf/engine.ts";
import type { OperationResult } from "../../../lib/serf/output.ts";
import type { ClusterOptions } from "../../../lib/sim/cluster.ts";
import { optionsWithout } from "./extensions/scenario.ts";
import { QueriedCluster, type Replies } from "./replies.ts";

const NODES = 300;
/** A query and its reply take less than this, even with the network's longest delays, ms. */
const PROMPT_MS = 30;
const ALL = { acks: NODES, responses: NODES, dropped: 0 };

function formed(options: Partial<ClusterOptions> = {}): QueriedCluster {
  return new QueriedCluster(NODES, { seed: 1, ...options });
}

function countsOf({ acks, responses, dropped }: Replies) {
  return { acks, responses, dropped };
}

Deno.test("without spreading, a query to 300 members loses replies", () => {
  const options = optionsWithout({ seed: 1, without: ["replySpreading"] });
  const { responses } = formed(options).ask();
  assert.ok(responses < 0.7 * NODES, `${responses}`);
});

Deno.test("a query to 300 members loses no reply, whatever its kind", () => {
  const queried = formed();
  const ask = (params: Partial<QueryParams>) => countsOf(queried.ask(params));
  assert.deepEqual(ask({}), ALL);
  assert.deepEqual(ask({ relayFactor: 2 }), ALL);
  assert.deepEqual(ask({ name: "_serf_ping" }), { ...ALL, responses: 0 });
  queried.responseBytes = 900;
  assert.deepEqual(ask({ requestAck: false }), { ...ALL, acks: 0 });
  // These names do not fit one message, so each member gets a copy.
  const filterNodes = queried.cluster.nodes.map(({ name }) => name);
  assert.deepEqual(ask({ filterNodes }), ALL);
});

Deno.test("handlers that end together after six seconds lose no response", () => {
  const queried = formed();
  const { cluster } = queried;
  cluster.observers.push({
    onEvent(node, event) {
      if (event.type !== "query") return;
      cluster.after(
        6_000,
        () =>
          cluster.call(
            node,
            (engine, nowMs) =>
              engine.respond(event, new Uint8Array(900), nowMs),
          ),
      );
    },
  });
  assert.deepEqual(countsOf(queried.ask({ name: "sleep" })), ALL);
});

Deno.test("a query that selects five of 300 members is not delayed", () => {
  const queried = formed();
  const { cluster } = queried;
  const five = cluster.nodes.slice(1, 6);
  for (const { index: node } of five) {
    cluster.perform({ kind: "setTags", node, tags: new Map([["role", "db"]]) });
  }
  cluster.runUntil(cluster.nowMs + 1_000);
  const selections = [
    { filterNodes: five.map(({ name }) => name) },
    { filterTags: new Map([["role", "^(db|cache)$"]]) },
  ];
  for (const selection of selections) {
    const { responses, lastMs } = queried.ask({
      ...selection,
      timeoutMs: 2_000,
    });
    assert.equal(responses, 5);
    assert.ok(lastMs < PROMPT_MS, `${lastMs} ms`);
  }
  const others = { filterTags: new Map([["role", "^$"]]), timeoutMs: 2_000 };
  assert.equal(queried.ask(others).responses, NODES - 5);
});

Deno.test("a member sends its waiting replies before it leaves or shuts down", () => {
  const queried = formed();
  const { cluster } = queried;
  const leftAtMs = new Map<string, number>();
  const repliedAtMs = new Map<string, number>();
  cluster.observers.push({
    onReply: (_node, _operation, { from }) =>
      void repliedAtMs.set(from, cluster.nowMs),
    onEvent(node, event) {
      if (event.type !== "query" || node.index % 60 !== 1) return;
      cluster.after(1, () => {
        leftAtMs.set(node.name, cluster.nowMs);
        if (node.index < 150) return cluster.leave(node);
        cluster.call(
          node,
          (engine, nowMs) => (engine as SerfEngine).shutdown(nowMs),
        );
      });
    },
  });
  assert.deepEqual(countsOf(queried.ask({ relayFactor: 0 })), ALL);
  assert.equal(leftAtMs.size, 5);
  for (const [name, atMs] of leftAtMs) {
    assert.ok((repliedAtMs.get(name) ?? NaN) - atMs < PROMPT_MS, name);
  }
});

Deno.test("all 300 members list their keys", () => {
  const { cluster, originator } = formed({ keys: [new Uint8Array(16)] });
  let result: OperationResult | undefined;
  cluster.observers.push({ onDone: (_node, done) => void (result = done) });
  cluster.call(
    originator,
    (engine, nowMs) => engine.changeKeys({ kind: "list" }, nowMs),
  );
  cluster.runUntil(cluster.nowMs + 60_000, () => result !== undefined);
  assert.deepEqual(
    [result?.error, result?.keys?.responses],
    [undefined, NODES],
  );
});

Deno.test("all 300 members answer `serf why`, with ages that count from their response", () => {
  const queried = formed({ settings: { swim: { factsMax: 16 } } });
  const { cluster } = queried;
  const errorsMs: number[] = [];
  cluster.observers.push({
    onReply(_node, _operation, reply) {
      if (reply.kind !== "response") return;
      // Each member reports on itself, and has started at time 0.
      const { aheadMs = NaN } = cluster.byName(reply.from) ?? {};
      const ages = decodeObservations(reply.payload)?.facts
        .map(({ firstAgoMs }) => firstAgoMs) ?? [];
      errorsMs.push(Math.abs(cluster.nowMs + aheadMs - Math.max(...ages)));
    },
  });
  const why = { name: "_serf_why", relayFactor: 2, timeoutMs: 5_000 };
  assert.equal(queried.ask({ ...why, requestAck: false }).responses, NODES);
  assert.ok(Math.max(...errorsMs) < PROMPT_MS, `${Math.max(...errorsMs)} ms`);
});

Deno.test("all 300 members vote on a name conflict", () => {
  const { cluster, originator } = formed({
    settings: { swim: { logLevel: "INFO" } },
  });
  const votes: string[] = [];
  cluster.observers.push({
    onLog(node, _level, text) {
      if (node === originator && text.includes("conflict resolution")) {
        votes.push(text);
      }
    },
  });
  cluster.start(cluster.addNode(originator.name), [originator]);
  cluster.runUntil(cluster.nowMs + 30_000, () => votes.length > 0);
  assert.match(votes.join(), /majority .* \[299 \/ 299\]/);
});
