/**
 * Queries for results between whole engines, in virtual time.
 *
 * @slow it simulates 1,000 members
 */

import assert from "node:assert/strict";
import { EMPTY_BYTES, utf8Bytes } from "../../../lib/kit/bytes.ts";
import {
  haveAllSucceeded,
  type MemberResult,
  ordinaryReplies,
} from "../../../lib/rpc/member_results.ts";
import { BYTES_MAX } from "../../../lib/serf/query/result_store.ts";
import { QUERY_BYTES_MAX } from "../../../lib/serf/query/result_collector.ts";
import { encodeMessage } from "../../../lib/wire/messages.ts";
import {
  encodeRetransmissionRequest,
  RESULT_OUTPUT_BYTES_MAX,
} from "../../../lib/wire/query_results.ts";
import {
  encodeSerfMessage,
  QueryFlag,
} from "../../../lib/wire/serf_messages.ts";
import type { SerfEngine } from "../../../lib/serf/engine.ts";
import type { QueryEvent } from "../../../lib/serf/event.ts";
import { query } from "./queries.ts";
import {
  type Handler,
  outputOf,
  prints,
  ResultCluster,
} from "./result_cluster.ts";

function states(results: readonly MemberResult[]): string[] {
  return results.map(({ node, state }) => `${node} ${state}`);
}

const LONGEST = outputOf("long", RESULT_OUTPUT_BYTES_MAX);
const FAILURE = "exit status 5: unit not found";

/** For each member: its handler, and what its result has. */
const ROWS: readonly [Handler | undefined, Partial<MemberResult>][] = [
  [prints("1.2\n"), { state: "ok", exitCode: 0, output: "1.2\n", error: "" }],
  [prints(""), { state: "ok", exitCode: 0, output: "" }],
  [
    { outcome: { state: "failed", exitCode: 5, error: FAILURE } },
    { state: "failed", exitCode: 5, error: FAILURE },
  ],
  [
    { outcome: { state: "no-handler" } },
    { state: "no-handler", error: "it has no handler for this query" },
  ],
  [prints(LONGEST), { state: "ok", output: LONGEST, isTruncated: false }],
  [prints(`x${LONGEST}`), { state: "ok", output: LONGEST, isTruncated: true }],
  [prints("late\n", 6_000), { state: "ok", output: "late\n", ms: 6_000 }],
  [{}, { state: "timeout", error: "still running after 1m0s" }],
  [
    {
      outcome: {
        state: "ok",
        output: utf8Bytes("7"),
        stderr: utf8Bytes("old"),
      },
    },
    { state: "ok", output: "7", stderr: "old" },
  ],
  [undefined, { state: "unknown" }],
];

for (const loss of [0, 0.2]) {
  Deno.test(`each outcome is told from the others with ${loss * 100} % of packets lost, and no handler runs twice`, () => {
    for (let seed = 1; seed <= (loss > 0 ? 8 : 1); seed++) {
      const link = { loss, duplication: loss / 4, reordering: loss / 4 };
      const keys = [new Uint8Array(32)];
      const cluster = new ResultCluster(ROWS.length, { seed, link, keys });
      cluster.handlerOf = (name) => ROWS[Number(name.slice(1))]?.[0];
      const { results } = cluster.ask();
      assert.deepEqual(
        results,
        ROWS.map(([, wanted], i) => ({ ...results[i], ...wanted })),
        `seed ${seed}`,
      );
      assert.deepEqual(
        cluster.runs.sort(),
        results.slice(0, -1).map(({ node }) => node),
      );
    }
  });
}

Deno.test("a query for results ends with the last result, and nobody complains", () => {
  const cluster = new ResultCluster(15, { seed: 1 });
  cluster.handlerOf = (name) => prints(name, name === "n07" ? 5_000 : 0);
  const { results, ms } = cluster.ask();
  assert.ok(haveAllSucceeded(results) && results.length === 15);
  assert.ok(ms >= 5_000 && ms < 5_100, `${ms} ms`);
  cluster.sim.runUntil(cluster.sim.nowMs + 70_000);
  assert.deepEqual(cluster.complaints, []);
});

