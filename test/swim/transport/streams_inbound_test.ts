/**
 * What a node does with the streams that peers open.
 *
 * Source: `docs/internals/protocol/memberlist.md`, sections 3 and 8.3.
 */

import assert from "node:assert/strict";
import { PROFILES } from "../../../lib/swim/config.ts";
import type { Ping, StreamMessage } from "../../../lib/wire/messages.ts";
import { encodeStreamMessage } from "../../../lib/wire/stream_frame.ts";
import {
  ack,
  type Connection,
  Driver,
  framed,
  keyringOf,
  type Layers,
  member,
  members,
  ping,
  pushPull,
} from "./driver.ts";

const RELEASED: StreamMessage = { kind: "released" };

Deno.test("a ping over a stream is answered unless it is for another node or cluster", () => {
  const cases: [given: Partial<Ping>, isAnswered: boolean][] = [
    [{ node: "a" }, true],
    [{ node: "" }, true],
    [{ node: "b" }, false],
    [{ clusterMark: 1 }, true],
    [{ clusterMark: 2 }, false],
  ];
  for (const [given, isAnswered] of cases) {
    const a = new Driver({}, { clusterMark: 1 });
    const stream = a.connect().send(ping({ seqNo: 42, ...given }));
    assert.deepEqual(stream.kinds, isAnswered ? ["ack"] : []);
    if (isAnswered) assert.equal(stream.first("ack").seqNo, 42);
    assert.equal(stream.state, "closed");
    assert.equal(a.engine.metrics.streamsRefused.value, isAnswered ? 0 : 1);
  }
});

Deno.test("a user message over a stream gets no reply, and an empty one delivers nothing", () => {
  for (const body of [Uint8Array.of(9), new Uint8Array(0)]) {
    const a = new Driver();
    const stream = a.connect().send({ kind: "user", body });
    assert.deepEqual(
      a.events.filter(({ kind }) => kind === "hostMessage"),
      body.length > 0 ? [{ kind: "hostMessage", body, from: stream.peer }] : [],
    );
    assert.deepEqual([stream.kinds, stream.state], [[], "closed"]);
    assert.equal(a.engine.metrics.streamsRefused.value, 0);
  }
});

Deno.test("a stream that begins with an answer is refused without a word", () => {
  const error: StreamMessage = { kind: "error", text: "no" };
  for (const message of [ack(1), error, RELEASED]) {
    const a = new Driver();
    const stream = a.connect().send(message);
    assert.deepEqual([stream.kinds, stream.state], [[], "closed"]);
    assert.equal(a.engine.metrics.streamsRefused.value, 1);
    assert.equal(a.engine.metrics.decryptFailed.value, 0);
  }
});

Deno.test("a peer with another key is told so, but not one with another label", () => {
  const cases: [layers: Layers, errors: string[], fact: string][] = [
    [
      { key: 2 },
      ["no installed keys could decrypt the message"],
      "keyDiffers 10.9.9.9",
    ],
    [
      { key: "plain" },
      ["encryption is configured but remote state is not encrypted"],
      "keyDiffers 10.9.9.9",
    ],
    [{ key: 1, label: "x" }, [], "labelDiffers 10.9.9.9"],
  ];
  for (const [layers, errors, fact] of cases) {
    const a = new Driver({ keyring: keyringOf(1) });
    const stream = a.connect().send(ping(), layers);
    assert.deepEqual(
      stream.written,
      errors.map((text) => ({ message: { kind: "error", text }, key: 1 })),
    );
    assert.equal(stream.state, "closed");
    assert.equal(a.facts[0], fact);
    assert.equal(a.engine.metrics.decryptFailed.value, errors.length);
  }
});

Deno.test("a stream that ends inside its message is refused, but not one that ends before it", () => {
  for (const [length, refused] of [[0, 0], [5, 1]]) {
    const a = new Driver();
    const stream = a.connect().send(framed(ping()).slice(0, length)).close();
    assert.deepEqual([stream.kinds, stream.state], [[], "closed"]);
    assert.equal(a.engine.metrics.streamsRefused.value, refused);
  }
});

Deno.test("a broken state is refused without a word, whether it is short or long", () => {
  for (const count of [1, 500]) {
    const a = new Driver({ keyring: keyringOf(1) });
    const body = encodeStreamMessage(pushPull(members(count))).slice(0, -1);
    const stream = a.connect().send(framed(body, { key: 1 }));
    a.advance(100);
    assert.deepEqual([stream.kinds, stream.state], [[], "closed"]);
    assert.equal(a.engine.metrics.streamsRefused.value, 1);
    assert.equal(a.engine.liveCount, 1);
  }
});

