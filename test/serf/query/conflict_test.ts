import assert from "node:assert/strict";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import type { SwimMember } from "../../../lib/swim/protocol/member.ts";
import {
  decodeConflictResponse,
  decodeSerfMessage,
  encodeConflictResponse,
} from "../../../lib/wire/serf_messages.ts";
import { joined, type Node } from "../../tools/serf/cluster.ts";
import {
  bodyOf,
  nodeOf,
  Parts,
  SELF,
  takeOptions,
} from "../../tools/serf/parts.ts";
import { query } from "./queries.ts";

const SELF_VIEW = { name: SELF, address: "10.0.0.0:7946" } as SwimMember;

/** A node that holds so many others for members, `n0` and so on. */
function knowing(others: number): Parts {
  const parts = new Parts();
  parts.memberTable.joined(nodeOf(SELF, 0));
  for (let i = 0; i < others; i++) {
    parts.memberTable.joined(nodeOf(`n${i}`, 10 + i));
  }
  parts.takeLog();
  return parts;
}

/** Finds a conflict about our name, and returns how to vote on it. */
function voting(parts: Parts): (from: string, payload: Uint8Array) => void {
  parts.queries.handleConflict(SELF_VIEW, nodeOf(SELF, 9));
  const [body] = parts.queues.take(takeOptions(1_400)).map(bodyOf);
  const message = decodeSerfMessage(body as Uint8Array);
  assert.ok(message.kind === "query");
  assert.equal(message.name, "_serf_conflict");
  assert.deepEqual(message.payload, utf8Bytes(SELF));
  assert.equal(message.flags, 0);
  const { ltime, id } = message;
  return (from, payload) =>
    parts.queries.handleResponse({
      kind: "queryResponse",
      ltime,
      id,
      from,
      flags: 0,
      payload,
    });
}

/** What a member says that holds the node with this last byte for the owner. */
function recordOf(lastByte: number): Uint8Array {
  const { name, addr, port } = nodeOf(SELF, lastByte);
  return encodeConflictResponse({
    name,
    addr,
    port,
    tags: new Map(),
    status: 1,
    protocolMin: 1,
    protocolMax: 5,
    protocolCur: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCur: 5,
  });
}

const US = recordOf(0);
const THEM = recordOf(9);
const NOBODY = encodeConflictResponse(undefined);

Deno.test("NameConflicts follows the majority of the answers", () => {
  const cases: [votes: Uint8Array[], stays: boolean, score: string][] = [
    [[US], true, "[1 / 1]"],
    [[THEM], false, "[0 / 1]"],
    [[US, THEM], false, "[1 / 2]"],
    [[US, US, THEM], true, "[2 / 3]"],
    [[US, NOBODY], false, "[1 / 2]"],
    [[US, US, NOBODY], true, "[2 / 3]"],
  ];
  for (const [votes, stays, score] of cases) {
    const parts = knowing(votes.length);
    const vote = voting(parts);
    for (const [i, payload] of votes.entries()) vote(`n${i}`, payload);
    parts.nowMs = 3_199;
    parts.core.handleDue();
    assert.deepEqual(parts.lostAtMs, [], "the vote takes its time");
    parts.nowMs = 3_200;
    parts.core.handleDue();
    assert.deepEqual(parts.lostAtMs, stays ? [] : [3_200], score);
    const line = stays
      ? `[INFO] serf: majority in name conflict resolution ${score}`
      : `[WARN] serf: minority in name conflict resolution, quiting ${score}`;
    assert.equal(parts.takeLog().at(-1), line);
  }
});