Deno.test("members that have failed count, and those that have left only by name", () => {
  const cluster = new ResultCluster(4, { seed: 1 });
  const { sim } = cluster;
  sim.crash(sim.node(1));
  sim.leave(sim.node(2));
  sim.runUntil(30_000);
  const all = cluster.ask();
  assert.deepEqual(states(all.results), ["n0 ok", "n1 no-answer", "n3 ok"]);
  assert.equal(all.results[1]?.error, "the member has failed");
  assert.ok(all.ms < 100, `${all.ms} ms`);
  const { results } = cluster.ask({ filterNodes: ["n2", "n9"] });
  assert.deepEqual(results.map(({ error }) => error), [
    "the member has left",
    "there is no such member",
  ]);
  assert.deepEqual(cluster.runs.sort(), ["n0", "n3"]);
});

Deno.test("a query for results that matches nobody is not sent, and is no success", () => {
  const cluster = new ResultCluster(3, { seed: 1 });
  const filterTags = new Map([["role", "wbe"]]);
  const { results, ms } = cluster.ask({ filterTags });
  assert.deepEqual([results, ms], [[], 0]);
  assert.equal(haveAllSucceeded(results), false);
  assert.equal(cluster.sim.node(0).engine?.stats().get("query_queue"), "0");
});

Deno.test("a silent member gets the time of an ordinary query, unless there is a timeout", () => {
  const waitFor = (timeoutMs: number) => {
    const cluster = new ResultCluster(3, { seed: 1 });
    cluster.handlerOf = (name) => name === "n1" ? undefined : prints("");
    return cluster.ask({ timeoutMs }).ms;
  };
  assert.ok(waitFor(0) >= 3_200 && waitFor(0) < 4_500, `${waitFor(0)} ms`);
  assert.equal(Math.floor(waitFor(20_000) / 100), 200);
  const cluster = new ResultCluster(3, { seed: 1 });
  cluster.sim.pause(cluster.sim.node(1));
  const { results } = cluster.ask();
  assert.deepEqual(states(results), ["n0 ok", "n1 no-answer", "n2 ok"]);
});

Deno.test("a member that is cut off during a long job reports its result when it is back", () => {
  // The last cut comes before the member has reported that its handler runs.
  for (
    const [jobMs, cutMs] of [
      [8_000, 3_000],
      [35_000, 3_000],
      [35_000, 100],
    ] as const
  ) {
    const cluster = new ResultCluster(3, { seed: 1 });
    const { sim } = cluster;
    const statusOfN1 = () =>
      sim.node(0).engine?.members().find(({ name }) => name === "n1")?.status;
    cluster.handlerOf = (name) => prints(outputOf(name, 4_096), jobMs);
    sim.after(cutMs, () => sim.partition([0, 1, 0]));
    sim.after(20_000, () => {
      assert.equal(statusOfN1(), "failed");
      sim.heal();
    });
    const { results } = cluster.ask({ timeoutMs: 600_000 });
    assert.deepEqual(states(results), ["n0 ok", "n1 ok", "n2 ok"]);
    assert.equal(results[1]?.output, outputOf("n1", 4_096));
    assert.deepEqual(cluster.runs.sort(), ["n0", "n1", "n2"]);
  }
});

Deno.test("a result takes the relay that its lease needed", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const cluster = new ResultCluster(3, { seed });
    const { sim } = cluster;
    sim.block(sim.node(0), sim.node(1));
    sim.block(sim.node(1), sim.node(0));
    const { results } = cluster.ask();
    assert.deepEqual(states(results), ["n0 ok", "n1 ok", "n2 ok"], `${seed}`);
  }
});

Deno.test("a member whose reports are lost does not seem to ignore the query", () => {
  const repliesOfN1 = (isCut: boolean) => {
    const cluster = new ResultCluster(2, { seed: 1 });
    const { sim } = cluster;
    const kinds: string[] = [];
    cluster.handlerOf = (name) => {
      if (name === "n1" && isCut) sim.block(sim.node(1), sim.node(0));
      return undefined;
    };
    sim.observers.push({
      onReply(_node, _operation, reply) {
        if (reply.from !== "n1") return;
        kinds.push(...ordinaryReplies(reply).map(({ kind }) => kind));
      },
    });
    cluster.ask();
    return kinds;
  };
  assert.deepEqual(repliesOfN1(false), ["ack"]);
  assert.deepEqual(repliesOfN1(true), []);
});

