/** Whether a member gets traffic: checks, drains, flapping and held lists together. */

import assert from "node:assert/strict";
import { current, type FakeCluster, formed } from "../tools/views/cluster.ts";
import { memberText } from "../../lib/parts/http/member_changes.ts";
import type { StableList } from "../../lib/views/stable_list.ts";

const WEB = { role: "web" };
const CRITICAL = { ...WEB, check: "critical:http" };

/** Five web servers and a database among other members. */
function webServers(): FakeCluster {
  const cluster = formed("x1 x2 x3 x4 x5 x6");
  cluster.set("alive", "a b c d e", WEB);
  cluster.set("alive", "db", { role: "db" });
  cluster.advance(60_000);
  return cluster;
}

/** Who gets traffic according to the JSON of the members as they are. */
function working({ published }: StableList): string {
  return published.current
    .filter((member) => JSON.parse(memberText(member)).gets_work)
    .map(({ name }) => name).join(" ");
}

Deno.test("a member whose check fails gets no traffic, unless all fail with it", () => {
  const cluster = webServers();
  const list = cluster.open({ tags: new Map([["role", "web"]]) });
  const trafficStatusOf = (name: string) =>
    list.trafficStatusOf(name, cluster.nowMs);
  assert.deepEqual(trafficStatusOf("a"), { getsTraffic: true });
  assert.equal(trafficStatusOf("db"), undefined);
  cluster.set("alive", "a", CRITICAL);
  assert.deepEqual(trafficStatusOf("a"), {
    getsTraffic: false,
    obstacle: "check",
  });
  assert.equal(working(list), "b c d e");
  cluster.set("alive", "b c d e", CRITICAL);
  const kept = {
    getsTraffic: true,
    obstacle: "check",
    retained:
      "because no server is healthy (check critical), until at most 30 s after one is healthy",
  };
  assert.deepEqual(trafficStatusOf("a"), kept);
  assert.equal(current(list), "a! b! c! d! e!");
  assert.equal(working(list), "a b c d e");
  const before = list.published;
  cluster.advance(1_000);
  assert.equal(list.published, before, "the list has not changed");
  cluster.advance(600_000);
  assert.deepEqual(trafficStatusOf("a"), kept);
  cluster.set("alive", "e", WEB);
  cluster.advance(30_000);
  assert.deepEqual(trafficStatusOf("a"), {
    getsTraffic: false,
    obstacle: "check",
  });
  assert.equal(working(list), "e");
});

Deno.test("the view, its hold and the status of a member give the same reason", () => {
  const cluster = webServers();
  const list = cluster.open();
  cluster.set("failed", "a b c");
  const reason = "because too few servers are healthy (agent down), " +
    "until 00:12:00 UTC at the latest";
  assert.equal(list.trafficStatusOf("a", cluster.nowMs)?.retained, reason);
  assert.equal(list.published.held?.text, `retains "a", "b", "c" ${reason}`);
  assert.equal(list.published.retainedText, `retains "a", "b", "c" ${reason}`);
});

Deno.test("a member that drains or has failed gets no traffic", () => {
  const cluster = webServers();
  const list = cluster.open();
  const trafficStatusOf = (name: string) =>
    list.trafficStatusOf(name, cluster.nowMs);
  cluster.set("alive", "a", { ...WEB, drain: "yes" });
  cluster.set("failed", "b");
  cluster.set("left", "c");
  assert.deepEqual(trafficStatusOf("a"), {
    getsTraffic: false,
    obstacle: "drain",
  });
  assert.deepEqual(trafficStatusOf("b"), {
    getsTraffic: false,
    obstacle: "gone",
  });
  assert.deepEqual(trafficStatusOf("c"), {
    getsTraffic: false,
    obstacle: "gone",
  });
});

Deno.test("a member that is healthy, but flapped, has a time at which it comes back", () => {
  const cluster = webServers();
  const list = cluster.open();
  for (let i = 0; i < 3; i++) {
    cluster.set("alive", "a", CRITICAL);
    cluster.advance(5_000);
    cluster.set("alive", "a", WEB);
    cluster.advance(5_000);
  }
  const flapping = "failed its checks 3 times within 10 min, " +
    "and stays out until it has been healthy for 1 min";
  assert.deepEqual(list.trafficStatusOf("a", cluster.nowMs), {
    getsTraffic: false,
    obstacle: "flapping",
    flapping,
    returnsMs: cluster.nowMs + 55_000,
  });
  assert.equal(working(list), "b c d db e x1 x2 x3 x4 x5 x6");
  cluster.set("alive", "a", CRITICAL);
  assert.deepEqual(list.trafficStatusOf("a", cluster.nowMs), {
    getsTraffic: false,
    obstacle: "check",
    flapping,
  });
});

Deno.test("a member that failed, and whose checks failed, has both in its reason", () => {
  const cluster = webServers();
  const list = cluster.open();
  for (const status of ["failed", "alive", "failed"] as const) {
    cluster.set(status, "a", status === "alive" ? CRITICAL : WEB);
    cluster.advance(1_000);
    cluster.set("alive", "a", WEB);
    cluster.advance(1_000);
  }
  assert.match(
    list.trafficStatusOf("a", cluster.nowMs)?.flapping ?? "",
    /^failed, or its checks did, 3 times within 10 min, and stays out/,
  );
});
