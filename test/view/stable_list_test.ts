/** The rules of stabilising, one by one; `lib/views/stable_list.ts` states them. */

import assert from "node:assert/strict";
import { current, FakeCluster, formed, shown } from "../tools/view/cluster.ts";

Deno.test("a burst of joins is one change, after a quiet moment", () => {
  const cluster = formed("a");
  const list = cluster.open();
  assert.equal(list.published.index, "e1-1");
  for (const name of ["b", "c", "d"]) {
    cluster.set("alive", name);
    cluster.advance(200);
  }
  assert.equal(shown(list), "a");
  cluster.advance(50);
  assert.equal(shown(list), "a b c d");
  assert.equal(list.published.index, "e1-2");
});

Deno.test("joins without a pause are published after the longest wait", () => {
  const cluster = formed("a");
  const list = cluster.open();
  for (let i = 0; i < 49; i++) {
    cluster.set("alive", `b${i}`);
    cluster.advance(100);
  }
  assert.equal(shown(list), "a");
  cluster.advance(100);
  assert.equal(list.published.members.length, 50);
});

Deno.test("leaves, drains, failures and forgotten members are published immediately", () => {
  const cluster = formed("a b c d e f");
  const list = cluster.open();
  cluster.set("leaving", "a");
  assert.equal(shown(list), "a:leaving b c d e f");
  cluster.set("left", "a");
  assert.equal(shown(list), "a:left b c d e f");
  cluster.set("alive", "b", { drain: "yes" });
  assert.equal(list.published.members[1]?.service.isDraining, true);
  cluster.set("failed", "c");
  assert.equal(shown(list), "a:left b c:failed d e f");
  cluster.set("forgotten", "a");
  assert.equal(shown(list), "b c:failed d e f");
  assert.equal(list.published.index, "e1-6");
});

Deno.test("a member that returns is published after a quiet moment", () => {
  const cluster = formed("a b c");
  const list = cluster.open();
  cluster.set("failed", "b");
  const sinceMs = cluster.nowMs;
  assert.equal(list.published.members[1]?.sinceMs, sinceMs);
  cluster.advance(1_000);
  cluster.set("alive", "b");
  assert.equal(shown(list), "a b:failed c");
  cluster.advance(250);
  assert.equal(shown(list), "a b c");
  assert.equal(list.published.members[1]?.sinceMs, sinceMs + 1_000);
});

Deno.test("shrink: more than half of the members failing together are held back", () => {
  // Most of the cluster is in no view, so the agent is not alone.
  const cluster = formed("a b c d e x1 x2 x3 x4 x5 x6");
  const list = cluster.open({ name: "[a-e]" });
  cluster.set("failed", "a b");
  assert.equal(shown(list), "a:failed b:failed c d e");
  cluster.advance(10_000);
  cluster.set("failed", "c");
  assert.equal(shown(list), "a:failed b:failed c* d e | shrink");
  const sinceMs = cluster.nowMs;
  assert.deepEqual(list.published.held, {
    by: "shrink",
    sinceMs,
    untilMs: sinceMs + 600_000,
    text: "3 of 5 members failed within 30 s",
  });
});

Deno.test("a held list does not shrink further when the window has passed", () => {
  const cluster = formed("a b c d e x1 x2 x3 x4 x5 x6");
  const list = cluster.open({ name: "[a-e]" });
  cluster.set("failed", "a b");
  cluster.set("failed", "c");
  cluster.advance(100_000);
  cluster.set("failed", "d");
  assert.equal(shown(list), "a:failed b:failed c* d* e | shrink");
  assert.equal(list.published.held?.text, "4 of 5 members failed");
});

Deno.test("a held list has the members as they are beside it, and current numbers", () => {
  const cluster = formed("a b c d e");
  const list = cluster.open();
  const failed = cluster.open({ status: "failed" });
  assert.equal(list.published.current, list.published.members);
  cluster.set("failed", "a b c");
  cluster.advance(10_000);
  const sinceMs = list.published.held?.sinceMs;
  cluster.set("failed", "d");
  assert.equal(shown(list), "a* b* c* d* e | alone");
  assert.equal(current(list), "a:failed b:failed c:failed d:failed e");
  assert.equal(shown(failed), "| alone");
  assert.equal(current(failed), "a:failed b:failed c:failed d:failed");
  assert.match(list.published.held?.text ?? "", /^this agent lost 4 of 5 /);
  assert.equal(list.published.held?.sinceMs, sinceMs);
  cluster.set("alive", "a b c");
  cluster.advance(250);
  assert.equal(shown(list), "a b c d:failed e");
  assert.equal(list.published.current, list.published.members);
});

Deno.test("failures far apart are not held back", () => {
  const cluster = formed("a b c d e x1 x2 x3 x4 x5 x6");
  const list = cluster.open({ name: "[a-e]" });
  for (const name of ["a", "b", "c"]) {
    cluster.set("failed", name);
    cluster.advance(31_000);
  }
  assert.equal(shown(list), "a:failed b:failed c:failed d e");
});

Deno.test("a hold ends when enough members have returned", () => {
  const cluster = formed("a b c d e x1 x2 x3 x4 x5 x6");
  const list = cluster.open({ name: "[a-e]" });
  cluster.set("failed", "a b c d");
  assert.equal(shown(list), "a* b* c* d* e | shrink");
  cluster.set("alive", "a");
  cluster.advance(1_000);
  assert.equal(shown(list), "a b* c* d* e | shrink");
  cluster.set("alive", "b");
  cluster.advance(1_000);
  assert.equal(shown(list), "a b c:failed d:failed e");
});

