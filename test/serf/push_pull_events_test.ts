/** The user events in the states that a node sends and receives. */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import type { SerfPushPull } from "../../lib/wire/serf_messages.ts";
import { SELF } from "../tools/serf/parts.ts";
import {
  joinedNode,
  KNOWS_US,
  PEER,
  type PeerState,
  ScriptedNode,
  userEvent,
} from "./scripted_node.ts";

function timesIn({ events }: SerfPushPull): bigint[] {
  return events.flatMap((group) => group ? [group.ltime] : []);
}

function withEarlyEvent(): ScriptedNode {
  const node = new ScriptedNode();
  node.call((engine, nowMs) =>
    engine.userEvent("early", EMPTY_BYTES, { coalesce: false }, nowMs)
  );
  node.takeEvents();
  return node;
}

const FIRST_EXCHANGES: [
  string,
  (node: ScriptedNode) => SerfPushPull,
  keepsTime: boolean,
][] = [
  ["we join a cluster", (node) => node.join({ eventLTime: 100n }), false],
  [
    "our cluster finds us",
    (node) => node.accept({ ...KNOWS_US, eventLTime: 100n }),
    false,
  ],
  ["a node joins us", (node) => node.accept({ eventLTime: 100n }), true],
];

for (const [what, exchange, keepsTime] of FIRST_EXCHANGES) {
  Deno.test(`if ${what}, an early event ${keepsTime ? "is in our state" : "is gossiped with a new time"}`, () => {
    const node = withEarlyEvent();
    assert.deepEqual(timesIn(exchange(node)), keepsTime ? [1n] : []);
    node.run(200);
    const [gossiped] = node.takeSent("userEvent");
    assert.equal(gossiped?.ltime, keepsTime ? undefined : 100n);
    assert.deepEqual(timesIn(node.accept(KNOWS_US)), [keepsTime ? 1n : 100n]);
    assert.deepEqual(node.takeDelivered(), [], "it was delivered before");
  });
}

Deno.test("later events do not wait for the times that an early event has skipped", () => {
  const node = withEarlyEvent();
  node.join({ eventLTime: 100n });
  node.receive(userEvent(101n));
  assert.deepEqual(node.takeDelivered(), ["user: e@101="]);
});

Deno.test("an event from a state is never coalesced", () => {
  const node = joinedNode();
  node.accept({ events: [{ ltime: 1n, events: [userEvent(1n)] }] });
  const [event] = node.takeEvents();
  assert.equal(event?.type === "user" && event.coalesce, false);
});

Deno.test("after a planned restart, a join of a former member ignores no events, unless we have left", () => {
  const listing = (...names: string[]): PeerState => ({
    statusLTimes: new Map(names.map((name) => [name, 0n])),
  });
  const cases: [PeerState, string[]][] = [
    [listing(PEER), ["user: e@1="]],
    [listing("other"), []],
    [{ ...listing(PEER, SELF), leftMembers: [SELF] }, []],
  ];
  for (const [state, expected] of cases) {
    const node = new ScriptedNode();
    node.call((engine, wallMs) => {
      const members = [PEER, "absent"];
      engine.takeOver({ members, firstTime: 0n, wallMs, groups: [] }, wallMs);
    });
    const events = [{ ltime: 1n, events: [userEvent(1n)] }];
    node.join({ ...state, eventLTime: 2n, events }, { ignoreOld: true });
    assert.deepEqual(node.takeDelivered(), expected);
  }
});
