/** No timer, failure or wave of leaves takes a list to nothing. In virtual time. */

import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import { viewMember } from "../../lib/views/member.ts";
import { withForgotten, withRetained } from "../../lib/views/published.ts";
import type { StableList } from "../../lib/views/stable_list.ts";
import { FORGOTTEN_MAX } from "../../lib/views/member_states.ts";
import {
  servicePortAt,
  trafficByRole,
  type TrafficDecision,
  trafficOf,
} from "../../lib/views/traffic.ts";
import { lastingProblemOf } from "../../lib/views/traffic_text.ts";
import {
  current,
  FakeCluster,
  formed,
  memberNamed,
  RULES,
  shown,
} from "../tools/views/cluster.ts";

const WEB = { role: "web", port: "80" };
const UNHEALTHY = { ...WEB, check: "critical:http" };
const BY_ROLE = { tags: new Map([["role", "web"]]) };
const DAY_MS = 86_400_000;

/** Four web servers, and what a plug-in and a name server at another member make of them. */
class EvictionSite {
  readonly cluster = formed("lb x1 x2 x3 x4");
  readonly web: StableList;
  readonly alive: StableList;
  readonly all: StableList;

  constructor() {
    this.cluster.set("alive", "a b c d", WEB);
    this.web = this.cluster.open(BY_ROLE);
    this.alive = this.cluster.open({ ...BY_ROLE, status: "alive" });
    this.all = this.cluster.open();
    this.cluster.advance(60_000);
  }

  /** Who gets traffic from a plug-in, from one that selects live members, and by the role. */
  get lists(): string[] {
    const byRole = trafficByRole(withForgotten(this.all.published));
    return [servers(this.web), servers(this.alive), active(byRole)];
  }

  /** All readers agree. */
  expect(names: string): void {
    this.cluster.advance(250);
    assert.deepEqual(this.lists, [names, names, names]);
  }
}

function servers({ published }: StableList): string {
  return active(trafficOf(withRetained(published), servicePortAt("")));
}

function active(traffic: readonly TrafficDecision[]): string {
  return traffic.filter(({ state, member }) =>
    state === "active" && member.tags.get("role") === "web"
  )
    .map(({ member }) => member.name).join(" ");
}

Deno.test("a wave of leaves keeps its servers until the first is back", () => {
  const site = new EvictionSite();
  site.cluster.set("leaving", "a b c");
  site.expect("d");
  site.cluster.set("leaving", "d");
  site.expect("a b c d");
  site.cluster.set("left", "a b c d");
  site.expect("a b c d");
  assert.equal(shown(site.web), "a:left b:left c:left d:left");
  assert.equal(shown(site.alive), "");
  assert.deepEqual(site.web.trafficStatusOf("a", 0), {
    getsTraffic: true,
    obstacle: "gone",
    retained: "because no server is healthy (agent left), until one is healthy",
  });
  assert.match(
    lastingProblemOf(site.all.published) ?? "",
    /^retains "a", "b", "c", "d" because/,
  );
  site.cluster.set("alive", "b", UNHEALTHY);
  site.expect("a c d");
  site.cluster.set("alive", "b", WEB);
  site.expect("b");
  assert.equal(lastingProblemOf(site.all.published), undefined);
});

Deno.test("neither the end of a hold nor reaping takes the last-known-good servers", () => {
  const site = new EvictionSite();
  site.cluster.set("failed", "a b c d");
  site.expect("a b c d");
  site.cluster.advance(DAY_MS);
  site.expect("a b c d");
  assert.equal(shown(site.alive), "a* b* c* d* | shrink");
  site.cluster.set("forgotten", "a b c d");
  site.cluster.advance(DAY_MS);
  site.expect("a b c d");
  assert.equal(current(site.all), "lb x1 x2 x3 x4");
  site.cluster.set("alive", "e", WEB);
  site.expect("e");
  assert.equal(site.cluster.engine.memberStates.forgotten.size, 0);
});

