/**
 * One probe, message by message; see sections 4.3 and 4.4 of
 * `docs/internals/protocol/memberlist.md`.
 */

import assert from "node:assert/strict";
import {
  addressOf,
  alive,
  dead,
  LoneEngine,
  type Sent,
  suspect,
  versionsUpTo,
} from "./lone_engine.ts";

/** A node whose peers understand the protocol up to `max`, just after its first ack is overdue. */
function overdue(max: number, streamPings = true): LoneEngine {
  const a = new LoneEngine("", { streamPings });
  const vsn = versionsUpTo(max);
  a.receive([..."bcde"].map((name) => alive(name, 1, { vsn })));
  a.nextPing();
  a.advance(500);
  return a;
}

Deno.test("only members with protocol 4 are asked for a nack, and only their silence worsens our score", () => {
  for (const [max, nack, score] of [[3, false, 1], [4, true, 3]] as const) {
    const a = overdue(max);
    const requests = a.sent("indirectPing");
    assert.deepEqual(requests.map(({ nack }) => nack), [nack, nack, nack]);
    a.advance(500);
    assert.equal(a.engine.healthScore, score);
  }
});

Deno.test("a ping over a stream needs streamPings and a target with protocol 3", () => {
  const rows = [[2, true, 0], [3, true, 1], [5, false, 0]] as const;
  for (const [max, streamPings, dials] of rows) {
    assert.equal(overdue(max, streamPings).outputs("dial").length, dials);
  }
});

Deno.test("a nack counts only with the number of the current indirect ping", () => {
  for (const [offset, score] of [[0, 0], [100, 3]] as const) {
    const a = overdue(5);
    const { seqNo, to } = a.sent("indirectPing")[0] as Sent<"indirectPing">;
    a.receive({ kind: "nack", seqNo: seqNo + offset }, to);
    a.advance(500);
    assert.equal(a.engine.healthScore, score);
  }
});

Deno.test("only a direct ack within the probe timeout measures the round trip", () => {
  const a = new LoneEngine("b");
  for (const rttMs of [499, 501, 20]) {
    const ping = a.nextPing();
    a.advance(rttMs);
    a.ack(ping);
    a.ack(ping);
  }
  const rtts = a.outputs("pingCompleted").map(({ rttMs }) => rttMs);
  assert.deepEqual(rtts, [499, 20]);
  assert.equal(a.engine.metrics.probeRtt.count, 2);
  assert.equal(a.stateOf("b"), "alive");
});

Deno.test("a duplicate of an old ack does not lengthen the wait for the next one", () => {
  const a = new LoneEngine("b", { hasExtensions: true, crashEvidence: true });
  const first = a.nextPing();
  a.ack(first);
  a.advance(900);
  a.ack(first);
  a.nextPing();
  // The minimum timeout of the LAN profile.
  assert.equal(a.until(() => a.facts(/^unanswered/).length > 0), 100);
});

Deno.test("our accusation says whether the machine was silent to our dial", () => {
  const rows = [
    ["connected", false],
    ["refused", false],
    ["failed", true],
    ["pending", true],
  ] as const;
  for (const [outcome, isSilent] of rows) {
    const a = new LoneEngine("b", { hasExtensions: true, crashEvidence: true });
    a.nextPing();
    a.clear();
    a.until(() => a.outputs("dial").length > 0);
    const streamId = a.outputs("dial")[0]?.streamId as number;
    if (outcome === "connected") a.engine.handleDialed(streamId);
    else if (outcome !== "pending") {
      const isRefused = outcome === "refused";
      a.engine.handleDialFailed(streamId, { why: outcome, isRefused });
    }
    a.until(() => a.stateOf("b") === "suspect");
    a.advance(200);
    // The copies beside a ping say nothing about the dial.
    const verdicts = a.sent("suspect").flatMap((claim) => claim.isSilent ?? []);
    assert.deepEqual([...new Set(verdicts)], [isSilent], outcome);
  }
});

Deno.test("a node that was alone for a while probes the first member that joins", () => {
  const a = new LoneEngine("");
  assert.equal(a.engine.isAnswered, false);
  a.advance(5_500);
  a.receive(alive("b", 1));
  const { to, atMs } = a.nextPing();
  assert.deepEqual([to, atMs], [addressOf("b"), 6_000]);
});

Deno.test("a dead member is forgotten after 30 s, within one pass of probes", () => {
  const a = new LoneEngine("bcde");
  a.receive(dead("e", 1));
  const tookMs = a.until(() => a.stateOf("e") === undefined);
  assert.ok(tookMs > 30_000 && tookMs <= 33_000, `${tookMs}`);
});

Deno.test("the ack of a probe ends the crash check of its target", () => {
  const a = new LoneEngine("b", { hasExtensions: true, crashEvidence: true });
  const ping = a.nextPing();
  a.receive(suspect("b", 1));
  assert.equal(a.engine.metrics.verificationsAnswered.value, 0);
  a.ack(ping);
  assert.equal(a.engine.metrics.verificationsAnswered.value, 1);
});
