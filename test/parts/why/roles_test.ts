/** What the plug-ins of an agent add to the summaries of roles. */

import assert from "node:assert/strict";
import type { RpcPlugin } from "../../../lib/rpc/protocol.ts";
import { rolesReport } from "../../../lib/parts/why/roles.ts";
import { listSummary, roleText } from "../../../lib/views/summary.ts";
import { FakeCluster } from "../../tools/views/cluster.ts";

function reportWith(status: "alive" | "left", more: Partial<RpcPlugin>) {
  const cluster = new FakeCluster();
  cluster.set("alive", "lb", { role: "lb" });
  cluster.set("alive", "w1", { role: "web", port: "80" });
  const list = cluster.open();
  cluster.set(status, "w1");
  cluster.advance(6_000);
  const { published } = list;
  const { level, roles } = rolesReport(published, [{
    name: "nginx",
    use: "nginx",
    in_step: true,
    members: 1,
    held: null,
    error: null,
    last_change: null,
    traffic: listSummary(published, "", new Set()),
    ...more,
  }]);
  return [
    level,
    ...roles.filter(({ role }) => role === "web").map((web) =>
      `${web.level} ${roleText(web)}`
    ),
  ];
}

Deno.test("a role that has left is down while a balancer depends on it", () => {
  assert.deepEqual(reportWith("left", {}), [
    "fail",
    "fail web: none of 1 healthy, but 1 still gets traffic; w1 has left",
  ]);
});

Deno.test("a role does not look well while its balancer has an error", () => {
  const error = { text: "nginx does not run", since: "" };
  assert.deepEqual(reportWith("alive", { in_step: false, error }), [
    "fail",
    "note web: 1 of 1 healthy; but plug-in nginx is not in step",
  ]);
});

Deno.test("a plug-in that is only applying a change is no problem", () => {
  assert.deepEqual(reportWith("alive", { in_step: false }), [
    "ok",
    "ok web: 1 of 1 gets traffic",
  ]);
});

Deno.test("a plug-in's problem is its role's only if it has no error of its own", () => {
  const cluster = new FakeCluster();
  cluster.set("alive", "lb", { role: "lb" });
  cluster.set("alive", "w1", { role: "web", port: "80" });
  const list = cluster.open();
  cluster.set("alive", "w1", { role: "web", port: "80", check: "critical:x" });
  cluster.advance(6_000);
  const idle = { use: "", members: 1, held: null, last_change: null };
  const well = { ...idle, in_step: true, error: null };
  const traffic = listSummary(list.published, "", new Set());
  const error = { text: "nginx does not run", since: "" };
  const { plugins } = rolesReport(list.published, [
    { ...well, name: "balancer", traffic },
    { ...well, name: "stuck", traffic, in_step: false, error },
    { ...well, name: "keeps", warnings: ['The list retains "w1" because'] },
    { ...well, name: "warns", warnings: ['"w1" has no address'] },
    { ...well, name: "fine" },
  ]);
  assert.deepEqual(
    plugins.filter((each) => each.caused_by_role === "web").map(({ name }) =>
      name
    ),
    ["balancer", "keeps"],
  );
});

Deno.test("a fully drained role is a problem only if a load balancer is left without servers", () => {
  const cluster = new FakeCluster();
  cluster.set("alive", "w1 w2", { role: "web", port: "80", drain: "yes" });
  const { published } = cluster.open();
  assert.equal(rolesReport(published, []).roles[0]?.level, "note");
  const { roles, plugins } = rolesReport(published, [{
    name: "haproxy",
    use: "haproxy",
    members: 2,
    held: null,
    last_change: null,
    in_step: true,
    error: null,
    traffic: listSummary(published, "", new Set()),
  }]);
  assert.deepEqual(
    [roles[0]?.level, plugins[0]?.caused_by_role],
    ["fail", "web"],
  );
});
