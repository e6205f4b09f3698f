/** What probes leave in the facts for `serf why`; `lib/facts/kinds.ts` says what each means. */

import assert from "node:assert/strict";
import { Keyring } from "../../../lib/wire/keyring.ts";
import { addressOf, LoneEngine, pingFrom, type Sent } from "./lone_engine.ts";

/** Answers the next probe after a time, and returns its ping. */
function answerAfter(a: LoneEngine, rttMs: number): Sent<"ping"> {
  const ping = a.nextPing();
  a.advance(rttMs);
  a.ack(ping);
  return ping;
}

Deno.test("an ack is late if it takes 30 ms and four times as long as usual", () => {
  const rows: [rttsMs: number[], string[]][] = [
    [[1, 1, 29], []],
    [[1, 1, 31], ["answeredLate b 31"]],
    [[100, 100, 399], []],
    [[100, 100, 401], ["answeredLate b 401"]],
  ];
  for (const [rttsMs, expected] of rows) {
    const a = new LoneEngine("b");
    for (const rttMs of rttsMs) answerAfter(a, rttMs);
    assert.deepEqual(a.facts(/^answered/), expected);
  }
});

Deno.test("an ack after the end of its probe is late, and the member stays suspect", () => {
  const a = new LoneEngine("b", { streamPings: false });
  answerAfter(a, 1_200);
  assert.deepEqual(a.facts().slice(1), [
    "unanswered b 500",
    "silent b",
    "accused b a",
    "answeredLate b 1200",
  ]);
  assert.equal(a.stateOf("b"), "suspect");
  assert.deepEqual(a.logs(/Suspect/), [
    "INFO Suspect b has failed, no acks received",
  ]);
});

Deno.test("a second ack is a fact, unless peers may send each packet in two keys", () => {
  const keys = [1, 2].map((byte) => new Uint8Array(16).fill(byte));
  for (const [count, expected] of [[1, ["repeated b"]], [2, []]] as const) {
    const keyring = new Keyring(keys.slice(0, count));
    const a = new LoneEngine("b", { keyring });
    const ping = answerAfter(a, 1);
    assert.deepEqual(a.facts().slice(1), []);
    a.ack(ping);
    assert.deepEqual(a.facts().slice(1), expected);
  }
});

Deno.test("acks are noted for the last six probes only", () => {
  const a = new LoneEngine("b");
  const pings = Array.from({ length: 7 }, () => answerAfter(a, 1));
  a.ack(pings[0] as Sent<"ping">);
  assert.deepEqual(a.facts(/^repeated/), []);
  a.ack(pings[1] as Sent<"ping">);
  assert.deepEqual(a.facts(/^repeated/), ["repeated b"]);
});

Deno.test("a relayed ack is a fact, and no reason for a warning", () => {
  const a = new LoneEngine("bc");
  const { node } = a.nextPing();
  a.advance(600);
  a.ack(a.sent("indirectPing")[0] as Sent<"indirectPing">);
  assert.deepEqual(a.facts(/^answered/), [`answeredAround ${node} 600`]);
  assert.deepEqual(a.logs(/^WARN/), []);
});

Deno.test("the outcome of a probe's dial is a fact", () => {
  for (const fact of ["connected", "refused", "undialable"]) {
    const a = new LoneEngine("b");
    a.nextPing();
    a.advance(500);
    const streamId = a.outputs("dial")[0]?.streamId as number;
    const failure = { why: fact, isRefused: fact === "refused" };
    if (fact === "connected") a.engine.handleDialed(streamId);
    else a.engine.handleDialFailed(streamId, failure);
    assert.deepEqual(a.facts().slice(2), [`${fact} b`]);
  }
});

Deno.test("a dial to a member that answers pings is a fact only if it fails", () => {
  const a = new LoneEngine("b");
  const dial = (): number => {
    a.clear();
    a.engine.join([{ name: "b", address: addressOf("b") }]);
    return a.outputs("dial")[0]?.streamId as number;
  };
  a.engine.handleDialed(dial());
  a.engine.handleDialFailed(dial(), { why: "refused", isRefused: true });
  assert.deepEqual(a.facts().slice(1), ["refused b"]);
});

Deno.test("a member's ping is a fact only while its acks are overdue, with its IP address if that is new", () => {
  const a = new LoneEngine("b");
  a.receive(pingFrom("b"), "10.0.0.77:7946");
  const ping = a.nextPing();
  a.advance(500);
  a.receive(pingFrom("b"), "10.0.0.2:40000");
  a.receive(pingFrom("b"), "10.0.0.88:7946");
  a.ack(ping);
  a.receive(pingFrom("b"), "10.0.0.99:7946");
  assert.deepEqual(a.facts(/^heard/), ["heard b", "heard b 10.0.0.88"]);
});
