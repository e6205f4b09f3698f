/** A member whose checks have no result yet gets no traffic, but it has not failed. */

import assert from "node:assert/strict";
import { overdueIn, roleSummaries } from "../../lib/views/summary.ts";
import { explainTraffic } from "../../lib/views/traffic_text.ts";
import { formed, shown } from "../tools/views/cluster.ts";
import { testVirtual } from "../tools/virtual/cluster.ts";

const PENDING = { check: "critical:web+no-result" };

Deno.test("restarts that wait for a first result do not make a member flap", () => {
  const after = (tags: Readonly<Record<string, string>>) => {
    const cluster = formed("a b c");
    const list = cluster.open();
    for (let restarts = 0; restarts < 4; restarts++) {
      cluster.set("alive", "c", tags);
      assert.equal(shown(list), "a b c!");
      cluster.advance(2_000);
      cluster.set("alive", "c", {});
      cluster.advance(2_000);
    }
    return shown(list);
  };
  assert.equal(after(PENDING), "a b c");
  assert.equal(after({ check: "critical:web" }), "a b c!");
  assert.equal(
    after({ check: "critical:web", "check.admin": PENDING.check }),
    "a b c!",
    "a check without a result does not excuse one that fails",
  );
});

Deno.test("a role notes a member without a result, and does not warn", () => {
  const cluster = formed("lb");
  cluster.set("alive", "a b", { role: "web" });
  cluster.set("alive", "c", { role: "web", ...PENDING });
  const [web] = roleSummaries(cluster.open().published, new Set());
  assert.deepEqual(
    [web?.level, web?.text, web?.details],
    ["note", "2 of 3 healthy", ["c has no result yet from its check web"]],
  );
});

Deno.test("serf why does not say that a check without a result has failed", () => {
  const explanation = explainTraffic({
    check: {
      name: "web",
      isCritical: true,
      isPending: true,
      output: "",
      since: "",
    },
    traffic: {
      getsTraffic: false,
      obstacle: "check",
      lists: [],
    },
  });
  assert.equal(
    explanation?.detail,
    "gets no traffic: its check web has no result yet",
  );
  assert.match(explanation?.advice ?? "", /^Its agent has just started/);
});

Deno.test("a role warns of a check that has had no result for a minute", () => {
  const cluster = formed("lb");
  const list = cluster.open();
  const levelAfter = (ms: number) => {
    cluster.advance(ms);
    const { published } = list;
    const overdue = new Set(overdueIn(published, cluster.nowMs));
    return roleSummaries(published, new Set(), new Set(), new Map(), overdue)
      .find(({ role }) => role === "web")?.level;
  };
  cluster.set("alive", "a b c", { role: "web" });
  assert.equal(levelAfter(100_000), "ok");
  // Its agent has crashed and returned unnoticed.
  cluster.set("alive", "c", { role: "web", ...PENDING });
  assert.equal(levelAfter(50_000), "note");
  cluster.set("alive", "c", { role: "web", other: "tag", ...PENDING });
  assert.equal(levelAfter(10_000), "warn");
  cluster.set("alive", "c", { role: "web" });
  assert.equal(levelAfter(5_000), "ok");
  cluster.set("alive", "c", { role: "web", ...PENDING });
  assert.equal(levelAfter(5_000), "note");
});

testVirtual(
  "serf doctor warns of a ttl check that nobody reports",
  async (cluster) => {
    const [lb] = await cluster.start(["lb", "w1", "w2"], (name) => ({
      ...(name !== "lb" && { tags: { role: "web" } }),
      ...(name === "w2" && { checks: [{ name: "backup", ttl: "25h" }] }),
    }));
    await cluster.pause(65_000);
    const { code, stdout } = await lb.serf("doctor");
    assert.match(
      stdout,
      /WARN.*w2 still has no result from its\s+check\s+backup/s,
    );
    assert.equal(code, 1);
  },
);
