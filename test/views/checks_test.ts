/** A critical check takes a member out, unless no member is healthy, or none was a moment ago. */

import assert from "node:assert/strict";
import { acceptsTraffic } from "../../lib/views/member.ts";
import { servicePortAt, trafficOf } from "../../lib/views/traffic.ts";
import { current, FakeCluster, formed, shown } from "../tools/views/cluster.ts";

const WEB = { role: "web" };
const CRITICAL = { ...WEB, check: "critical:http" };

/** Six web servers in a cluster of twenty. */
function webServers(): FakeCluster {
  const cluster = formed("x1 x2 x3 x4 x5 x6 x7 x8 x9 y1 y2 y3 y4 y5");
  cluster.set("alive", "a b c d e f", WEB);
  cluster.advance(60_000);
  return cluster;
}

Deno.test("a critical check takes a member out immediately, a warning does not", () => {
  const cluster = webServers();
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a", { ...WEB, check: "warning:disk" });
  cluster.advance(1_000);
  assert.ok(acceptsTraffic(list.published.members[0] as never));
  cluster.set("alive", "b", CRITICAL);
  assert.equal(shown(list), "a b! c d e f");
  cluster.set("alive", "b", WEB);
  assert.equal(shown(list), "a b! c d e f");
  cluster.advance(250);
  assert.equal(shown(list), "a b c d e f");
});

Deno.test("if checks fail one after the other, the members stay out until none is healthy", () => {
  const cluster = webServers();
  const list = cluster.open({ name: "[a-f]" });
  const lists = ["a", "b", "c", "d", "e", "f"].map((name) => {
    cluster.set("alive", name, CRITICAL);
    cluster.advance(1_000);
    return shown(list);
  });
  assert.deepEqual(lists, [
    "a! b c d e f",
    "a! b! c d e f",
    "a! b! c! d e f",
    "a! b! c! d! e f",
    "a! b! c! d! e! f",
    "a* b* c* d* e* f* | shrink",
  ]);
});

Deno.test("if the checks of all members fail together, the list stays", () => {
  const cluster = webServers();
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a b c d e f", CRITICAL);
  assert.equal(shown(list), "a* b* c* d* e* f* | shrink");
  assert.equal(current(list), "a! b! c! d! e! f!");
  assert.equal(
    list.published.held?.text,
    'retains "a", "b", "c", "d", "e" and 1 more because no server is healthy ' +
      "(check critical), until at most 30 s after one is healthy",
  );
  cluster.set("alive", "a b c", WEB);
  cluster.advance(250);
  assert.equal(shown(list), "a b c d! e! f!");
});

Deno.test("a view of all members derives priority tiers from the checks of each role", () => {
  const cluster = webServers();
  const all = cluster.open();
  const web = () => shown(all).split(" ").slice(0, 6).join(" ");
  cluster.set("alive", "a b c", CRITICAL);
  assert.equal(web(), "a! b! c! d e f");
  assert.doesNotMatch(shown(all), /shrink/);
  cluster.advance(5_000);
  cluster.set("alive", "d e f", CRITICAL);
  assert.equal(web(), "a* b* c* d* e* f*");
  assert.equal(all.published.held?.by, "shrink");
  // Other members are not concerned.
  cluster.set("failed", "x1 x2");
  assert.match(shown(all), / x1:failed x2:failed x3 /);
  cluster.advance(600_000);
  assert.equal(web(), "a! b! c! d! e! f!");
});

Deno.test("members that crash while their failing checks are held back stay in the list", () => {
  const cluster = webServers();
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a b c d e f", CRITICAL);
  cluster.advance(20_000);
  for (const name of ["a", "b", "c", "d", "e"]) {
    cluster.set("failed", name);
    cluster.advance(10_000);
  }
  assert.equal(shown(list), "a* b* c* d* e* f* | shrink");
});

Deno.test("a failing check does not make an agent think that it is cut off", () => {
  const cluster = formed("a b c d e");
  const list = cluster.open({ name: "a" });
  cluster.set("alive", "b c d e", { check: "critical:http" });
  cluster.set("alive", "a", { drain: "yes" });
  cluster.set("failed", "a");
  assert.equal(shown(list), "a:failed");
});

Deno.test("the checks of one service set the priority tiers in the server lists of that service", () => {
  const cluster = webServers();
  const tags = { ...WEB, "port.admin": "9100" };
  cluster.set("alive", "a b c d e f", tags);
  const list = cluster.open({ name: "[a-f]" });
  const admins = () =>
    trafficOf(list.published.members, servicePortAt("admin"))
      .filter(({ state }) => state === "active").length;
  const failing = { ...tags, "check.admin": "critical:login" };
  cluster.set("alive", "a", failing);
  assert.deepEqual([shown(list), admins()], ["a b c d e f", 5]);
  cluster.set("alive", "b c d", failing);
  assert.deepEqual([shown(list), admins()], ["a b c d e f", 2]);
  cluster.set("alive", "e f", failing);
  cluster.advance(1_000);
  assert.equal(admins(), 6);
  cluster.set("alive", "a", tags);
  cluster.advance(29_999);
  assert.equal(admins(), 6);
  cluster.advance(1);
  assert.equal(admins(), 1);
});

Deno.test("a hold because of crashes does not bring back a member whose check fails", () => {
  const cluster = webServers();
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a", CRITICAL);
  cluster.set("failed", "b c d e");
  assert.equal(shown(list), "a! b* c* d* e* f | shrink");
});

const ALL = "a b c d e f";
const SIDE = { check: "critical:http", "check.admin": "critical:login" };

