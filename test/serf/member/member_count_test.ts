import assert from "node:assert/strict";
import type { SerfCore } from "../../../lib/serf/core.ts";
import { MemberCount } from "../../../lib/serf/member/member_count.ts";
import { joined } from "../../tools/serf/cluster.ts";

/** A node that knows three members, the last of which joined at the time 0. */
function node() {
  const asked: string[] = [];
  const wantPushPull = (_: string, address: string) => asked.push(address);
  const core = { nowMs: 0, swim: { liveCount: 3, wantPushPull } };
  const count = new MemberCount(core as unknown as SerfCore);
  count.memberJoined();
  return { core, count, asked };
}

Deno.test("acks carry the number of members from 2 s to 30 s after a join, not after a failure", () => {
  const { core, count } = node();
  const at = (nowMs: number) => (core.nowMs = nowMs, count.announced);
  assert.deepEqual([1_999, 2_000, 30_000, 30_001].map(at), [0, 3, 3, 0]);
  count.memberGone();
  assert.equal(at(35_000), 0);
});

Deno.test("a node asks only a peer that knows more members, once for each join", () => {
  const { core, count, asked } = node();
  core.nowMs = 2_000;
  for (
    const [members, peer] of [[0, "a"], [3, "b"], [4, "c"], [5, "d"]] as const
  ) {
    count.compare(members, peer);
  }
  count.memberJoined();
  core.nowMs = 4_000;
  count.compare(4, "e");
  assert.deepEqual(asked, ["c", "e"]);
});

Deno.test("a node does not ask while members join, leave or fail", () => {
  const { core, count, asked } = node();
  core.nowMs = 1_999;
  count.compare(4, "after a join");
  count.memberGone();
  core.nowMs = 3_998;
  count.compare(4, "after a failure");
  core.nowMs = 3_999;
  count.compare(4, "settled");
  assert.deepEqual(asked, ["settled"]);
});

Deno.test("a member that has missed an arrival learns of it within 10 s", () => {
  const { cluster, nodes: [seed, absent] } = joined([..."abcdefgh"]);
  assert.ok(seed && absent);
  absent.isUp = false;
  const newcomer = cluster.start("newcomer");
  // A ping from the newcomer would also repair it.
  cluster.block(newcomer, absent);
  cluster.join(newcomer, seed);
  cluster.run(2_000);
  absent.isUp = true;
  const isKnown = () => absent.engine.swim.member("newcomer") !== undefined;
  assert.equal(isKnown(), false);
  cluster.runUntil(isKnown, 10_000, "the newcomer is known");
});
