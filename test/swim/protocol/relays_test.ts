/**
 * How a node pings on behalf of another; see section 4.3 of
 * `docs/internals/protocol/memberlist.md`.
 */

import assert from "node:assert/strict";
import { SWIM_LIMITS } from "../../../lib/swim/limits.ts";
import type { IndirectPing } from "../../../lib/wire/messages.ts";
import { addressOf, LoneEngine, type Sent, sourceOf } from "./lone_engine.ts";

/** The request of `b` to ping `c`. */
function request(nack: boolean): IndirectPing {
  const { sourceAddr: target, sourcePort: port } = sourceOf("c");
  const about = { target, port, node: "c" };
  return { kind: "indirectPing", seqNo: 77, nack, ...about, ...sourceOf("b") };
}

/** A node that sends no pings of its own. */
function start(limits = SWIM_LIMITS): LoneEngine {
  const a = new LoneEngine("bc", { limits, profile: { probeIntervalMs: 0 } });
  a.answersPings = false;
  return a;
}

Deno.test("the target's ack is relayed once within the probe timeout, also after a nack", () => {
  const rows: [nack: boolean, ackAtMs: number, string[]][] = [
    [true, 399, ["ack at 399"]],
    [true, 499, ["nack at 400", "ack at 499"]],
    [true, 501, ["nack at 400"]],
    [false, 499, ["ack at 499"]],
    [false, 501, []],
  ];
  for (const [nack, ackAtMs, expected] of rows) {
    const a = start();
    a.receive(request(nack));
    const ping = a.sent("ping")[0] as Sent<"ping">;
    a.advance(ackAtMs);
    a.ack(ping);
    a.ack(ping);
    a.advance(1_000);
    const replies = [...a.sent("nack"), ...a.sent("ack")];
    const story = replies.map(({ kind, atMs }) => `${kind} at ${atMs}`);
    assert.deepEqual(story, expected);
    for (const { to, seqNo } of replies) {
      assert.deepEqual([to, seqNo], [addressOf("b"), 77]);
    }
  }
});

Deno.test("only the first indirect ping of a packet is relayed", () => {
  const a = start();
  a.receive([request(true), request(true)]);
  assert.equal(a.sent("ping").length, 1);
});

Deno.test("at most 1,024 pings are relayed at a time, and each frees its place when it ends", () => {
  const ample = { perSecond: 10_000, burst: 10_000 };
  const relayedPings = { perDestination: ample, overAll: ample };
  const a = start({ ...SWIM_LIMITS, relayedPings });
  for (let round = 0; round < 2; round++) {
    a.clear();
    for (let i = 0; i < 1_025; i++) a.receive(request(false));
    assert.equal(a.sent("ping").length, 1_024);
    assert.deepEqual(a.logs(/Too many/), [
      "WARN Too many indirect pings at once, dropping one from=10.0.0.2:7946",
    ]);
    a.advance(500);
  }
});
