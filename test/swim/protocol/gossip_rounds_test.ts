/** The periodic rounds of gossip; see section 5.3 of `docs/internals/protocol/memberlist.md`. */

import assert from "node:assert/strict";
import type { Message } from "../../../lib/wire/messages.ts";
import {
  addressOf,
  alive,
  dead,
  left,
  LoneEngine,
  suspect,
  versionsUpTo,
} from "./lone_engine.ts";

/** Without probes, only the rounds send packets, and dead members stay in the table. */
const NO_PROBES = { probeIntervalMs: 0 };

/** The receivers of the next round, after a change of our meta. */
function receiversOfRound(a: LoneEngine): string[] {
  a.clear();
  a.engine.updateMeta(5_000);
  a.advance(199);
  return a.outputs("packet").map(({ to }) => to).sort();
}

Deno.test("gossip goes to live members and for 30 s to dead ones, but never to those that left", () => {
  const rows: [Message, afterMs: number, isTarget: boolean][] = [
    [alive("b", 2), 31_000, true],
    [suspect("b", 1), 31_000, true],
    [dead("b", 1), 29_000, true],
    [dead("b", 1), 31_000, false],
    [left("b", 1), 5_000, false],
  ];
  for (const [claim, afterMs, isTarget] of rows) {
    const a = new LoneEngine("b", { profile: { probeIntervalMs: 60_000 } });
    a.receive(claim);
    a.advance(afterMs);
    const row = `${claim.kind} for ${afterMs} ms`;
    assert.equal(a.engine.hasGossipTargets, isTarget, row);
    const expected = isTarget ? [addressOf("b")] : [];
    assert.deepEqual(receiversOfRound(a), expected, row);
  }
});

Deno.test("a dead member gets no gossip once the layer above knows that it has left", () => {
  const a = new LoneEngine("bc", { profile: NO_PROBES });
  a.receive([dead("b", 1), dead("c", 1)]);
  a.host.hasLeft = (name?: string) => name === "b";
  assert.deepEqual(receiversOfRound(a), [addressOf("c")]);
});

Deno.test("a round goes to gossipNodes members, and 0 for that or for the interval turns gossip off", () => {
  const rows = [[200, 3, 3], [200, 1, 1], [200, 0, 0], [0, 3, 0]] as const;
  for (const [gossipIntervalMs, gossipNodes, expected] of rows) {
    const profile = { ...NO_PROBES, gossipIntervalMs, gossipNodes };
    const a = new LoneEngine("bcdef", { profile });
    assert.equal(a.engine.nextDeadlineMs() !== undefined, expected > 0);
    assert.equal(new Set(receiversOfRound(a)).size, expected);
  }
});

Deno.test("a stream of inputs does not delay the rounds", () => {
  const a = new LoneEngine("b", { profile: NO_PROBES });
  for (let incarnation = 2; incarnation < 22; incarnation++) {
    a.receive(alive("b", incarnation));
    a.advance(30);
  }
  const times = new Set(a.sent("alive").map(({ atMs }) => atMs));
  assert.deepEqual([...times], [100, 300, 500]);
});

Deno.test("a node that is alone, or has nothing to gossip, sets no timer for a round", () => {
  const a = new LoneEngine("", { profile: NO_PROBES });
  a.engine.wakeGossip();
  assert.equal(a.engine.nextDeadlineMs(), undefined);
  a.receive(alive("b", 1));
  a.until(() => a.engine.queueDepth === 0);
  assert.equal(a.engine.nextDeadlineMs(), undefined);
});

Deno.test("a broadcast is kept while there is no member to send it to", () => {
  const a = new LoneEngine("b", { profile: NO_PROBES });
  a.receive(left("b", 1));
  a.advance(10_000);
  a.receive(alive("c", 1));
  a.advance(200);
  assert.deepEqual(a.sent("dead").map(({ node }) => node), ["b"]);
});

Deno.test("gossip has a checksum only for members that understand protocol 5", () => {
  for (const max of [4, 5]) {
    const a = new LoneEngine("", { profile: NO_PROBES });
    a.receive(alive("b", 1, { vsn: versionsUpTo(max) }));
    a.advance(200);
    assert.equal(a.sent("alive")[0]?.hasChecksum, max === 5);
  }
});

Deno.test("a round in which nothing fits a packet is not counted", () => {
  const a = new LoneEngine("b", { profile: NO_PROBES });
  a.until(() => a.engine.queueDepth === 0);
  const { count } = a.engine.metrics.gossip;
  a.host.hasBroadcasts = () => true;
  a.engine.wakeGossip();
  a.advance(1_000);
  assert.equal(a.engine.metrics.gossip.count, count);
});
