/**
 * Tests for the rules of `replies.ts`.
 * `test/hostile/amplification_test.ts` has the attacks.
 */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import type { SwimCore } from "../../../lib/swim/protocol/core.ts";
import { SWIM_LIMITS, type SwimLimits } from "../../../lib/swim/limits.ts";
import { Descriptor } from "../../../lib/swim/protocol/member.ts";
import type { ReplyLimiter } from "../../../lib/swim/transport/replies.ts";
import { aliveOf, coreOf } from "../arena.ts";
import { addressOf, Driver, member, ping } from "./driver.ts";
import { NO_SWIM_LIMITS } from "../../tools/swim/no_limits.ts";

const FROM = "10.9.9.9:7946";
const B = { name: "b", address: "10.0.0.2:7946" };
const UNKNOWN_PEER = { name: "x", address: "10.0.0.8:7946" };

function coreWithMembers(limits?: SwimLimits): SwimCore {
  const { core } = coreOf("a", limits && { limits });
  for (const [i, name] of ["a", "b", "c"].entries()) {
    const { node } = aliveOf(name, 1, [10, 0, 0, i + 1]);
    core.members.add(new Descriptor(node), 1);
  }
  return core;
}

function repliesOf(limits?: SwimLimits): ReplyLimiter {
  return coreWithMembers(limits).replies;
}

/** Who a ping says that it is of: a name, and the last byte of an address. */
function source(sourceNode: string, lastByte?: number) {
  return lastByte === undefined
    ? { sourceNode, sourceAddr: EMPTY_BYTES, sourcePort: 0 }
    : {
      sourceNode,
      sourceAddr: Uint8Array.of(10, 0, 0, lastByte),
      sourcePort: 7946,
    };
}

/** How often something is allowed at one instant. */
function countOf(isAllowed: () => boolean): number {
  let count = 0;
  while (count < 10_000 && isAllowed()) count++;
  return count;
}

Deno.test("ReplyLimiter.replyAddress() trusts the address of a member, otherwise that of the packet", () => {
  const cases: [
    source: ReturnType<typeof source>,
    from: string,
    expected: string,
  ][] = [
    [source("b", 2), B.address, `${B.address} gossip`],
    [source("b", 2), FROM, `${B.address} coordinate`],
    [source("b", 3), FROM, `${FROM} nothing`],
    [source("c", 2), FROM, `${FROM} nothing`],
    [source("", 2), FROM, `${FROM} nothing`],
    [source("x", 8), FROM, `${FROM} nothing`],
    [
      source("x", 8),
      UNKNOWN_PEER.address,
      `${UNKNOWN_PEER.address} coordinate`,
    ],
    [source(""), FROM, `${FROM} coordinate`],
    [
      { ...source("x", 8), sourceAddr: new Uint8Array(16).fill(1) },
      FROM,
      `${FROM} nothing`,
    ],
    // A port of 0 or an address of no known length is none.
    [{ ...source("b", 2), sourcePort: 0 }, FROM, `${FROM} coordinate`],
    [
      { ...source("b"), sourceAddr: new Uint8Array(5), sourcePort: 1 },
      FROM,
      `${FROM} coordinate`,
    ],
  ];
  for (const [ping, from, expected] of cases) {
    const { address, carries } = repliesOf().replyAddress(ping, from);
    assert.equal(`${address} ${carries}`, expected);
  }
});

Deno.test("ReplyLimiter.replyAddress() shortens answers beyond the budget", () => {
  const core = coreWithMembers();
  const { replies } = core;
  const { perSecond, burst } = SWIM_LIMITS.fullReplies.perDestination;
  const isFull = () =>
    replies.replyAddress(source("b", 2), B.address).carries === "gossip";
  assert.equal(countOf(isFull), burst);
  assert.deepEqual(replies.replyAddress(source("b", 2), FROM), {
    address: FROM,
    carries: "nothing",
  }, "nobody else can have more sent to the member");
  core.moment.nowMs = 1_000;
  assert.equal(countOf(isFull), perSecond);
  const { address } = replies.replyAddress(source("b", 2), B.address);
  assert.equal(address, B.address, "the member itself is always answered");
});