Deno.test("NameConflicts has no verdict without enough answers", () => {
  const cases: [members: number, votes: Uint8Array[], verdict: string][] = [
    [0, [], "no quorum"],
    [3, [], "no quorum"],
    [3, [THEM], "no quorum"],
    [3, [THEM, THEM], "minority"],
    [4, [THEM, THEM], "minority"],
    [5, [THEM, THEM], "no quorum"],
    // Those who name us are enough, however few they are.
    [5, [US], "majority"],
    [5, [US, THEM], "no quorum"],
  ];
  for (const [members, votes, verdict] of cases) {
    const parts = knowing(members);
    const vote = voting(parts);
    for (const [i, payload] of votes.entries()) vote(`n${i}`, payload);
    parts.nowMs = 3_200;
    parts.core.handleDue();
    const stays = verdict !== "minority";
    assert.deepEqual(parts.lostAtMs, stays ? [] : [3_200]);
    const line = parts.takeLog().at(-1) ?? "";
    assert.ok(line.includes(`: ${verdict} in name conflict resolution`), line);
    assert.equal(parts.core.state, "alive");
  }
  const parts = knowing(3);
  voting(parts)("n1", THEM);
  parts.nowMs = 3_200;
  parts.core.handleDue();
  assert.equal(
    parts.takeLog().at(-1),
    "[WARN] serf: no quorum in name conflict resolution, continuing [0 / 1], of 3 members asked",
  );
});

Deno.test("NameConflicts counts only members, each once, and what it can read", () => {
  const parts = knowing(4);
  const vote = voting(parts);
  parts.memberTable.gone("n2");
  for (const name of ["x", "y", "z", SELF, "n2"]) vote(name, THEM);
  vote("n3", Uint8Array.of(6, 0x81));
  for (let i = 0; i < 3; i++) vote("n0", i === 0 ? US : THEM);
  parts.nowMs = 3_200;
  parts.core.handleDue();
  assert.deepEqual(parts.lostAtMs, []);
  assert.equal(
    parts.takeLog().at(-1),
    "[INFO] serf: majority in name conflict resolution [1 / 1]",
  );
});

Deno.test("NameConflicts does not stop a node that is leaving", () => {
  const parts = knowing(1);
  voting(parts)("n0", THEM);
  parts.core.become("leaving");
  parts.nowMs = 3_200;
  parts.core.handleDue();
  assert.deepEqual(parts.lostAtMs, []);
});

Deno.test("NameConflicts holds one vote at a time, and pauses after it", () => {
  const parts = knowing(1);
  const vote = voting(parts);
  parts.nowMs = 10;
  parts.queries.handleConflict(SELF_VIEW, nodeOf(SELF, 9));
  assert.equal(parts.queues.depth("Query"), 1);
  const line =
    "[ERR] serf: Node name conflicts with another node at 10.0.0.9:7946. Names must be unique! (Resolution enabled: true)";
  assert.deepEqual(parts.takeLog(), [line, line]);
  vote("n0", US);
  parts.nowMs = 3_200;
  parts.core.handleDue();
  parts.nowMs = 33_199;
  parts.queries.handleConflict(SELF_VIEW, nodeOf(SELF, 9));
  assert.equal(parts.queues.take(takeOptions(1_400)).length, 0);
  parts.nowMs = 33_200;
  parts.queries.handleConflict(SELF_VIEW, nodeOf(SELF, 9));
  assert.equal(parts.queues.take(takeOptions(1_400)).length, 1);
});

Deno.test("NameConflicts limits its log lines during a flood of conflicts", () => {
  const parts = new Parts();
  const other = { name: "b", address: "10.0.0.2:7946" } as SwimMember;
  for (let i = 0; i < 500; i++) {
    parts.nowMs = i;
    parts.queries.handleConflict(SELF_VIEW, nodeOf(SELF, 9));
    parts.queries.handleConflict(other, nodeOf("b", 9));
  }
  assert.equal(parts.takeLog().length, 10);
});

