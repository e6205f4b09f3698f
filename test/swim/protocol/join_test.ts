/** Tests for joining a cluster. */

import assert from "node:assert/strict";
import {
  isBusyError,
  isUnansweredError,
} from "../../../lib/swim/protocol/join.ts";
import { FIRST_BYTE_MS } from "../../../lib/swim/transport/inbound_streams.ts";
import { aliveOf, Arena, feed, type Node } from "../arena.ts";

Deno.test("join() of a lone node gossips only a few of the new members", () => {
  const arena = new Arena();
  const a = arena.add("a");
  const learned = 200;
  for (let i = 1; i <= learned; i++) {
    const claim = aliveOf(`n${i}`, 1, [10, 1, 0, i]);
    const vsn = Uint8Array.of(1, 5, 2, 0, 0, 0);
    feed(arena, a, { ...claim, node: { ...claim.node, vsn } });
  }
  const late = arena.add("late");
  late.engine.join([{ address: a.address }]);
  arena.perform(late);
  arena.runUntil(() => late.engine.liveCount === learned + 2, 1_000);
  const depth = late.engine.queueDepth;
  // 32 on average, with a standard deviation of 5, and what it says of itself.
  assert.ok(depth > 10 && depth < 60, `${depth}`);
});

Deno.test("join() soon introduces all members of two clusters to each other", () => {
  for (const [ours, theirs] of [[2, 5], [5, 2], [3, 10], [10, 3]] as const) {
    // The names decide about neighbours, and so about chance.
    for (let run = 0; run < 12; run++) {
      const arena = new Arena();
      const namesOf = (group: string, count: number) =>
        Array.from({ length: count }, (_, i) => `${group}${run}-${i}`);
      const one = arena.cluster(namesOf("a", ours));
      const other = arena.cluster(namesOf("b", theirs));
      arena.advance(5_000);
      const [from, to] = [one[0] as Node, other[0] as Node];
      from.engine.join([{ address: to.address }]);
      arena.perform(from);
      const all = [...one, ...other];
      arena.runUntil(
        () => all.every((node) => node.engine.liveCount === all.length),
        1_000,
      );
    }
  }
});

Deno.test("join() of a crowd causes no further push/pulls", () => {
  const arena = new Arena();
  const names = Array.from({ length: 30 }, (_, i) => `n${i}`);
  // Without watch connections, each dial is a push/pull.
  const nodes = arena.cluster(names, { crashEvidence: false });
  arena.advance(100);
  assert.equal(arena.dials.length, nodes.length - 1);
});

Deno.test("join() reports an error per failed address", () => {
  const arena = new Arena();
  const a = arena.add("a");
  arena.add("b");
  const addresses = ["10.0.0.77:7946", "10.0.0.2:7946", "[::1]:7946"];
  const join = arena.join(a, addresses);
  arena.advance(100);
  assert.deepEqual(join.outcome, {
    contacted: 1,
    errors: [
      "Failed to join 10.0.0.77: dial tcp 10.0.0.77:7946: connect: connection refused",
      "Failed to join ::1: dial tcp [::1]:7946: connect: connection refused",
    ],
  });
});

Deno.test("join() does not wait for a silent peer", () => {
  const arena = new Arena();
  const a = arena.add("a");
  const silent = arena.add("silent");
  silent.engine.shutdown();
  const good = arena.add("good");
  a.engine.join([{ address: silent.address }, { address: good.address }]);
  arena.perform(a);
  arena.runUntil(() => a.stateOf("good") === "alive", 1_100);
});

Deno.test("join() first looks whose cluster it is, and loses no time by that", () => {
  const arena = new Arena();
  const [a, b] = [arena.add("a"), arena.add("b")];
  b.clusterMark = 1;
  b.engine.join([{ address: a.address }]);
  arena.perform(b);
  arena.runUntil(() => b.stateOf("a") === "alive", 100);
  assert.equal(arena.dials.length, 2);
});

Deno.test("join() tells a busy seed from a program that closes the connection at once", () => {
  const errorAfter = (closeMs: number) => {
    const arena = new Arena();
    const [a, seed] = [arena.add("a"), arena.add("seed")];
    seed.engine.handleStreamData = () => {};
    seed.engine.nextDeadlineMs = () => undefined;
    const join = arena.join(a, [seed.address]);
    arena.advance(closeMs);
    arena.resetStreams();
    arena.advance(100);
    return join.outcome?.errors[0] ?? assert.fail("no error");
  };
  assert.equal(errorAfter(50), "Failed to join 10.0.0.2: EOF");
  assert.equal(isBusyError(errorAfter(50)), false);
  assert.equal(isBusyError(errorAfter(FIRST_BYTE_MS)), true);
  assert.equal(isBusyError(errorAfter(11_000)), true);
});

Deno.test("isUnansweredError() tells silence from an answer that refuses us", () => {
  const cases: [why: string, isUnanswered: boolean][] = [
    ["dial tcp 10.0.0.2:7946: connect: connection refused", true],
    ["read tcp 10.0.0.2:7946: i/o timeout", true],
    ["EOF", true],
    ["remote error: no installed keys could decrypt the message", false],
    ["No installed keys could decrypt the message", false],
  ];
  for (const [why, isUnanswered] of cases) {
    const error = `Failed to join 10.0.0.2: ${why}`;
    assert.equal(isUnansweredError(error), isUnanswered, why);
  }
  assert.ok(isUnansweredError("Failed to resolve seed: no such host"));
});
