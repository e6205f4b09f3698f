/**
 * What a node does with the state of a peer.
 *
 * Source: `docs/internals/protocol/memberlist.md`, section 4.10.
 */

import assert from "node:assert/strict";
import type { NodeStateName } from "../../../lib/wire/messages.ts";
import {
  addressOf,
  Driver,
  member,
  members,
  pushPull,
} from "../transport/driver.ts";

Deno.test("a merge believes a leave, only suspects the dead, and learns only of the alive", () => {
  const cases: [
    listed: NodeStateName | undefined,
    ifKnown: NodeStateName,
    ifUnknown: NodeStateName | undefined,
  ][] = [
    ["alive", "alive", "alive"],
    ["suspect", "suspect", undefined],
    ["dead", "suspect", undefined],
    ["left", "left", undefined],
    [undefined, "alive", undefined],
  ];
  for (const [state, ifKnown, ifUnknown] of cases) {
    const a = new Driver().know(member(1));
    a.connect().send(pushPull([member(1, { state }), member(2, { state })]));
    assert.equal(a.engine.member("m1")?.state, ifKnown);
    assert.equal(a.engine.member("m2")?.state, ifUnknown);
  }
});

Deno.test("the layer above gets the peer's state unless it is empty", () => {
  for (const userState of [Uint8Array.of(9), new Uint8Array(0)]) {
    const a = new Driver();
    a.connect().send(pushPull([member(1)], { userState }));
    const bodies = a.events.filter((event) => event.kind === "remoteState")
      .map(({ body }) => body);
    assert.deepEqual(bodies, userState.length > 0 ? [userState] : []);
  }
});

Deno.test("a node gossips all members that it learns, unless it was alone and joined one address", () => {
  const state = pushPull(members(100), { join: true });
  const joinBy = (a: Driver, ...targets: number[]) => {
    a.join(...targets);
    a.dial(0).accept().send(state);
  };
  const cases: [what: string, meet: (a: Driver) => void, isAll: boolean][] = [
    ["one address", (a) => joinBy(a, 1), false],
    ["two addresses", (a) => joinBy(a, 1, 2), true],
    ["not alone", (a) => joinBy(a.know(member(200)), 1), true],
    ["joined by the peer", (a) => a.connect().send(state), true],
  ];
  for (const [what, meet, isAll] of cases) {
    const a = new Driver();
    meet(a);
    assert.equal(a.engine.member("m100")?.state, "alive", what);
    const { queueDepth } = a.engine;
    // A sample has 32 members on average, with a standard deviation of 5.
    const isSample = queueDepth > 10 && queueDepth < 60;
    assert.ok(isAll ? queueDepth > 100 : isSample, `${what}: ${queueDepth}`);
  }
});

Deno.test("a node introduces several new members to a member that the peer does not know", () => {
  for (const [listed, peers] of [[2, []], [3, [addressOf(200)]]] as const) {
    const a = new Driver().know(member(1), member(200));
    a.connect().send(pushPull(members(listed)));
    a.advance(1_000);
    assert.deepEqual(a.dials.map(({ peer }) => peer), peers);
  }
});