Deno.test("a member that fails during its handler gets a minute within the timeout, and one that leaves does not", () => {
  const FAILED = "the member has failed; it had begun";
  const LEFT = "the member has left; it had begun";
  for (
    const [fault, timeoutMs, error, leastMs, mostMs] of [
      ["crash", 300_000, FAILED, 61_000, 75_000],
      ["crash", 30_000, FAILED, 30_000, 33_000],
      ["leave", 300_000, LEFT, 1_000, 10_000],
      ["prune", 300_000, FAILED, 20_000, 25_000],
    ] as const
  ) {
    const cluster = new ResultCluster(3, { seed: 1 });
    const { sim } = cluster;
    cluster.handlerOf = (name) => name === "n1" ? {} : prints("");
    sim.after(
      1_000,
      () => sim[fault === "leave" ? fault : "crash"](sim.node(1)),
    );
    if (fault === "prune") {
      sim.after(
        20_000,
        () =>
          sim.call(
            sim.node(2),
            (engine, nowMs) => engine.forceLeave("n1", { prune: true }, nowMs),
          ),
      );
    }
    const { results, ms } = cluster.ask({ timeoutMs });
    assert.deepEqual(states(results), ["n0 ok", "n1 no-answer", "n2 ok"]);
    assert.equal(results[1]?.error, error);
    assert.ok(ms >= leastMs && ms < mostMs, `${fault}: ${ms} ms`);
  }
});

Deno.test("a retransmission request brings the query to a member that gossip has missed", () => {
  const cluster = new ResultCluster(2, { seed: 1 });
  const { sim } = cluster;
  sim.block(sim.node(0), sim.node(1));
  sim.after(2_000, () => {
    assert.equal(sim.node(0).engine?.stats().get("query_queue"), "0");
    sim.heal();
  });
  assert.deepEqual(states(cluster.ask().results), ["n0 ok", "n1 ok"]);
  assert.deepEqual(cluster.runs, ["n0", "n1"]);
});

Deno.test("a retransmission request does not run the handler again after a restart", () => {
  const cluster = new ResultCluster(2, { seed: 1 });
  const { sim } = cluster;
  cluster.handlerOf = (name) => name === "n1" ? {} : prints("");
  sim.after(1_500, () => {
    sim.crash(sim.node(1));
    sim.start(sim.node(1), [sim.node(0)]);
  });
  const { results } = cluster.ask({ timeoutMs: 30_000 });
  assert.deepEqual(states(results), ["n0 ok", "n1 unknown"]);
  assert.match(results[1]?.error ?? "", /has just started/);
  assert.deepEqual(cluster.runs, ["n0", "n1"]);
});

Deno.test("output beyond the limit of a query is left out, and is no success", () => {
  const fitting = QUERY_BYTES_MAX / RESULT_OUTPUT_BYTES_MAX;
  const cluster = new ResultCluster(fitting + 4, { seed: 1 });
  const handler = prints(LONGEST);
  cluster.handlerOf = () => handler;
  const { results } = cluster.ask();
  const cut = results.filter(({ state }) => state !== "ok");
  assert.deepEqual(
    cut.map(({ state, output, exitCode }) => [state, output, exitCode]),
    new Array(4).fill(["incomplete", LONGEST.slice(0, 768), 0]),
  );
});

/**
 * Sends the second member a retransmission request for a query.
 *
 * @returns how many packets it sends for that
 */