Deno.test("ReplyLimiter allows one request of each kind per packet", () => {
  const replies = repliesOf();
  const ask = () => [
    replies.admitPing(FROM),
    replies.admitRelayedPing(FROM, B),
    replies.admitStaleClaim(B.address),
  ];
  replies.beginPacket();
  assert.deepEqual(ask(), [true, true, true]);
  assert.deepEqual(ask(), [false, false, false]);
  replies.beginPacket();
  assert.deepEqual(ask(), [true, true, true]);
});

/** Each in a packet of its own. */
function countPackets(replies: ReplyLimiter, isAllowed: () => boolean): number {
  return countOf(() => {
    replies.beginPacket();
    return isAllowed();
  });
}

Deno.test("ReplyLimiter.admitRelayedPing() has budgets per sender, for unknown peers and in total", () => {
  const { relayedPings, strangerPings } = SWIM_LIMITS;
  let replies = repliesOf();
  const ofOne = () => replies.admitRelayedPing(FROM, B);
  assert.equal(countPackets(replies, ofOne), relayedPings.perDestination.burst);
  let next = 0;
  const ofMany = (target: typeof B) => () =>
    replies.admitRelayedPing(`10.8.0.1:${++next}`, target);
  replies = repliesOf();
  assert.equal(countPackets(replies, ofMany(B)), relayedPings.overAll.burst);
  replies = repliesOf();
  assert.equal(
    countPackets(replies, ofMany(UNKNOWN_PEER)),
    strangerPings.burst,
  );
  assert.equal(countPackets(replies, ofMany({ ...B, name: "c" })), 0);
});

Deno.test("ReplyLimiter.admitStaleClaim() only allows answers to members", () => {
  const replies = repliesOf();
  assert.equal(
    countPackets(replies, () => replies.admitStaleClaim(UNKNOWN_PEER.address)),
    0,
  );
  assert.equal(
    countPackets(replies, () => replies.admitStaleClaim(B.address)),
    SWIM_LIMITS.staleClaims.perDestination.burst,
  );
  const open = repliesOf(NO_SWIM_LIMITS);
  assert.equal(
    countOf(() => open.admitStaleClaim(UNKNOWN_PEER.address)),
    10_000,
  );
});

Deno.test("ReplyLimiter.admitHostReply() has a budget per kind, and a smaller one for unknown peers", () => {
  const replies = repliesOf();
  const kinds = [
    "queryReplies",
    "internalReplies",
    "queryCopies",
    "forwards",
  ] as const;
  for (const kind of kinds) {
    assert.equal(
      countOf(() => replies.admitHostReply(kind, B)),
      SWIM_LIMITS[kind].perDestination.burst,
      kind,
    );
    const { perDestination } = kind === "internalReplies"
      ? SWIM_LIMITS.strangerInternalReplies
      : SWIM_LIMITS.strangerReplies;
    for (const unknownPeer of [UNKNOWN_PEER, { ...UNKNOWN_PEER, name: "b" }]) {
      const count = countOf(() => replies.admitHostReply(kind, unknownPeer));
      assert.ok(count <= perDestination.burst, kind);
    }
  }
});

Deno.test("ReplyLimiter counts each request that it refuses, and no other", () => {
  const requests: ((replies: ReplyLimiter) => boolean)[] = [
    (replies) => replies.admitRelayedPing(FROM, B),
    (replies) => replies.admitStaleClaim(B.address),
    (replies) => replies.admitHostReply("queryReplies", B),
  ];
  for (const request of requests) {
    const { replies, metrics } = coreWithMembers();
    assert.ok(countPackets(replies, () => request(replies)) > 1);
    assert.equal(metrics.repliesRefused.value, 1);
  }
});

Deno.test("an ack carries gossip to a member, but not to an unknown peer", () => {
  for (const [number, hasGossip] of [[1, true], [2, false]] as const) {
    const a = new Driver().know(member(1));
    a.advance(1);
    a.hear(ping({ sourceNode: `m${number}` }), {}, addressOf(number));
    const answer = a.packets.find(({ kinds }) => kinds[0] === "ack");
    assert.equal(answer?.kinds.includes("alive"), hasGossip);
  }
});
