/**
 * The streams that a node opens: their answers, failures and deadlines.
 *
 * Source: `docs/internals/protocol/memberlist.md`, section 3.
 */

import assert from "node:assert/strict";
import { Random } from "../../../lib/kit/random.ts";
import { PROFILES } from "../../../lib/swim/config.ts";
import type { TrialResult } from "../../../lib/swim/output.ts";
import { encodeStreamMessage } from "../../../lib/wire/stream_frame.ts";
import {
  ack,
  addressOf,
  type Connection,
  Driver,
  failedJoin,
  framed,
  JOINED,
  member,
  members,
  ping,
  pushPull,
  QUIET,
} from "./driver.ts";

const TIMEOUT_MS = QUIET.streamTimeoutMs;

Deno.test("an answer may arrive byte by byte, and its deadline ends with it", () => {
  const a = new Driver();
  const outcomes = a.join(1);
  const stream = a.dial().accept();
  for (const byte of framed(pushPull([member(1)]))) {
    stream.send(Uint8Array.of(byte));
  }
  assert.equal(stream.state, "closed");
  a.advance(2 * TIMEOUT_MS);
  assert.deepEqual(outcomes, JOINED);
  assert.equal(a.engine.metrics.pushPullFailed.value, 0);
});

Deno.test("the dial and the answer of a push/pull each have the whole stream timeout", () => {
  for (const step of ["dial", "read"]) {
    const a = new Driver();
    const outcomes = a.join(1);
    if (step === "read") {
      a.advance(TIMEOUT_MS - 1);
      a.dial().accept();
    }
    a.advance(TIMEOUT_MS - 1);
    assert.equal(a.dial().state, "open");
    a.advance(1);
    assert.equal(a.dial().state, "closed");
    a.dial().refuse().accept().send(pushPull([member(1)])).close();
    const why = `${step} tcp ${addressOf(1)}: i/o timeout`;
    assert.deepEqual(outcomes, failedJoin(why));
    assert.equal(a.engine.liveCount, 1, "later inputs are ignored");
  }
});

Deno.test("a stream that the peer closes is recorded by the peer's name, or else its address", () => {
  const address = addressOf(1);
  const cases = [
    [{ address }, address],
    [{ address, name: "m1" }, "m1"],
  ] as const;
  for (const [target, who] of cases) {
    const a = new Driver();
    const outcomes = a.join(target);
    a.dial().accept().close();
    assert.deepEqual(outcomes, failedJoin("EOF"));
    assert.equal(a.facts[0], `broken ${who}`);
  }
});

Deno.test("a long answer that is still being read at the deadline fails only once", () => {
  const body = encodeStreamMessage(pushPull(members(3_000)));
  for (const answer of [body, body.slice(0, -1)]) {
    const a = new Driver();
    const outcomes = a.join(1);
    a.dial().accept();
    a.advance(TIMEOUT_MS - 1);
    a.dial().send(framed(answer, { compression: true }));
    a.advance(1_000);
    const why = `read tcp ${addressOf(1)}: i/o timeout`;
    assert.deepEqual(outcomes, failedJoin(why));
    assert.equal(a.engine.metrics.pushPullFailed.value, 1);
    assert.equal(a.engine.liveCount, 1);
  }
});

Deno.test("a long state is written whole, unless its stream has ended meanwhile", () => {
  const userState = new Random(1).fill(new Uint8Array(400_000));
  const dialed = (compression: boolean) => {
    const a = new Driver({ compression }, { localState: () => userState });
    a.join(1);
    return { a, stream: a.dial().accept() };
  };
  const whole = dialed(false);
  whole.a.advance(1_000);
  assert.deepEqual(whole.stream.first("pushPull").userState, userState);

  const ended = dialed(true);
  ended.stream.close();
  ended.a.advance(1_000);
  assert.deepEqual(ended.stream.kinds, []);
});