function requestRetransmission(
  { sim }: ResultCluster,
  { ltime, id }: QueryEvent,
  sender: { readonly name: string; readonly addr: Uint8Array },
  chunks: readonly number[],
): number {
  const body = encodeSerfMessage(query(ltime, 0, {
    sourceNode: sender.name,
    addr: sender.addr,
    flags: QueryFlag.retransmissionRequest,
    payload: encodeRetransmissionRequest({
      ltime,
      id,
      chunks,
      query: EMPTY_BYTES,
      ageMs: 0,
    }),
  }));
  const member = sim.node(1);
  const before = member.traffic.packetsOut;
  const packet = encodeMessage({ kind: "user", body });
  sim.call(
    member,
    (engine, nowMs) => engine.handlePacket("10.9.9.9:1", packet, nowMs),
  );
  return member.traffic.packetsOut - before;
}

/**
 * A cluster whose second member has long results.
 *
 * @returns the queries that it has got
 */
function askedOften(count: number): [ResultCluster, QueryEvent[]] {
  const cluster = new ResultCluster(3, { seed: 1 });
  const handler = prints(LONGEST);
  const queries: QueryEvent[] = [];
  cluster.handlerOf = () => handler;
  cluster.sim.observers.push({
    onEvent: (_node, event) =>
      void (event.type === "query" && queries.push(event)),
  });
  for (let i = 0; i < count; i++) {
    cluster.ask({ filterNodes: ["n1"], timeoutMs: 300_000 });
  }
  cluster.sim.runUntil(cluster.sim.nowMs + 2_000);
  return [cluster, queries];
}

Deno.test("output goes only to the originator at its own address, and within the budget", () => {
  const [cluster, [asked]] = askedOften(1);
  assert.ok(asked);
  const originator = cluster.sim.node(0);
  const many = Array.from({ length: 80 }, (_, i) => i);
  const elsewhere = { name: originator.name, addr: Uint8Array.of(10, 9, 9, 9) };
  assert.equal(requestRetransmission(cluster, asked, elsewhere, many), 0);
  // Another member only hears that there is no such result.
  assert.equal(
    requestRetransmission(cluster, asked, cluster.sim.node(2), many),
    1,
  );
  let packets = 0;
  for (let i = 0; i < 100; i++) {
    const sent = requestRetransmission(cluster, asked, originator, many);
    assert.ok(sent <= 16);
    packets += sent;
  }
  assert.equal(packets, 256);
});

Deno.test("a member forgets results when it needs the space, and soon after their deadline", () => {
  const [cluster, queries] = askedOften(
    BYTES_MAX / RESULT_OUTPUT_BYTES_MAX + 1,
  );
  const isKept = (asked: QueryEvent | undefined) =>
    asked &&
    requestRetransmission(cluster, asked, cluster.sim.node(0), [1, 2]) === 2;
  assert.deepEqual([queries[0], queries[1]].map(isKept), [false, true]);
  cluster.sim.runUntil(cluster.sim.nowMs + 330_000);
  assert.equal(isKept(queries.at(-1)), false);
});

Deno.test("of 1,000 members with 4 KB each all results arrive, and the originator answers its pings", () => {
  const cluster = new ResultCluster(1_000, { seed: 1 });
  const { sim } = cluster;
  const originator = sim.node(0);
  // Packets wait for it, and are lost when the kernel's buffer is full.
  sim.slow(originator, 20);
  cluster.handlerOf = (name) => prints(outputOf(name, 4_096));
  const pingsMs: number[] = [];
  sim.observers.push({
    onDone(node, { trial }) {
      if (node !== originator) pingsMs.push(trial?.shortMs ?? Infinity);
    },
  });
  for (let i = 1; i <= 100; i++) {
    sim.after(
      i * 20,
      () =>
        sim.call(
          sim.node(i),
          (engine, nowMs) =>
            (engine as SerfEngine).tryMember(originator.name, nowMs),
        ),
    );
  }
  const { results } = cluster.ask();
  sim.runUntil(sim.nowMs + 5_000, () => pingsMs.length === 100);
  const { probeTimeoutMs } = sim.configOf(originator).swim.profile;
  assert.equal(pingsMs.filter((ms) => ms < probeTimeoutMs).length, 100);
  assert.deepEqual(cluster.complaints, []);
  assert.equal(results.length, 1_000);
  for (const { node, state, output } of results) {
    assert.deepEqual([state, output], ["ok", outputOf(node, 4_096)]);
  }
  assert.equal(new Set(cluster.runs).size, cluster.runs.length);
});
