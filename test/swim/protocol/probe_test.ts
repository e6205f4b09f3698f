/** How engines find out who has failed, and who only seems to. */

import assert from "node:assert/strict";
import type { SwimRecord } from "../../../lib/swim/protocol/member.ts";
import { ProbeRound } from "../../../lib/swim/protocol/probe_round.ts";
import { encodeMessage } from "../../../lib/wire/messages.ts";
import { Arena, feed, type Node } from "../arena.ts";

Deno.test("an indirect ping saves a member that we cannot reach", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b", "c", "d"]) as [Node, Node];
  arena.block = ({ from, to }) =>
    (from === a.address && to === b.address) ||
    (from === b.address && to === a.address);
  arena.advance(30_000);
  assert.equal(a.stateOf("b"), "alive");
  assert.equal(b.stateOf("a"), "alive");
  assert.ok(
    a.logs.some((line) =>
      line.includes("Failed UDP ping: b (timeout reached)")
    ),
  );
  assert.ok(!a.logs.some((line) => line.includes("Suspect b has failed")));
});

Deno.test("a stream ping saves a member whose packets are lost, with a warning", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b"]) as [Node, Node];
  arena.block = ({ kind }) => kind === "packet";
  arena.advance(20_000);
  assert.equal(a.stateOf("b"), "alive");
  assert.equal(b.stateOf("a"), "alive");
  assert.ok(
    a.logs.some((line) =>
      line.includes("Was able to connect to b over TCP but UDP probes failed")
    ),
  );
});

Deno.test("a network that stays without UDP gives a warning a minute, not each second", () => {
  const arena = new Arena();
  const [a] = arena.cluster(["a", "b"]) as [Node];
  arena.block = ({ kind }) => kind === "packet";
  arena.advance(3_600_000);
  const warnings = a.logs.filter((line) => line.includes("UDP probes failed"));
  assert.ok(warnings.length >= 60, `${warnings.length}`);
  assert.ok(warnings.length < 70, `${warnings.length}`);
});

Deno.test("a failed probe worsens our health score only if no nack has come", () => {
  const deltas = [0, 1, 3].map((nacks) => {
    const round = new ProbeRound({ incarnation: 1 } as SwimRecord, 0);
    for (let helper = 0; helper < 3; helper++) {
      round.asked(true);
      if (helper < nacks) round.nack(`helper-${helper}`);
    }
    const outcome = round.outcomeWithoutAck;
    return outcome.kind === "silent" && outcome.awarenessDelta;
  });
  assert.deepEqual(deltas, [3, 0, 0]);
});

Deno.test("isAnswered tells whether the answers of members reach us", () => {
  const arena = new Arena();
  const alone = arena.add("alone");
  arena.advance(5_000);
  assert.ok(!alone.engine.isAnswered);
  const [a, , c] = arena.cluster(["a", "b", "c"]) as [Node, Node, Node];
  arena.advance(5_000);
  assert.ok(a.engine.isAnswered);
  arena.block = ({ kind, to }) => kind === "packet" && to === c.address;
  arena.advance(5_000);
  assert.ok(!c.engine.isAnswered);
});

Deno.test("pings for another name are not answered, indirect pings are relayed", () => {
  const arena = new Arena();
  const [a, b] = arena.cluster(["a", "b"]) as [Node, Node];
  arena.advance(5_000);
  const source = {
    sourceAddr: Uint8Array.of(10, 9, 9, 9),
    sourcePort: 7946,
    sourceNode: "x",
  };
  a.engine.handlePacket(
    "10.9.9.9:7946",
    encodeMessage({ kind: "ping", seqNo: 5, node: "zz", ...source }),
  );
  assert.deepEqual(
    a.engine.drain().filter((output) => output.kind === "packet"),
    [],
  );
  const replies: string[] = [];
  arena.block = ({ to }) => {
    if (to === "10.9.9.9:7946") replies.push(to);
    return false;
  };
  feed(arena, a, {
    kind: "indirectPing",
    seqNo: 6,
    target: b.config.advertiseAddr,
    port: 7946,
    node: "b",
    nack: true,
    ...source,
  });
  arena.advance(10);
  assert.equal(replies.length, 1, "an ack");
  arena.crash(b);
  feed(arena, a, {
    kind: "indirectPing",
    seqNo: 7,
    target: b.config.advertiseAddr,
    port: 7946,
    node: "b",
    nack: true,
    ...source,
  });
  arena.advance(399);
  assert.equal(replies.length, 1);
  arena.advance(1);
  assert.equal(replies.length, 2, "a nack");
  arena.advance(1_000);
  assert.equal(replies.length, 2);
});