Deno.test("a hold ends after `hold`, and the rest is the new whole", () => {
  const cluster = formed("a b c d e f g h i x1 x2 x3 x4 x5 x6 x7 x8 x9");
  const list = cluster.open({ name: "[a-i]" });
  cluster.set("failed", "a b c d e f");
  cluster.advance(599_999);
  assert.equal(shown(list), "a* b* c* d* e* f* g h i | shrink");
  cluster.advance(1);
  const failed = "a:failed b:failed c:failed d:failed e:failed f:failed";
  assert.equal(shown(list), `${failed} g h i`);
  cluster.advance(1);
  cluster.set("failed", "g");
  assert.equal(shown(list), `${failed} g:failed h i`);
  cluster.set("failed", "h");
  assert.equal(shown(list), `${failed} g:failed h* i | shrink`);
});

Deno.test("a hold ends when it is released", () => {
  const cluster = formed("a b c");
  const list = cluster.open();
  cluster.set("failed", "b c");
  assert.equal(shown(list), "a b* c* | alone");
  list.release(cluster.nowMs);
  assert.equal(shown(list), "a b:failed c:failed");
});

Deno.test("members that leave during a hold are published as left", () => {
  const cluster = formed("a b c d");
  const list = cluster.open();
  cluster.set("failed", "b c d");
  assert.equal(shown(list), "a b* c* d* | alone");
  cluster.set("left", "b");
  assert.equal(shown(list), "a b:left c* d* | alone");
  cluster.set("forgotten", "c");
  assert.equal(shown(list), "a b:left d:failed");
});

Deno.test("alone: an agent that loses the others one by one holds all views", () => {
  const cluster = formed("a b c d e f g h me");
  const all = cluster.open();
  const two = cluster.open({ name: "g|^h" });
  for (const name of ["a", "b", "c", "d"]) {
    cluster.set("failed", name);
    cluster.advance(40_000);
  }
  assert.equal(shown(all), "a:failed b:failed c:failed d:failed e f g h me");
  cluster.set("failed", "e");
  assert.equal(
    shown(all),
    "a:failed b:failed c:failed d:failed e* f g h me | alone",
  );
  assert.match(all.published.held?.text ?? "", /^this agent lost 5 of 9/);
  assert.equal(shown(two), "g h");
  cluster.set("failed", "g");
  assert.equal(shown(two), "g* h | alone");
});

Deno.test("draining members may fail", () => {
  const cluster = formed("a b c d");
  const list = cluster.open();
  cluster.set("alive", "b c d", { drain: "yes" });
  cluster.set("failed", "b c d");
  assert.equal(shown(list), "a b:failed c:failed d:failed");
});

Deno.test("a view of the alive members keeps those whose failure is held back", () => {
  const cluster = formed("a b c d");
  const list = cluster.open({ status: "alive" });
  cluster.set("failed", "b");
  assert.equal(shown(list), "a c d");
  cluster.set("failed", "c d");
  assert.equal(shown(list), "a c* d* | alone");
});

Deno.test("cold: nothing is published before enough members are alive", () => {
  const cluster = new FakeCluster({ expect: 3 });
  cluster.set("alive", "a b");
  const list = cluster.open();
  assert.equal(shown(list), "| cold");
  assert.equal(current(list), "a b");
  cluster.set("failed", "b");
  cluster.advance(10_000);
  assert.equal(shown(list), "| cold");
  assert.equal(current(list), "a b:failed");
  cluster.set("alive", "b c");
  cluster.advance(100);
  cluster.set("alive", "d");
  assert.equal(shown(list), "| cold");
  cluster.advance(250);
  assert.equal(shown(list), "a b c d");
  assert.equal(list.published.index, "e1-3");
});

Deno.test("cold: the members must still be there when the first list is published", () => {
  const cluster = new FakeCluster({ expect: 3 });
  cluster.set("alive", "a");
  const list = cluster.open();
  cluster.set("alive", "b c d");
  cluster.advance(200);
  cluster.set("failed", "c d");
  cluster.advance(10_000);
  assert.equal(shown(list), "| cold");
  cluster.set("alive", "c");
  cluster.advance(250);
  assert.equal(shown(list), "a b c d:failed");
});

Deno.test("a cold view that has met some is published after `hold`, or when it is released", () => {
  const cluster = new FakeCluster({ expect: 3 });
  cluster.set("alive", "a b");
  const [list, released] = [cluster.open(), cluster.open()];
  released.release(cluster.nowMs);
  assert.equal(shown(released), "a b");
  cluster.advance(599_999);
  assert.equal(shown(list), "| cold");
  cluster.advance(1);
  assert.equal(shown(list), "a b");
});

Deno.test("a view opened during an incident shows what an older one shows", () => {
  const cluster = formed("a b c d e f g h i j");
  const old = cluster.open();
  for (const names of ["a b", "c d", "e", "f g h"]) {
    cluster.set("failed", names);
    cluster.advance(1_000);
  }
  const young = cluster.open();
  assert.equal(shown(young), shown(old));
  assert.deepEqual(young.published.held, old.published.held);
  assert.equal(young.published.index, "e2-1");
  cluster.advance(700_000);
  assert.equal(young.published.held, undefined);
  assert.equal(shown(young), shown(old));
  assert.equal(shown(cluster.open()), shown(old));
});

Deno.test("the index counts only changes that this view shows", () => {
  const cluster = formed("web1 web2 db1 db2");
  const web = cluster.open({ name: "web.*" });
  cluster.set("failed", "db1");
  cluster.set("alive", "db3");
  cluster.advance(10_000);
  assert.equal(web.published.index, "e1-1");
  cluster.set("alive", "web1", { weight: "3" });
  cluster.advance(10_000);
  assert.equal(web.published.index, "e1-2");
});