Deno.test("NameConflicts only logs a conflict if there can be no vote", () => {
  const start = "[ERR] serf: Node name conflicts with another node at";
  const old = "[ERR] serf: Failed to start name resolution query: Feature";
  const cases = [
    [{ enableNameConflictResolution: false }, [start]],
    [{ protocolVersion: 3 }, [start, old]],
  ] as const;
  for (const [options, lines] of cases) {
    const parts = new Parts(options);
    parts.queries.handleConflict(SELF_VIEW, nodeOf(SELF, 9));
    const log = parts.takeLog();
    assert.equal(log.length, lines.length);
    for (const [i, line] of lines.entries()) {
      assert.ok(log[i]?.startsWith(line));
    }
    assert.equal(parts.queues.depth("Query"), 0);
  }
});

Deno.test("NameConflicts answers which member has a name, except for its own", () => {
  const parts = new Parts();
  parts.memberTable.joined(nodeOf("b", 2));
  const name = "_serf_conflict";
  const answersTo = (about: string, id: number) => {
    parts.answersSent.length = 0;
    const payload = utf8Bytes(about);
    parts.queries.handleQuery(query(5n, id, { name, payload }), "");
    return parts.answersSent.map(({ body }) => {
      const message = decodeSerfMessage(body);
      assert.ok(message.kind === "queryResponse");
      return decodeConflictResponse(message.payload);
    });
  };
  const [record] = answersTo("b", 1);
  assert.equal(record?.name, "b");
  assert.deepEqual([...record?.addr ?? []], [10, 0, 0, 2]);
  assert.equal(record?.port, 7946);
  assert.equal(record?.status, 1);
  assert.equal(record?.delegateCur, 5);
  assert.deepEqual(answersTo("stranger", 2), [undefined]);
  assert.deepEqual(answersTo(SELF, 3), []);
});

Deno.test("only the node that loses the vote shuts down", () => {
  const { cluster, nodes } = joined(["a", "b", "c"]);
  const [a, b, c] = nodes as [Node, Node, Node];
  const impostor = cluster.start("b");
  cluster.finish(impostor, cluster.join(impostor, a));
  const operation = cluster.call(
    impostor,
    (engine, nowMs) => engine.query({ name: "q", timeoutMs: 60_000 }, nowMs),
  );
  cluster.runUntil(() => impostor.hasStopped, 10_000, "the impostor goes");
  assert.equal(impostor.engine.state, "shutdown");
  assert.equal(impostor.results.get(operation)?.error, "Serf was shut down");
  const log = impostor.log.join("\n");
  assert.ok(log.includes(
    "[ERR] serf: Node name conflicts with another node at 10.0.0.2:7946. Names must be unique! (Resolution enabled: true)",
  ));
  assert.ok(log.endsWith(
    "[WARN] serf: minority in name conflict resolution, quiting [0 / 2]\n" +
      "[WARN] serf: Shutdown without a Leave",
  ));
  assert.ok(a.log.includes(
    "[WARN] serf: Name conflict for 'b' both 10.0.0.2:7946 and 10.0.0.4:7946 are claiming",
  ));
  cluster.run(10_000);
  for (const node of [a, b, c]) {
    assert.equal(node.hasStopped, false);
    assert.deepEqual(node.statuses(), ["a: alive", "b: alive", "c: alive"]);
  }
});

Deno.test("two lone nodes with one name both go on until a third member votes", () => {
  const { cluster, nodes: [first] } = joined(["a"]);
  const a = first as Node;
  const second = cluster.start("a");
  cluster.finish(second, cluster.join(second, a));
  const line =
    "[WARN] serf: no quorum in name conflict resolution, continuing [0 / 0], of 0 members asked";
  cluster.runUntil(
    () => [a, second].every(({ log }) => log.includes(line)),
    10_000,
    "no quorum",
  );
  const voter = cluster.start("b");
  cluster.finish(voter, cluster.join(voter, a));
  cluster.run(30_000);
  cluster.finish(second, cluster.join(second, voter));
  cluster.runUntil(() => second.hasStopped, 60_000, "the second one goes");
  cluster.run(10_000);
  assert.equal(a.hasStopped, false);
  assert.deepEqual(a.statuses(), ["a: alive", "b: alive"]);
});
