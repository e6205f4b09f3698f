/**
 * The course of a push/pull: its schedule, the handshake, and the answers that end it.
 *
 * Source: `docs/internals/protocol/memberlist.md`, sections 3.2, 3.6 and 4.10.
 */

import assert from "node:assert/strict";
import type { EngineHost } from "../../../lib/swim/extensions.ts";
import type { NodeState, PushPull } from "../../../lib/wire/messages.ts";
import {
  memberOf,
  NAMED,
  OTHER_NAME,
  OURS,
  THEIRS,
  UNNAMED,
} from "../cluster_name/named_cluster.ts";
import {
  ack,
  addressOf,
  type Connection,
  Driver,
  failedJoin,
  JOINED,
  member,
  ping,
  pushPull,
  QUIET,
} from "../transport/driver.ts";

const INTERVAL_MS = 30_000;
const PERIODIC = { profile: { ...QUIET, pushPullIntervalMs: INTERVAL_MS } };
const HANDSHAKE = "join: a left 0";

/** The state that the node has written, as `join: NAME STATE INCARNATION, ...` or `sync: ...`. */
function sentOn(stream: Connection): string {
  const { join, states } = stream.first("pushPull");
  const listed = states.map(({ node, state, incarnation }) =>
    `${node.name} ${state} ${incarnation}`
  );
  return `${join ? "join" : "sync"}: ${listed.sort().join(", ")}`;
}

function joinReply(...states: NodeState[]): PushPull {
  return pushPull(states, { join: true });
}

/** Waits for the node's next dial, and accepts it. */
function nextDial(a: Driver): Connection {
  const count = a.dials.length;
  for (let i = 0; i < 600 && a.dials.length === count; i++) a.advance(100);
  return a.dial(count).accept();
}

Deno.test("a periodic push/pull goes to an alive member once per interval", () => {
  const a = new Driver(PERIODIC).know(member(1), member(2), member(3));
  a.hear({ kind: "suspect", node: "m2", from: "m1", incarnation: 1 });
  a.hear({ kind: "dead", node: "m3", from: "m3", incarnation: 1 });
  assert.equal(
    sentOn(nextDial(a)),
    "sync: a alive 1, m1 alive 1, m2 suspect 1, m3 left 1",
  );
  a.advance(10 * INTERVAL_MS);
  const peers = a.dials.map(({ peer }) => peer);
  assert.deepEqual(peers, new Array(11).fill(addressOf(1)));
});

Deno.test("an interval of 0 turns periodic push/pulls off", () => {
  const a = new Driver().know(member(1));
  a.advance(10 * INTERVAL_MS);
  assert.equal(a.dials.length, 0);
});

Deno.test("a periodic push/pull merges nothing if another cluster answers at the member's address", () => {
  const cases: [states: NodeState[], isMerged: boolean][] = [
    [[memberOf(OURS, 1), member(2)], true],
    [[memberOf(THEIRS, 3), member(2)], false],
    // A cluster without a name has no guard of its own that would refuse our request.
    [[member(2)], false],
  ];
  for (const [states, isMerged] of cases) {
    const a = new Driver(PERIODIC, NAMED).know(memberOf(OURS, 1));
    const userState = Uint8Array.of(9);
    const stream = nextDial(a).send(pushPull(states, { userState }));
    assert.equal(stream.state, "closed");
    assert.equal(a.engine.member("m2") !== undefined, isMerged);
    assert.equal(a.events.some(({ kind }) => kind === "remoteState"), isMerged);
    assert.equal(a.engine.metrics.pushPullFailed.value, isMerged ? 0 : 1);
  }
});

Deno.test("a node answers a push/pull with its state before the merge, and closes the stream", () => {
  for (const join of [true, false]) {
    const a = new Driver();
    const stream = a.connect().send(pushPull([member(1)], { join }));
    assert.equal(sentOn(stream), `${join ? "join" : "sync"}: a alive 1`);
    assert.equal(stream.state, "closed");
    assert.equal(a.engine.liveCount, 2);
    assert.equal(a.engine.metrics.streamsRefused.value, 0);
  }
});

Deno.test("a join whose member the layer above refuses is counted by the side that refuses", () => {
  const a = new Driver(
    {},
    { refuseMember: ({ name }) => name === "m1" ? "unwelcome" : undefined },
  );
  assert.deepEqual(a.connect().send(joinReply(member(1))).kinds, ["pushPull"]);
  assert.equal(a.engine.metrics.streamsRefused.value, 1);
  const outcomes = a.join(1);
  a.dial().accept().send(joinReply(member(1)));
  assert.deepEqual(outcomes, failedJoin("unwelcome"));
  assert.equal(a.engine.liveCount, 1);
});

Deno.test("a push/pull fails if the answer is no state", () => {
  const a = new Driver();
  const outcomes = a.join(1);
  assert.equal(a.dial().accept().send(ack(1)).state, "closed");
  assert.match(outcomes[0]?.errors[0] ?? "", /received invalid .* pushPull/);
});

// --- The handshake ----------------------------------------------------------

Deno.test("a named node reveals its members only after the handshake of a join", () => {
  const a = new Driver({}, NAMED).know(memberOf(OURS, 2));
  const outcomes = a.join(1);
  const handshake = a.dial().accept().send(joinReply(member(1)));
  assert.deepEqual([sentOn(handshake), handshake.state], [HANDSHAKE, "closed"]);
  assert.equal(a.engine.member("m1"), undefined);
  const exchange = a.dial().accept().send(joinReply(member(1)));
  assert.equal(sentOn(exchange), "join: a alive 1, m2 alive 1");
  assert.equal(a.engine.member("m1")?.state, "alive");
  assert.deepEqual(outcomes, JOINED);
});

Deno.test("a join ends after the handshake if the peer is of another cluster, or the caller objects", () => {
  const refusePeer = (states: readonly NodeState[]) =>
    `it lists ${states[0]?.node.name}`;
  const cases = [
    [NAMED, {}, OTHER_NAME],
    [UNNAMED, { refusePeer }, "it lists m1"],
  ] as const;
  for (const [host, checks, why] of cases) {
    const a = new Driver({}, host);
    const outcomes = a.join({ address: addressOf(1), ...checks });
    const stream = a.dial().accept().send(joinReply(memberOf(THEIRS, 1)));
    assert.deepEqual([sentOn(stream), stream.state], [HANDSHAKE, "closed"]);
    assert.deepEqual(outcomes, failedJoin(why));
    assert.deepEqual([a.dials.length, a.engine.liveCount], [1, 1]);
    assert.equal(a.engine.metrics.streamsRefused.value, 1);
  }
});

/** A node that an unknown peer has pinged, so that it asks for the peer's state. */
function pingedByUnknownPeer(host: Partial<EngineHost>): Driver {
  const a = new Driver({}, host);
  a.hear(ping({ sourceNode: "m1" }));
  return a;
}

Deno.test("only a named node begins with a handshake when it asks an unknown peer", () => {
  assert.equal(sentOn(nextDial(pingedByUnknownPeer(NAMED))), HANDSHAKE);
  assert.equal(
    sentOn(nextDial(pingedByUnknownPeer(UNNAMED))),
    "sync: a alive 1",
  );
});

Deno.test("a named node goes on after that handshake only if the peer knows its cluster", () => {
  for (const knowsUs of [true, false]) {
    const a = pingedByUnknownPeer(NAMED);
    const stream = nextDial(a);
    const us = knowsUs ? stream.first("pushPull").states : [];
    stream.send(joinReply(member(1), ...us));
    assert.equal(a.dials.length, knowsUs ? 2 : 1);
  }
});
