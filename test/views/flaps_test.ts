/** Members that flap stay out of views until they have been healthy for a while. */

import assert from "node:assert/strict";
import { memberJson } from "../../lib/views/member_json.ts";
import {
  current,
  type FakeCluster,
  formed,
  shown,
} from "../tools/views/cluster.ts";

/** Members fail for 20 s, and are healthy for 20 s. */
function flap(cluster: FakeCluster, names: string, times = 1): void {
  for (let i = 0; i < times; i++) {
    cluster.set("failed", names);
    cluster.advance(20_000);
    cluster.set("alive", names);
    cluster.advance(20_000);
  }
}

Deno.test("a member stays out after its third failure until it is healthy for a minute", () => {
  const cluster = formed("a b c d e");
  const list = cluster.open();
  flap(cluster, "a", 2);
  assert.equal(shown(list), "a b c d e");
  flap(cluster, "a");
  assert.equal(shown(list), "a:failed b c d e");
  assert.equal(current(list), "a b c d e");
  assert.equal(
    list.published.members[0]?.flapping,
    "failed 3 times within 10 min, and stays out until it has been healthy for 1 min",
  );
  const json = () => list.published.members.map(memberJson);
  const before = json();
  flap(cluster, "a", 8);
  assert.deepEqual(json(), before);
  cluster.advance(39_999);
  assert.deepEqual(json(), before);
  cluster.advance(1);
  assert.equal(shown(list), "a b c d e");
  assert.equal(list.published.current, list.published.members);
});

Deno.test("a member that fails again must be healthy for twice as long, up to a maximum", () => {
  const cluster = formed("a b c d e");
  const list = cluster.open();
  flap(cluster, "a", 2);
  for (const minutes of [1, 2, 4, 8, 10, 10]) {
    cluster.set("failed", "a");
    cluster.advance(100);
    cluster.set("alive", "a");
    cluster.advance(minutes * 60_000 - 1);
    assert.equal(shown(list), "a:failed b c d e", `${minutes}`);
    cluster.advance(1);
    assert.equal(shown(list), "a b c d e", `${minutes}`);
  }
});

Deno.test("failing checks count like failures", () => {
  const cluster = formed("a b c d e");
  const list = cluster.open();
  for (let i = 0; i < 3; i++) {
    cluster.set("alive", "a", { check: "critical:http" });
    cluster.advance(5_000);
    cluster.set("alive", "a", {});
    cluster.advance(5_000);
  }
  assert.equal(shown(list), "a! b c d e");
  cluster.advance(55_000);
  assert.equal(shown(list), "a b c d e");
});

Deno.test("a deploy that restarts a member properly is no flapping", () => {
  const cluster = formed("a b c d e");
  const list = cluster.open();
  for (let i = 0; i < 5; i++) {
    for (const status of ["leaving", "left", "alive"] as const) {
      cluster.set(status, "a");
      cluster.advance(1_000);
    }
    cluster.set("alive", "b", { drain: "yes" });
    cluster.set("failed", "b");
    cluster.advance(1_000);
    cluster.set("alive", "b", {});
    cluster.advance(1_000);
    assert.equal(shown(list), "a b c d e");
  }
});

Deno.test("a member that leaves has no past", () => {
  const cluster = formed("a b c d e");
  const list = cluster.open();
  flap(cluster, "a", 3);
  cluster.set("left", "a");
  assert.equal(shown(list), "a:left b c d e");
  cluster.set("alive", "a");
  cluster.advance(250);
  assert.equal(shown(list), "a b c d e");
});

Deno.test("if most members of a role flap, none of them stays out", () => {
  const cluster = formed("x1 x2 x3 x4 x5 x6 x7");
  cluster.set("alive", "a b c", { role: "web" });
  cluster.advance(60_000);
  const list = cluster.open({ name: "[a-c]" });
  for (let i = 0; i < 6; i++) {
    const name = i % 2 === 0 ? "a" : "b";
    cluster.set("failed", name);
    cluster.advance(5_000);
    cluster.set("alive", name);
    cluster.advance(5_000);
    if (i === 4) assert.equal(shown(list), "a:failed b c");
  }
  assert.equal(shown(list), "a b c");
  const lone = cluster.open({ name: "x1" });
  flap(cluster, "x1 x2 x3 x4", 3);
  assert.equal(shown(lone), "x1");
});

Deno.test("a release lets members in that flapped, until they fail again", () => {
  const cluster = formed("a b c d e");
  const list = cluster.open();
  const other = cluster.open();
  flap(cluster, "a", 3);
  cluster.engine.release(list, cluster.nowMs);
  assert.equal(shown(list), "a b c d e");
  assert.equal(shown(other), "a b c d e");
  cluster.advance(1_000);
  flap(cluster, "a");
  assert.equal(shown(list), "a:failed b c d e");
});

Deno.test("with flap_failures 0, every member returns", () => {
  const cluster = formed("a b c d e", { viewFlapFailures: 0 });
  const list = cluster.open();
  flap(cluster, "a", 9);
  assert.equal(shown(list), "a b c d e");
});

Deno.test("a drain ends the wait of a member that flapped, until it fails again", () => {
  const critical = { check: "critical:http" };
  // The tag of the check may disappear before the drain ends, or after it.
  for (const last of [{ drain: "yes" }, critical]) {
    const cluster = formed("a b c d e");
    const list = cluster.open();
    flap(cluster, "a", 3);
    for (const tags of [critical, { ...critical, drain: "yes" }, last, {}]) {
      cluster.set("alive", "a", tags);
      cluster.advance(1_000);
    }
    assert.equal(shown(list), "a b c d e");
    // The deploy has not fixed it.
    flap(cluster, "a");
    assert.equal(shown(list), "a:failed b c d e");
    cluster.advance(40_000);
    assert.equal(shown(list), "a b c d e");
  }
});
