/** The summaries of roles and of a balancer's list, over the real views in virtual time. */

import assert from "node:assert/strict";
import {
  listSummary,
  roleSummaries,
  roleText,
  summaryText,
} from "../../lib/views/summary.ts";
import { FakeCluster } from "../tools/views/cluster.ts";

const WEB = { role: "web", port: "80" };
const CRITICAL = { ...WEB, check: "critical:http" };
const DRAINED = { ...WEB, drain: "yes" };
const UNDEPLOYED = { ...DRAINED, "drain.reason": "rollout v2 did not succeed" };
const ALL = "w1 w2 w3";

/** Three web servers beside members of other roles, after a change. */
function after(change: (cluster: FakeCluster) => void, down: string[] = []) {
  const cluster = new FakeCluster();
  cluster.set("alive", "lb1 lb2", { role: "lb" });
  cluster.set("alive", ALL, WEB);
  const all = cluster.open();
  const web = cluster.open({ tags: new Map([["role", "web"]]) });
  cluster.advance(60_000);
  change(cluster);
  cluster.advance(6_000);
  const list = listSummary(web.published, "", new Set(down));
  return {
    roles: roleSummaries(all.published, new Set(down))
      .map((role) => `${role.level} ${roleText(role)}`),
    list: `${list.level} ${summaryText(list)}`,
  };
}

const CASES: readonly (readonly [(cluster: FakeCluster) => void, string])[] = [
  [
    (c) => c.set("alive", "w2", CRITICAL),
    "warn web: 2 of 3 get traffic; w2 fails its check http",
  ],
  [(c) => c.set("failed", "w2"), "warn web: 2 of 3 get traffic; w2 has failed"],
  [
    (c) => c.set("alive", "w1 w2", CRITICAL),
    "warn web: 1 of 3 gets traffic; w1 and w2 fail their check http",
  ],
  [
    (c) => c.set("failed", "w1 w2"),
    "fail web: 1 of 3 healthy, but 3 still get traffic; w1 and w2 have failed",
  ],
  [
    (c) => c.set("failed", ALL),
    "fail web: none of 3 healthy, but 3 still get traffic; w1, w2 and w3 have failed",
  ],
  [
    (c) =>
      c.set("alive", ALL, {
        ...WEB,
        "port.api": "81",
        "check.api": "critical:db",
      }),
    "warn web: 3 of 3 get traffic; w1, w2 and w3 have a side service that fails its check db",
  ],
  [
    (c) =>
      c.set("alive", ALL, {
        ...CRITICAL,
        "port.api": "81",
        "check.api": "critical:db",
      }),
    "fail web: none of 3 healthy, but 3 still get traffic; w1, w2 and w3 fail their check http",
  ],
  // Without the tag `port`, no service is known to be a side service.
  [
    (c) =>
      c.set("alive", ALL, {
        role: "web",
        "port.api": "81",
        "check.api": "critical:db",
      }),
    "fail web: none of 3 healthy, but 3 still get traffic; w1, w2 and w3 fail their check db",
  ],
  [
    (c) => c.set("alive", "w1", UNDEPLOYED),
    "warn web: 2 of 3 get traffic; w1 is drained after a failed deploy",
  ],
  [
    (c) => c.set("alive", ALL, UNDEPLOYED),
    "fail web: 0 of 3 get traffic; w1, w2 and w3 are drained after a failed deploy",
  ],
  [
    (c) => (c.set("alive", "w1", UNDEPLOYED), c.set("failed", "w1")),
    "warn web: 2 of 3 get traffic; w1 has failed",
  ],
  // What an operator has meant is no alarm.
  [
    (c) => c.set("alive", "w1", { ...DRAINED, "drain.reason": "rollout v2" }),
    "note web: 2 of 3 get traffic; w1 is drained",
  ],
  [
    (c) => (c.set("alive", "w1", UNDEPLOYED), c.set("left", "w1")),
    "ok web: 2 of 2 get traffic; w1 has left",
  ],
  [
    (c) => c.set("alive", "w1", DRAINED),
    "note web: 2 of 3 get traffic; w1 is drained",
  ],
  [
    (c) => c.set("alive", "w1", { ...CRITICAL, ...DRAINED }),
    "note web: 2 of 3 get traffic; w1 is drained",
  ],
  [
    (c) => (c.set("alive", "w1", DRAINED), c.set("failed", "w1")),
    "note web: 2 of 3 get traffic; w1 is drained",
  ],
  [
    (c) => c.set("alive", ALL, DRAINED),
    "note web: 0 of 3 get traffic; w1, w2 and w3 are drained",
  ],
  [
    (c) => c.set("alive", "w1", { role: "web" }),
    "note web: 2 of 3 get traffic; w1 has no port in its tags",
  ],
  [
    (c) => c.set("alive", "w1", { ...WEB, check: "warning:disk" }),
    "note web: 3 of 3 get traffic; w1 has a warning from disk",
  ],
  [
    (c) => c.set("alive", "w1", { ...WEB, backup: "yes" }),
    "ok web: 2 of 3 get traffic; w1 stands by",
  ],
  [
    (c) => c.set("left", "w1 w2"),
    "ok web: 1 of 1 gets traffic; w1 and w2 have left",
  ],
];

Deno.test("roleSummaries() says who gets traffic, and how bad that is", () => {
  for (const [change, wanted] of CASES) {
    const { roles } = after(change);
    assert.deepEqual(
      roles.toSorted(),
      [wanted, "ok lb: 2 of 2 healthy"].sort(),
    );
    assert.ok(wanted.startsWith("ok") || roles[0] === wanted, "worst first");
  }
});

