/**
 * A false claim to a node's name must not end the node. One packet is enough
 * for such a claim. Without encryption, anybody can send it, and answer the
 * vote that follows. The majority of the members decides.
 */

import assert from "node:assert/strict";
import {
  decodeMessage,
  encodeMessage,
  type Message,
} from "../../lib/wire/messages.ts";
import { PacketCodec } from "../../lib/wire/packet.ts";
import {
  decodeSerfMessage,
  encodeConflictResponse,
  encodeSerfMessage,
  type QueryMessage,
} from "../../lib/wire/serf_messages.ts";
import { EngineCluster, joined, type Node } from "../tools/serf/cluster.ts";
import { nodeOf } from "../tools/serf/parts.ts";
import { codecConfig } from "../tools/wire/vectors.ts";

/** Where the attacker is. */
const UNKNOWN_PEER = "10.0.9.9:7946";
const codec = new PacketCodec(codecConfig());

/** Says that the name belongs to the attacker. */
function claimOf(name: string): Message {
  const node = { ...nodeOf(name), addr: Uint8Array.of(10, 0, 9, 9) };
  return { kind: "alive", incarnation: 9, node };
}

function feed(cluster: EngineCluster, node: Node, message: Message): void {
  cluster.call(
    node,
    (engine, nowMs) =>
      engine.handlePacket(UNKNOWN_PEER, encodeMessage(message), nowMs),
  );
}

/** The question that a node has put to the cluster, in one of its packets. */
function questionIn(packets: readonly Uint8Array[]): QueryMessage {
  for (const part of packets.flatMap((bytes) => codec.open(bytes).parts)) {
    const inner = decodeMessage(part);
    if (inner.kind !== "user") continue;
    const question = decodeSerfMessage(inner.body);
    if (question.kind === "query") return question;
  }
  assert.fail("It starts no vote");
}

/** An answer that names the attacker. */
function forgedAnswer(question: QueryMessage, from: string): Message {
  const { ltime, id } = question;
  const { addr, port } = { ...nodeOf(from), addr: Uint8Array.of(10, 0, 9, 9) };
  const record = {
    name: from,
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
  };
  const payload = encodeConflictResponse(record);
  const body = encodeSerfMessage({
    kind: "queryResponse",
    ltime,
    id,
    from,
    flags: 0,
    payload,
  });
  return { kind: "user", body };
}

Deno.test("name claim: one packet does not end a lone node", () => {
  const cluster = new EngineCluster();
  const node = cluster.start("a");
  for (let i = 0; i < 100; i++) {
    feed(cluster, node, claimOf("a"));
    cluster.run(1_000);
  }
  assert.equal(node.hasStopped, false);
  assert.deepEqual(node.statuses(), ["a: alive"]);
  const votes = node.log.filter((line) => line.includes("no quorum"));
  assert.ok(votes.length >= 1 && votes.length <= 4, "and no vote for each");
});

Deno.test("name claim: one packet does not end members that are cut off", () => {
  const { cluster, nodes } = joined(["a", "b", "c", "d", "e"]);
  const [a] = nodes as [Node];
  a.partition = 1;
  feed(cluster, a, claimOf("a"));
  cluster.run(10_000);
  assert.equal(a.hasStopped, false);
  assert.ok(a.log.some((line) => line.includes("no quorum")));
});

Deno.test("name claim: in a cluster, each other member sends one answer", () => {
  const { cluster, nodes } = joined(["a", "b", "c"]);
  const [a] = nodes as [Node];
  for (let i = 0; i < 60; i++) {
    feed(cluster, a, claimOf("a"));
    cluster.run(500);
  }
  assert.equal(nodes.some(({ hasStopped }) => hasStopped), false);
  assert.deepEqual(a.statuses(), ["a: alive", "b: alive", "c: alive"]);
  const ends = a.log.filter((line) => line.includes("majority"));
  assert.deepEqual(ends, [
    "[INFO] serf: majority in name conflict resolution [2 / 2]",
  ]);
});

Deno.test("name claim: answers of unknown peers and repeated answers do not count", () => {
  const packets: Uint8Array[] = [];
  const { cluster, nodes } = joined(
    ["a", "b", "c", "d"],
    {},
    {
      onOutput: ({ name }, output) => {
        if (name === "a" && output.kind === "packet") {
          packets.push(output.bytes);
        }
      },
    },
  );
  const [a] = nodes as [Node];
  packets.length = 0;
  feed(cluster, a, claimOf("a"));
  // The question is on its way.
  cluster.run(0);
  const question = questionIn(packets);
  for (let i = 0; i < 50; i++) {
    feed(cluster, a, forgedAnswer(question, `stranger-${i}`));
  }
  // In the name of one member, again and again, and of the node itself.
  for (let i = 0; i < 50; i++) {
    feed(cluster, a, forgedAnswer(question, "b"));
    feed(cluster, a, forgedAnswer(question, "a"));
  }
  cluster.run(10_000);
  assert.equal(a.hasStopped, false);
  assert.deepEqual(a.log.filter((line) => line.includes("majority")), [
    "[INFO] serf: majority in name conflict resolution [2 / 3]",
  ], "the forged answer of b came first");
});

Deno.test("name claim: a real duplicate still ends", () => {
  const { cluster, nodes } = joined(["a", "b", "c", "d"]);
  const [a, b] = nodes as [Node, Node];
  const duplicate = cluster.start("b");
  cluster.finish(duplicate, cluster.join(duplicate, a));
  cluster.runUntil(() => duplicate.hasStopped, 10_000, "the duplicate goes");
  cluster.run(10_000);
  assert.equal(b.hasStopped, false);
});
