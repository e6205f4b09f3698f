/** Members whose checks fail are lost to a view like those that fail, and kept alike. */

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

Deno.test("if the checks of most members fail one after the other, all come back", () => {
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
    "a* b* c* d* e f | shrink",
    "a* b* c* d* e* f | shrink",
    "a* b* c* d* e* f* | shrink",
  ]);
});

Deno.test("if the checks of most members fail together, the list stays", () => {
  const cluster = webServers();
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a b c d e f", CRITICAL);
  assert.equal(shown(list), "a* b* c* d* e* f* | shrink");
  assert.equal(current(list), "a! b! c! d! e! f!");
  assert.equal(
    list.published.held?.text,
    'retains "a", "b", "c", "d", "e" and 1 more because no server is healthy ' +
      "(check critical), until enough are healthy",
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
  assert.deepEqual([shown(list), admins()], ["a b c d e f", 6]);
});

Deno.test("a hold because of crashes does not bring back a member whose check fails", () => {
  const cluster = webServers();
  const list = cluster.open({ name: "[a-f]" });
  cluster.set("alive", "a", CRITICAL);
  cluster.set("failed", "b c d e");
  assert.equal(shown(list), "a! b* c* d* e* f | shrink");
});