Deno.test("servers whose checks all fail keep their traffic after the hold", () => {
  const site = new EvictionSite();
  site.cluster.set("alive", "a b c d", UNHEALTHY);
  site.cluster.advance(DAY_MS);
  site.expect("a b c d");
  assert.equal(shown(site.web), "a! b! c! d!");
});

Deno.test("all readers hold when most members of a role fail", () => {
  const site = new EvictionSite();
  for (const name of ["a", "b", "c"]) site.cluster.set("failed", name);
  site.expect("a b c d");
  site.cluster.advance(600_000);
  site.expect("d");
});

Deno.test("servers that went long before the last ones do not come back", () => {
  const site = new EvictionSite();
  site.cluster.set("left", "a b c");
  site.cluster.advance(3_600_000);
  site.cluster.set("failed", "d");
  site.expect("d");
  site.cluster.set("left", "d");
  site.expect("");
});

Deno.test("an operator can empty a list", () => {
  const orders: Record<string, (site: EvictionSite) => void> = {
    drain: ({ cluster }) =>
      cluster.set("alive", "a b c d", { ...WEB, drain: "yes" }),
    weight: ({ cluster }) =>
      cluster.set("alive", "a b c d", { ...WEB, weight: "0" }),
    "force-leave"({ cluster }) {
      cluster.set("failed", "a b c d");
      cluster.set("left", "a b c d");
    },
    prune({ cluster }) {
      cluster.set("left", "a b c d");
      cluster.set("pruned", "a b c d");
    },
    "force-leave of forgotten members"({ cluster }) {
      cluster.set("left", "a b c d");
      cluster.set("forgotten", "a b c d");
      cluster.engine.evict(["a", "b", "c", "d"], cluster.nowMs);
    },
    release({ cluster, web }) {
      cluster.set("left", "a b c d");
      cluster.engine.release(web, cluster.nowMs);
    },
  };
  for (const [name, order] of Object.entries(orders)) {
    const site = new EvictionSite();
    order(site);
    site.cluster.advance(250);
    assert.deepEqual(site.lists, ["", "", ""], name);
  }
});

Deno.test("a last server loses its traffic when another role takes its address", () => {
  const site = new EvictionSite();
  site.cluster.set("left", "a b c d");
  const db = { ...memberNamed("a", "alive", { role: "db" }), name: "db" };
  site.cluster.engine.handleMembers(
    [["db", viewMember(db, 0)]],
    site.cluster.nowMs,
  );
  site.expect("b c d");
});

Deno.test("a server is dropped at its failure if its successor came first", () => {
  const site = new EvictionSite();
  const successor = { ...memberNamed("a", "alive", UNHEALTHY), name: "n" };
  site.cluster.engine.handleMembers(
    [["n", viewMember(successor, 0)]],
    site.cluster.nowMs,
  );
  site.cluster.set("failed", "a b c d");
  site.expect("b c d");
  assert.equal(site.web.trafficStatusOf("a", 0)?.addressOwner, "n");
});

Deno.test("a list knows the status of a server that the node has forgotten", () => {
  const site = new EvictionSite();
  site.cluster.set("failed", "a b c d");
  site.cluster.set("forgotten", "a b c d");
  assert.equal(site.all.trafficStatusOf("a", 0)?.getsTraffic, true);
  assert.equal(shown(site.alive), "a* b* c* d* | shrink");
});

Deno.test("an agent that has met no other member stays cold", () => {
  const cluster = new FakeCluster({ expect: 4 });
  cluster.set("alive", "lb");
  const list = cluster.open();
  cluster.advance(30 * DAY_MS);
  assert.equal(shown(list), "| cold");
  assert.match(
    lastingProblemOf(list.published) ?? "",
    /^still shows no members/,
  );
  cluster.set("alive", "a");
  cluster.advance(0);
  assert.equal(shown(list), "a lb");
});

Deno.test("an agent that has lost all others holds until one is back", () => {
  const cluster = formed("lb a b c");
  const list = cluster.open();
  cluster.set("failed", "a b c");
  cluster.advance(DAY_MS);
  assert.equal(shown(list), "a* b* c* lb | alone");
  cluster.set("alive", "a");
  cluster.advance(250);
  assert.equal(shown(list), "a b:failed c:failed lb");
});

