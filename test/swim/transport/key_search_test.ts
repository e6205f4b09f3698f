/** The search for a shared key, when a peer answers in a key that we lack. */

import assert from "node:assert/strict";
import type { JoinOutcome } from "../../../lib/swim/output.ts";
import type { StreamMessage } from "../../../lib/wire/messages.ts";
import {
  ack,
  addressOf,
  Driver,
  failedJoin,
  JOINED,
  keyringOf,
  member,
  ping,
  pushPull,
  QUIET,
} from "./driver.ts";

const ERROR: StreamMessage = { kind: "error", text: "no" };
const FOREIGN = { key: 15 };
const UNREADABLE = failedJoin("No installed keys could decrypt the message");

/** A node with these keys, whose join has got an answer that it cannot decrypt. */
function searching(...keys: number[]): { a: Driver; outcomes: JoinOutcome[] } {
  const a = new Driver({ keyring: keyringOf(...keys) });
  const outcomes = a.join(1);
  a.dial().accept().send(ERROR, FOREIGN);
  return { a, outcomes };
}

/** The request on each stream, as `kind key`. All streams must have ended. */
function requestsOf(a: Driver): string[] {
  assert.ok(a.dials.every(({ state }) => state === "closed"));
  return a.dials.flatMap(({ written }) => written)
    .map(({ message, key }) => `${message.kind} ${key}`);
}

Deno.test("a key search pings with each key, and repeats the request with the one that gets an ack", () => {
  const { a, outcomes } = searching(1, 2, 3, 4, 5, 6);
  a.dial().accept().send(ERROR, FOREIGN);
  a.dial().accept().send(ERROR, { key: 6 });
  a.dial().accept().close();
  const { seqNo } = a.dial().accept().first("ping");
  a.dial().send(ack(seqNo), { key: 5 });
  a.dial().accept().send(pushPull([member(1)]), { key: 5 });
  assert.deepEqual(requestsOf(a), [
    "pushPull 1",
    "ping 2",
    "ping 3",
    "ping 4",
    "ping 5",
    "pushPull 5",
  ]);
  assert.deepEqual(outcomes, JOINED);
});

Deno.test("a key search tries at most 8 other keys, and then the request fails", () => {
  for (const [keyCount, pings] of [[1, 0], [3, 2], [12, 8]] as const) {
    const keys = Array.from({ length: keyCount }, (_, i) => i + 1);
    const { a, outcomes } = searching(...keys);
    for (let i = 0; i < pings; i++) a.dial().accept().send(ERROR, FOREIGN);
    assert.equal(requestsOf(a).length, 1 + pings);
    assert.deepEqual(outcomes, UNREADABLE);
    assert.equal(a.facts[0], `keyDiffers ${addressOf(1)}`);
  }
});

Deno.test("a key search tries the primary key if the request had another", () => {
  const a = new Driver({ keyring: keyringOf(1, 2) });
  a.hear(ping(), { key: 2 });
  a.join(1);
  a.dial().accept().send(ERROR, FOREIGN);
  a.dial().accept().send(ERROR, FOREIGN);
  assert.deepEqual(requestsOf(a), ["pushPull 2", "ping 1"]);
});

Deno.test("a key search ends at the deadline of its request", () => {
  const { a, outcomes } = searching(1, 2, 3);
  a.advance(QUIET.streamTimeoutMs);
  assert.equal(a.dials.length, 2);
  assert.deepEqual(outcomes, UNREADABLE);
});

Deno.test("a repeated request starts no second key search", () => {
  const { a, outcomes } = searching(1, 2, 3);
  const { seqNo } = a.dial().accept().first("ping");
  a.dial().send(ack(seqNo), { key: 2 });
  a.dial().accept().send(ERROR, FOREIGN);
  assert.deepEqual(requestsOf(a), ["pushPull 1", "ping 2", "pushPull 2"]);
  assert.deepEqual(outcomes, UNREADABLE);
});

Deno.test("an answer in plaintext starts no key search", () => {
  const a = new Driver({ keyring: keyringOf(1, 2) });
  const outcomes = a.join(1);
  a.dial().accept().send(ERROR);
  assert.deepEqual(requestsOf(a), ["pushPull 1"]);
  const why = "encryption is configured but remote state is not encrypted";
  assert.deepEqual(outcomes, failedJoin(why));
});