Deno.test("a member that is forgotten while a long state is encoded is still listed in it", () => {
  const profile = { ...QUIET, probeIntervalMs: 2, gossipToTheDeadMs: 0 };
  const a = new Driver({ profile });
  const count = 500;
  for (let i = 1; i <= count; i++) {
    a.know(member(i, { meta: new Uint8Array(500) }));
    a.hear({ kind: "dead", node: `m${i}`, from: `m${i}`, incarnation: 1 });
  }
  const stream = a.connect().send(pushPull([]));
  a.advance(4);
  assert.deepEqual([a.engine.members().length, stream.kinds], [1, []]);
  a.advance(100);
  assert.equal(stream.first("pushPull").states.length, 1 + count);
});

Deno.test("a timeout is only recorded as a failed dial if the stream has not connected", () => {
  for (const isConnected of [true, false]) {
    const a = new Driver().know(member(1));
    const before = a.facts.length;
    a.join({ name: "m1", address: addressOf(1) });
    if (isConnected) a.dial().accept();
    a.advance(TIMEOUT_MS);
    assert.equal(a.facts.length - before, isConnected ? 0 : 1);
  }
});

// --- Pings ------------------------------------------------------------------

/** Runs a connectivity test of `m1`, whose first stream the peer treats as given. */
function testedBy(
  peer: (stream: Connection) => void,
): { result: TrialResult["stream"] | undefined; redials: number } {
  const a = new Driver();
  let result: TrialResult["stream"] | undefined;
  a.act((engine) =>
    engine.startConnectivityTest(member(1).node, (r) => result = r?.stream)
  );
  peer(a.dial());
  assert.equal(a.dial(0).state, "closed");
  const redials = a.dials.length - 1;
  a.advance(TIMEOUT_MS);
  return { result, redials };
}

Deno.test("only an ack with its sequence number answers a ping over a stream", () => {
  const seqNoOf = (stream: Connection) => stream.accept().first("ping").seqNo;
  const cases: [peer: (stream: Connection) => void, string, number][] = [
    [(stream) => stream.send(ack(seqNoOf(stream))), "answered", 0],
    [(stream) => stream.send(ack(seqNoOf(stream) + 1)), "connected", 1],
    [(stream) => stream.send(ping({ seqNo: seqNoOf(stream) })), "connected", 1],
    [(stream) => stream.accept().close(), "connected", 1],
    [(stream) => stream.refuse(), "refused", 0],
  ];
  for (const [peer, result, redials] of cases) {
    assert.deepEqual(testedBy(peer), { result, redials });
  }
});

Deno.test("a peer that stays silent on a stream has not turned us away", () => {
  const a = new Driver();
  const results: (TrialResult | undefined)[] = [];
  a.act((engine) =>
    engine.startConnectivityTest(member(1).node, (r) => results.push(r))
  );
  a.dial().accept();
  a.advance(TIMEOUT_MS);
  assert.equal(results[0]?.stream, "connected");
  assert.equal(results[0]?.isTurnedAway, false);
  assert.equal(a.dials.length, 1);
});

Deno.test("a ping over a stream has the mark of our cluster, if it has a name", () => {
  for (const clusterMark of [5, undefined]) {
    const a = new Driver({}, { clusterMark });
    a.act((engine) => engine.startConnectivityTest(member(1).node, () => {}));
    assert.equal(a.dial().accept().first("ping").clusterMark, clusterMark);
  }
});

// --- Refused dials ----------------------------------------------------------

/** Refuses the latest dial, and returns whether the node dials again to check for a crash. */
function checksAfterRefusal(a: Driver): boolean {
  const count = a.dials.length;
  a.dial().refuse();
  a.advance(QUIET.probeTimeoutMs);
  return a.dials.length > count;
}

Deno.test("a refused dial only hints at a crash if it went to the member's own address", () => {
  for (const [number, isHint] of [[1, true], [2, false]] as const) {
    const a = new Driver({ crashEvidence: true }).know(member(1));
    a.join({ name: "m1", address: addressOf(number) });
    assert.equal(checksAfterRefusal(a), isHint);
  }
});

Deno.test("a refused dial of a probe hints at a crash", () => {
  const profile = PROFILES.lan;
  const a = new Driver({ crashEvidence: true, profile }).know(member(1));
  while (a.dials.length === 0 && a.nowMs < 5_000) a.advance(10);
  assert.equal(checksAfterRefusal(a), true);
});
