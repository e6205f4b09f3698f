/** Which packets and push/pulls a node accepts if it or its peer has a cluster name. */

import assert from "node:assert/strict";
import type { EngineHost } from "../../../lib/swim/extensions.ts";
import type { NodeState, PushPull } from "../../../lib/wire/messages.ts";
import {
  addressOf,
  Driver,
  member,
  ping,
  pushPull,
} from "../transport/driver.ts";
import {
  memberOf,
  NAMED,
  OTHER_NAME,
  OURS,
  THEIRS,
  UNNAMED,
} from "./named_cluster.ts";

const USER = { kind: "user", body: Uint8Array.of(9) } as const;
const UNMARKED = { clusterMark: undefined };

function countDelivered(a: Driver): number {
  return a.events.filter(({ kind }) => kind === "hostMessage").length;
}

/** Whether a user message with this mark is delivered. A second one must fare the same. */
function delivers(a: Driver, clusterMark: number | undefined): boolean {
  const before = countDelivered(a);
  a.hear(USER, { clusterMark });
  a.hear(USER, { clusterMark });
  const count = countDelivered(a) - before;
  assert.notEqual(count, 1);
  return count > 0;
}

Deno.test("a packet with the mark of another cluster is dropped and counted, even a ping", () => {
  const a = new Driver({}, NAMED).know(member(1));
  a.hear(ping(), { clusterMark: THEIRS });
  assert.ok(a.packets.every(({ kinds }) => !kinds.includes("ack")));
  assert.equal(a.engine.metrics.packetsRefused.value, 1);
  assert.equal(delivers(a, THEIRS), false);
  assert.equal(delivers(a, OURS), true);
});

Deno.test("a named node accepts unmarked messages only while a member sends no marks", () => {
  const a = new Driver({}, NAMED).know(memberOf(OURS, 1));
  assert.equal(delivers(a, undefined), false);
  a.know(member(2));
  assert.equal(delivers(a, undefined), true);
  a.know(memberOf(OURS, 2, { incarnation: 2 }));
  assert.equal(delivers(a, undefined), false);
  a.know(member(3));
  a.hear({ kind: "dead", node: "m3", from: "m3", incarnation: 1 });
  assert.equal(a.engine.member("m3")?.state, "left");
  assert.equal(delivers(a, undefined), true, "it may only be cut off");
});

Deno.test("a node without a name accepts marked messages only while a member may send marks", () => {
  const cases: [known: NodeState, isAccepted: boolean][] = [
    [member(2), false],
    [memberOf(OURS, 2), true],
    // Announcing marks takes 3 of the 512 bytes of a meta.
    [member(2, { meta: new Uint8Array(509) }), false],
    [member(2, { meta: new Uint8Array(510) }), true],
  ];
  for (const [known, isAccepted] of cases) {
    const a = new Driver({}, UNNAMED).know(member(1), known);
    assert.equal(delivers(a, OURS), isAccepted);
    assert.equal(delivers(a, undefined), true);
  }
});

Deno.test("a user message over a stream counts as unmarked", () => {
  for (
    const [known, count] of [[memberOf(OURS, 1), 0], [member(1), 1]] as const
  ) {
    const a = new Driver({}, NAMED).know(known);
    a.connect().send(USER);
    assert.equal(countDelivered(a), count);
  }
});

Deno.test("a named node answers unmarked pings, but ignores unmarked claims", () => {
  const a = new Driver({}, NAMED).know(memberOf(OURS, 1));
  a.hear(ping(), UNMARKED, addressOf(9));
  const answers = a.packets.filter(({ to }) => to === addressOf(9));
  assert.deepEqual(answers.map(({ kinds }) => kinds), [["ack"]]);
  for (const kind of ["suspect", "dead"] as const) {
    a.hear({ kind, node: "m1", from: "m1", incarnation: 1 }, UNMARKED);
  }
  a.hear({ kind: "alive", node: member(2).node, incarnation: 1 }, UNMARKED);
  assert.equal(a.engine.member("m1")?.state, "alive");
  assert.equal(a.engine.member("m2"), undefined);
});

Deno.test("a member may restart without the cluster name, and then tell of others", () => {
  const a = new Driver({}, NAMED).know(memberOf(OURS, 1));
  a.hear({ kind: "alive", node: member(1).node, incarnation: 2 }, UNMARKED);
  assert.equal(a.engine.member("m1")?.incarnation, 2);
  a.hear({ kind: "alive", node: member(2).node, incarnation: 1 }, UNMARKED);
  assert.equal(a.engine.member("m2")?.state, "alive");
});

/** Sends a state to a node that knows `m1`, and returns the error with which it answers. */
function refusalOf(
  host: Partial<EngineHost>,
  { states, join }: PushPull,
): string | undefined {
  const a = new Driver({}, host).know(member(1));
  const stream = a.connect().send(pushPull([...states, member(9)], { join }));
  assert.equal(stream.state, "closed");
  const isRefused = stream.kinds[0] !== "pushPull";
  assert.equal(a.engine.member("m9") === undefined, isRefused);
  assert.equal(a.engine.metrics.streamsRefused.value, isRefused ? 1 : 0);
  return isRefused ? stream.first("error").text : undefined;
}

Deno.test("a named node refuses the state of a peer that lists a live member of another cluster", () => {
  const cases: [listed: NodeState, refusal: string | undefined][] = [
    [memberOf(OURS, 2), undefined],
    [member(2), undefined],
    [memberOf(THEIRS, 2), OTHER_NAME],
    [memberOf(THEIRS, 2, { state: "dead" }), undefined],
    [memberOf(THEIRS, 2, { state: "left" }), undefined],
    // This is how a handshake lists its sender.
    [memberOf(THEIRS, 2, { state: "left", incarnation: 0 }), OTHER_NAME],
  ];
  for (const [listed, refusal] of cases) {
    for (const join of [true, false]) {
      const state = pushPull([member(1), listed], { join });
      assert.equal(refusalOf(NAMED, state), refusal);
    }
  }
});

Deno.test("a named node merges with a peer that knows none of its members only in a join", () => {
  assert.equal(
    refusalOf(NAMED, pushPull([])),
    "the peer knows no member of our cluster",
  );
  assert.equal(refusalOf(NAMED, pushPull([], { join: true })), undefined);
  assert.equal(refusalOf(UNNAMED, pushPull([])), undefined);
});

Deno.test("the layer above may refuse a peer that has not asked to join", () => {
  for (const host of [NAMED, UNNAMED]) {
    const wary = { ...host, refuseUnrequested: () => "not asked for" };
    const states = [member(1)];
    assert.equal(refusalOf(wary, pushPull(states)), "not asked for");
    assert.equal(refusalOf(wary, pushPull(states, { join: true })), undefined);
  }
});