Deno.test("a server that the balancer has down gets no traffic", () => {
  assert.equal(
    after(() => {}, ["w3"]).roles[0],
    "warn web: 2 of 3 get traffic; w3 is DOWN at the balancer",
  );
  assert.match(
    after(() => {}, ALL.split(" ")).list,
    /^fail 0 of 3 get traffic/,
  );
});

Deno.test("a retired role is an alarm only at a balancer that still selects it", () => {
  const now = after((c) => c.set("left", ALL));
  assert.match(now.roles[0] ?? "", /^note web: .* have left$/);
  assert.match(now.list, /^fail none of 3 healthy/);
  const later = after((c) => (c.set("left", ALL), c.advance(600_000)));
  assert.deepEqual(later.roles, ["ok lb: 2 of 2 healthy"]);
  assert.match(later.list, /^fail /);
});

Deno.test("a balancer needs a server with a port", () => {
  assert.match(after((c) => c.set("alive", ALL, DRAINED)).list, /^fail 0 of 3/);
  assert.match(
    after((c) => c.set("alive", ALL, { role: "web" })).list,
    /^fail 0 of 3 .* have no port/,
  );
  assert.equal(
    after((c) => c.set("alive", ALL, { role: "Web" })).list,
    "fail no servers",
  );
});

Deno.test("members without a role are never down as a group", () => {
  const { roles } = after((c) =>
    c.set("alive", "x", { check: "critical:disk" })
  );
  assert.equal(
    roles[0],
    "warn (no role): 0 of 1 healthy; x fails its check disk",
  );
});

Deno.test("an agent that is cut off does not call its lost members healthy", () => {
  const { roles } = after((c) => c.set("failed", `lb2 ${ALL}`));
  assert.match(roles.join("\n"), /^fail web: none of 3 healthy/m);
});

Deno.test("an agent that has just started knows of no broken role", () => {
  const cluster = new FakeCluster({ expect: 3 });
  cluster.set("alive", "w1", WEB);
  const { published } = cluster.open();
  assert.equal(published.held?.by, "cold");
  assert.deepEqual(
    roleSummaries(published, new Set()).map(({ level }) => level),
    ["ok"],
  );
});

Deno.test("a member that has flapped is broken only while it is kept out", () => {
  const flap = (names: string) => (cluster: FakeCluster) => {
    for (let i = 0; i < 3; i++) {
      cluster.set("failed", names);
      cluster.advance(1_000);
      cluster.set("alive", names);
      cluster.advance(1_000);
    }
  };
  assert.equal(
    after(flap("w1")).roles[0],
    "warn web: 2 of 3 get traffic; w1 keeps failing",
  );
  assert.equal(
    after(flap(ALL)).roles[0],
    "note web: 3 of 3 get traffic; w1, w2 and w3 have failed often lately",
  );
});

Deno.test("nothing sends traffic to a dead member without a port", () => {
  const { roles } = after((c) => {
    c.set("alive", "db1", { role: "db" });
    c.set("failed", "db1");
  });
  assert.equal(roles[0], "fail db: 0 of 1 healthy; db1 has failed");
});

Deno.test("a backup is counted when the load balancer has all others down", () => {
  const withBackup = (down: string[]) =>
    after((c) => c.set("alive", "w3", { ...WEB, backup: "yes" }), down).list;
  assert.match(
    withBackup(["w1"]),
    /^warn 1 of 3 gets? traffic; .*w3 stands by/,
  );
  assert.equal(
    withBackup(["w1", "w2"]),
    "warn 1 of 3 gets traffic; w1 and w2 are DOWN at the balancer",
  );
});

Deno.test("a role ends when its last member is forgotten, but its lists keep their last resort", () => {
  const levelsAfter = (
    port: "accepted" | "refused",
    ...steps: readonly (readonly [string, number])[]
  ) => {
    const cluster = new FakeCluster();
    cluster.replies = () => ({ service: port });
    cluster.set("alive", "lb1 lb2", { role: "lb" });
    cluster.set("alive", "w1 w2", WEB);
    const all = cluster.open();
    const web = cluster.open({ tags: new Map([["role", "web"]]) });
    cluster.advance(60_000);
    cluster.set("failed", "w1 w2");
    for (const [forgotten, ms] of steps) {
      if (forgotten !== "") cluster.set("forgotten", forgotten);
      cluster.advance(ms);
    }
    const role = roleSummaries(all.published, new Set()).find(({ role }) =>
      role === "web"
    );
    const { level, kept } = listSummary(web.published, "", new Set());
    assert.deepEqual([level, kept], ["fail", 2], "the list of a load balancer");
    return role?.level;
  };
  const HOUR_MS = 3_600_000;
  assert.equal(
    levelsAfter("refused", ["", HOUR_MS], ["w1 w2", 10_000]),
    undefined,
  );
  assert.equal(levelsAfter("refused", ["", HOUR_MS], ["w1", 10_000]), "fail");
  // A short `reconnect_timeout` does not shorten the alarm.
  assert.equal(levelsAfter("refused", ["w1 w2", 300_000]), "fail");
  assert.equal(levelsAfter("refused", ["w1 w2", HOUR_MS]), undefined);
  // The service still runs, and gets traffic, without an agent.
  assert.equal(levelsAfter("accepted", ["w1 w2", HOUR_MS]), "fail");
});