/** Seconds to wait, or a change: the names, their tags, and their status unless it is `alive`. */
type Step = number | [string, Record<string, string>, "failed"?];

/** What happens to the six servers, and which get traffic in the end. */
const RECOVERIES: Record<string, readonly [Step[], string]> = {
  "the others keep their traffic": [[[ALL, CRITICAL], 5, ["a", WEB], 29], ALL],
  "30 s pass": [[[ALL, CRITICAL], 5, ["a", WEB], 30], "a"],
  "the outage was long": [[[ALL, CRITICAL], 9_000, ["a", WEB], 29], ALL],
  "a second server does not prolong the time": [
    [[ALL, CRITICAL], 5, ["a", WEB], 20, ["b", WEB], 10],
    "a b",
  ],
  "half are healthy": [[[ALL, CRITICAL], 5, ["a b c", WEB], 1], "a b c"],
  "the first server is new": [[[ALL, CRITICAL], 5, ["g", WEB], 1], `${ALL} g`],
  "the first server fails again": [
    [[ALL, CRITICAL], 5, ["a", WEB], 2, ["b", WEB], 2, ["a", CRITICAL]],
    "b c d e f",
  ],
  "a second outage has its own 30 s": [
    [[ALL, CRITICAL], 5, ["a", WEB], 5, ["a", CRITICAL], 5, ["a", WEB], 29],
    ALL,
  ],
  "a side service follows": [
    [
      [ALL, { ...WEB, ...SIDE }],
      5,
      ["a", { ...WEB, "check.admin": SIDE["check.admin"] }],
      5,
      ["a", WEB],
      1,
    ],
    ALL,
  ],
  "a server that had no traffic gets none": [
    [["f", CRITICAL], 700, ["a b c d e", CRITICAL], 5, ["a", WEB], 1],
    "a b c d e",
  ],
  "a critical server's agent crashes": [
    [[ALL, CRITICAL], 5, ["a", WEB], 1, ["b", CRITICAL, "failed"]],
    "a c d e f",
  ],
  "a server was healthy all the time": [
    [["b c d e f", CRITICAL], 5, ["b", WEB], 5, ["a", CRITICAL]],
    "b",
  ],
  "the healthy servers are drained in turn": [
    [
      ["c d e f", CRITICAL],
      5,
      ["a", { ...WEB, drain: "yes" }],
      5,
      ["a", WEB],
      5,
      ["b", { ...WEB, drain: "yes" }],
      5,
      ["b", WEB],
      1,
    ],
    "a b",
  ],
};

for (const [what, [steps, wanted]] of Object.entries(RECOVERIES)) {
  Deno.test(`after a recovery: ${what}`, () => {
    const cluster = webServers();
    const lists = [cluster.open({ name: "[a-g]" }), cluster.open()];
    for (const step of steps) {
      if (typeof step === "number") cluster.advance(step * 1_000);
      else cluster.set(step[2] ?? "alive", step[0], step[1]);
    }
    for (const { published } of [...lists, cluster.open()]) {
      const web = published.members.filter(({ tags }) => tags.has("role"));
      const byFlag = web.filter((each) =>
        each.getsTraffic ?? acceptsTraffic(each)
      );
      const byPolicy = trafficOf(web).filter(({ state }) => state === "active");
      assert.equal(byFlag.map(({ name }) => name).join(" "), wanted);
      assert.equal(byPolicy.map(({ member }) => member.name).join(" "), wanted);
    }
  });
}

Deno.test("a part of a role has its own 30 s, and its hold says when they end", () => {
  const cluster = webServers();
  const [part, role] = [
    cluster.open({ name: "[a-c]" }),
    cluster.open({ name: "[a-f]" }),
  ];
  cluster.set("alive", "a b c d e", CRITICAL);
  cluster.advance(5_000);
  cluster.set("alive", "a", WEB);
  const untilMs = cluster.nowMs + 30_000;
  cluster.advance(250);
  assert.deepEqual(
    [shown(part), shown(role)],
    ["a b* c* | shrink", "a b! c! d! e! f"],
  );
  assert.equal(part.published.held?.untilMs, untilMs);
  assert.equal(
    part.published.held.text,
    'retains "b", "c" because too few servers are healthy (check critical), until 00:02:35 UTC at the latest',
  );
});

Deno.test("a backup that has served meanwhile does not leave the first server alone", () => {
  const cluster = webServers();
  cluster.set("alive", "f", { ...WEB, backup: "yes" });
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a b c d e", CRITICAL);
  cluster.advance(60_000);
  assert.equal(shown(list), "a! b! c! d! e! f");
  cluster.set("alive", "a", WEB);
  cluster.advance(1_000);
  assert.match(shown(list), /^a b\* c\* d\* e\* /);
  cluster.advance(30_000);
  assert.match(shown(list), /^a b! c! d! e! /);
});

Deno.test("servers that were broken for long take no traffic from a backup's successor", () => {
  const cluster = webServers();
  cluster.set("alive", "f", { ...WEB, backup: "yes" });
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a b c d e", CRITICAL);
  cluster.advance(660_000);
  cluster.set("alive", "a", WEB);
  cluster.advance(1_000);
  const active = trafficOf(list.published.members)
    .filter(({ state }) => state === "active");
  assert.deepEqual(active.map(({ member }) => member.name), ["a"]);
});

Deno.test("checks without a result, as after restarts of most agents, do not overload the rest", () => {
  const cluster = webServers();
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a", CRITICAL);
  cluster.set("alive", "b c d e", { ...WEB, check: "critical:jobs+no-result" });
  cluster.advance(1_000);
  assert.equal(shown(list), "a! b* c* d* e* f | shrink");
});