Deno.test("the servers of the last run are kept after a restart", () => {
  const cluster = new FakeCluster();
  const stored = (name: string) => ({
    ...viewMember(memberNamed(name, "left", WEB), 0),
    outage: {
      atMs: 0,
      isExpired: false,
      port: "answers",
      rules: RULES,
    } as const,
  });
  cluster.engine.restore(["a", "b"].map(stored));
  cluster.set("alive", "lb");
  const list = cluster.open(BY_ROLE);
  cluster.advance(DAY_MS);
  assert.equal(servers(list), "a b");
  cluster.set("alive", "a", { ...WEB, drain: "yes" });
  cluster.advance(250);
  assert.equal(servers(list), "b");
  cluster.set("alive", "b", UNHEALTHY);
  cluster.advance(250);
  assert.equal(servers(list), "b");
});

Deno.test("roles that come and go do not fill the memory", () => {
  const cluster = formed("lb");
  const names = Array.from({ length: FORGOTTEN_MAX + 10 }, (_, i) => `job${i}`);
  for (const name of names) cluster.set("alive", name, { role: name });
  cluster.set("left", names.join(" "));
  cluster.set("forgotten", names.join(" "));
  assert.equal(cluster.engine.memberStates.forgotten.size, FORGOTTEN_MAX);
});

Deno.test("without an operator, no sequence of changes empties a list", async () => {
  const step = fc.record({
    change: fc.constantFrom(
      "healthy",
      "unhealthy",
      "fails",
      "leaves",
      "reaped",
    ),
    names: fc.subarray(["a", "b", "c", "d"], { minLength: 1 }),
    waitMs: fc.constantFrom(0, 100, 1_000, 31_000, 601_000, DAY_MS),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const site = new EvictionSite();
      const { cluster } = site;
      for (const { change, names, waitMs } of steps) {
        for (const name of names) {
          const status = cluster.members.find((each) => each.name === name)
            ?.status;
          if (change === "healthy") cluster.set("alive", name, WEB);
          else if (change === "unhealthy") {
            cluster.set("alive", name, UNHEALTHY);
          } else if (status === "alive" && change !== "reaped") {
            cluster.set(change === "fails" ? "failed" : "left", name);
          } else if (status !== "alive" && change === "reaped") {
            cluster.set("forgotten", name);
          }
          assert.ok(!site.lists.includes(""), `${site.lists}`);
        }
        cluster.advance(waitMs);
        assert.ok(!site.lists.includes(""), `${site.lists}`);
      }
    }),
    { numRuns: 1_000 },
  );
});

Deno.test("live servers that were never healthy get the traffic if no server has a priority tier, until a release", () => {
  const critical = { role: "web", port: "80", check: "critical:http" };
  const cluster = formed("lb x");
  const list = cluster.open({ tags: new Map([["role", "web"]]) });
  const serving = () => {
    cluster.advance(1_000);
    return ["a", "b"].filter((name) =>
      list.trafficStatusOf(name, cluster.nowMs)?.getsTraffic
    ).join(" ");
  };
  cluster.set("alive", "a b", critical);
  assert.equal(serving(), "a b");
  assert.equal(shown(list), "a! b!");
  cluster.set("failed", "a b");
  assert.equal(serving(), "", "they are no last servers");
  cluster.set("alive", "a b");
  assert.equal(serving(), "a b");
  cluster.engine.release(list, cluster.nowMs);
  cluster.set("failed", "a");
  cluster.set("alive", "a b", { ...critical, version: "2" });
  assert.equal(serving(), "");
  cluster.set("alive", "a", { role: "web", port: "80" });
  assert.equal(serving(), "a");
  cluster.set("alive", "a", critical);
  assert.equal(serving(), "a");
  cluster.set("alive", "c", critical);
  cluster.set("forgotten", "c");
  assert.equal(cluster.engine.memberStates.member("c"), undefined);
});