Deno.test("one unfinished request too many aborts the oldest at once", () => {
  const a = new Driver({ inboundStreamsMax: 2 });
  const streams = [1, 2, 3].map(() => {
    a.advance(1);
    return a.connect().send(framed(ping()).slice(0, 5));
  });
  const states = streams.map(({ state }) => state);
  assert.deepEqual(states, ["aborted", "open", "open"]);
});

Deno.test("shutdown() closes every stream, and each that arrives later", () => {
  const a = new Driver();
  a.join(1);
  const streams = [a.dial(), a.connect()];
  a.act((engine) => engine.shutdown());
  streams.push(a.connect());
  const states = streams.map(({ state }) => state);
  assert.deepEqual(states, ["closed", "closed", "closed"]);
});

Deno.test("a ping or an ack over a stream shows that a node is not cut off, but no other answer does", () => {
  const cases: [message: StreamMessage, isContact: boolean][] = [
    [ack(1), true],
    [{ kind: "error", text: "no" }, false],
    [RELEASED, false],
    [pushPull([]), false],
  ];
  const silentNode = () => {
    const a = new Driver({ profile: PROFILES.lan }).know(member(1));
    a.advance(3_001);
    assert.equal(a.engine.hearsNobody(a.nowMs), true);
    return a;
  };
  for (const [message, isContact] of cases) {
    const a = silentNode();
    a.join(2);
    a.dial().accept().send(message);
    assert.equal(a.engine.hearsNobody(a.nowMs), !isContact, message.kind);
  }
  const a = silentNode();
  a.connect().send(ping());
  assert.equal(a.engine.hearsNobody(a.nowMs), false);
});

Deno.test("a node that has just found its first member is not cut off", () => {
  const a = new Driver({ profile: PROFILES.lan });
  a.advance(5_000);
  a.connect().send(pushPull([member(1)], { join: true }));
  assert.equal(a.engine.liveCount, 2);
  assert.equal(a.engine.hearsNobody(a.nowMs), false);
});

// --- Watch connections ------------------------------------------------------

/** A node to which member `m1` has opened a watch connection. It allows one silent stream. */
function watched(): { a: Driver; watch: Connection } {
  const a = new Driver({ crashEvidence: true, silentStreamsMax: 1 });
  a.know(member(1));
  const watch = a.connect().send(ping({ sourceNode: "m1", hold: true }));
  assert.equal(watch.first("ack").held, true);
  return { a, watch };
}

Deno.test("a member's stream is only kept open if it asks for that", () => {
  const { a, watch } = watched();
  const other = a.connect().send(ping({ sourceNode: "m1" }));
  assert.equal(other.first("ack").held, undefined);
  assert.deepEqual([watch.state, other.state], ["open", "closed"]);
});

Deno.test("a watch connection has no deadline, and does not count as a silent stream", () => {
  const { a, watch } = watched();
  a.advance(1);
  const silent = a.connect();
  a.advance(60_000);
  assert.deepEqual([watch.state, silent.state], ["open", "aborted"]);
});

Deno.test("every end of a watch connection but a goodbye hints at a crash", () => {
  const endless = new Uint8Array(10_000);
  endless.set([6, 0x81, 0xdb, 0, 0, 0xff, 0xff]);
  const cases: [what: string, end: (watch: Connection) => void, number][] = [
    ["a goodbye", (watch) => watch.send(RELEASED), 0],
    ["no more input", (watch) => watch.close(), 1],
    ["another message", (watch) => watch.send(ping()), 1],
    ["an invalid type", (watch) => watch.send(Uint8Array.of(99)), 1],
    ["a long message", (watch) => watch.send(endless), 1],
  ];
  for (const [what, end, hints] of cases) {
    const { a, watch } = watched();
    end(watch);
    assert.deepEqual([watch.kinds, watch.state], [["ack"], "closed"], what);
    assert.equal(a.engine.metrics.linesClosed.value, hints, what);
  }
});

Deno.test("a watch connection that another replaces ends with a goodbye", () => {
  const { a, watch } = watched();
  const next = a.connect().send(ping({ sourceNode: "m1", hold: true }));
  assert.deepEqual(watch.kinds, ["ack", "released"]);
  assert.deepEqual([watch.state, next.state], ["closed", "open"]);
});
