/**
 * A cluster that begins formed behaves like one that has formed: the nodes share their tables,
 * but each learns for itself.
 *
 * @slow it checks every invariant among 40 nodes
 */

import assert from "node:assert/strict";
import { disagreements, wrongLists } from "../../lib/sim/check/agreement.ts";
import { Checkers } from "../../lib/sim/check/checkers.ts";
import { Views } from "../../lib/sim/check/views.ts";
import { Cluster } from "../../lib/sim/cluster.ts";
import { MemberPool } from "../../lib/sim/member_pool.ts";
import { SwimRecord } from "../../lib/swim/protocol/member.ts";

const NODES = 40;
const SETTLED = 36;

function formed(seed: number) {
  const cluster = new Cluster({ seed, link: { loss: 0.05 } });
  const nodes = cluster.addNodes(NODES);
  const views = new Views(cluster);
  const checkers = new Checkers(cluster, NODES);
  const settled = nodes.slice(0, SETTLED);
  cluster.startFormed(settled);
  const agree = (withinMs: number) => {
    const isTrue = cluster.runUntil(
      cluster.nowMs + withinMs,
      () => views.wrong === 0,
    );
    assert.ok(isTrue, views.describeWrong(3).join("; "));
  };
  // While the nodes start, the checkers have yet to hear from most of them.
  const violations = () => checkers.violations.filter(({ atMs }) => atMs > 0);
  return { cluster, nodes, settled, views, violations, agree };
}

Deno.test("nodes of a formed cluster know each other, and stay quiet", () => {
  const { cluster, settled, views, violations } = formed(1);
  assert.equal(views.wrong, 0);
  cluster.runUntil(60_000);
  assert.equal(views.wrong + views.falseFailureCount, 0);
  for (const { engine } of settled) {
    assert.equal(engine?.members().length, SETTLED);
    assert.equal(engine?.swim.members().length, SETTLED);
    assert.equal(engine?.stats().get("members"), String(SETTLED));
  }
  assert.deepEqual(violations(), []);
});

Deno.test("a formed cluster goes through joins, leaves, crashes and cuts", () => {
  const { cluster, nodes, settled, views, violations, agree } = formed(2);
  const [first, , second, third] = nodes;
  assert.ok(first && second && third);
  cluster.runUntil(2_000);
  for (const node of nodes.slice(SETTLED)) cluster.start(node, [first]);
  agree(60_000);
  cluster.perform({ kind: "userEvent", node: 5, name: "deploy" });
  assert.ok(
    cluster.runUntil(
      cluster.nowMs + 60_000,
      () => views.delivered("deploy") === NODES,
    ),
  );
  cluster.crash(second);
  cluster.leave(third);
  agree(60_000);
  assert.ok(views.allBelieve(second, "failed"));
  assert.ok(views.allBelieve(third, "left"));
  // Long enough that the members are forgotten by the SWIM layer.
  cluster.runUntil(cluster.nowMs + 120_000);
  cluster.restart(second);
  cluster.restart(third);
  agree(60_000);
  cluster.partition(nodes.map(({ index }) => index % 2));
  cluster.runUntil(cluster.nowMs + 60_000);
  cluster.heal();
  agree(300_000);
  cluster.runUntil(cluster.nowMs + 60_000);
  assert.deepEqual(
    [...disagreements(cluster, 3), ...wrongLists(cluster, 3)],
    [],
  );
  assert.deepEqual(violations(), []);
  assert.ok(settled.every(({ isUp }) => isUp));
});

Deno.test("MemberPool.share() gives nodes one row as long as they know a member alike", () => {
  const pool = new MemberPool();
  const appeared = (incarnation: number) => {
    const name = "web1";
    const [addr, meta, vsn] = [4, 0, 6].map((size) => new Uint8Array(size));
    assert.ok(addr && meta && vsn);
    const node = pool.intern({ name, addr, port: 1, meta, vsn });
    return pool.share(new SwimRecord(node, incarnation));
  };
  const first = appeared(1);
  assert.ok(Object.isFrozen(first));
  assert.equal(appeared(1), first);
  assert.equal(appeared(2).incarnation, 2);
  assert.equal(first.incarnation, 1);
});
