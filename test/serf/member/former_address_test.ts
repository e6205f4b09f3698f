/** A node that restarts at another address, while members still list its previous process. */

import assert from "node:assert/strict";
import {
  type EngineCluster,
  joined,
  type Node,
} from "../../tools/serf/cluster.ts";

const NAMES = ["a", "b", "c", "d"];
const ROLE = new Map([["role", "web"]]);

function four() {
  const { cluster, nodes } = joined(NAMES);
  const [a, b, c, d] = nodes as [Node, Node, Node, Node];
  return { cluster, others: [a, b, c], a, d };
}

/** Ends a process as a planned restart does: its neighbours see no crash. */
function end(cluster: EngineCluster, node: Node): void {
  cluster.changeAddress(node);
  cluster.crash(node);
}

function setTags(cluster: EngineCluster, node: Node, times: number): void {
  for (let i = 0; i < times; i++) {
    cluster.call(node, (engine, nowMs) => engine.setTags(ROLE, nowMs));
  }
}

function isListed(members: readonly Node[], { name, place }: Node): boolean {
  return members.every(({ engine }) => {
    const { ip, status } = engine.member(name) ?? {};
    return ip === place.ip && status === "alive";
  });
}

/** Passes the packets for the address of `former` to `next`, and lets `former` send none. */
function replace(cluster: EngineCluster, former: Node, next: Node): void {
  former.engine.drain = () => [];
  former.engine.handlePacket = (from, bytes) =>
    cluster.call(
      next,
      (engine, nowMs) => engine.handlePacket(from, bytes, nowMs),
    );
}

const CASES = [
  { what: "an equal incarnation", before: 0, after: 0, votes: true },
  { what: "a lower incarnation", before: 5, after: 0, votes: true },
  { what: "a higher incarnation", before: 0, after: 5, votes: true },
  { what: "no votes on names", before: 0, after: 0, votes: false },
];

for (const { what, before, after, votes } of CASES) {
  const restart = () => {
    const { cluster, others, a, d } = four();
    setTags(cluster, d, before);
    cluster.run(5_000);
    const next = cluster.start("d", { enableNameConflictResolution: votes });
    setTags(cluster, next, after);
    for (const { events } of others) events.length = 0;
    return { cluster, others, a, d, next };
  };

  Deno.test(`a node moves from a former address that leads to it, with ${what}`, () => {
    const { cluster, others, a, d, next } = restart();
    replace(cluster, d, next);
    cluster.finish(next, cluster.join(next, a));
    cluster.runUntil(() => isListed(others, next), 2_000, "it is listed");
    cluster.run(120_000);
    assert.equal(next.engine.state, "alive");
    assert.equal(next.engine.obstacles.namesake, undefined);
    for (const { events } of others) {
      assert.deepEqual(events, [
        "member-leave: d(left)",
        "member-join: d(alive)",
      ]);
    }
  });

  Deno.test(`a node outlasts a former address that is gone, with ${what}`, () => {
    const { cluster, others, a, d, next } = restart();
    end(cluster, d);
    cluster.finish(next, cluster.join(next, a));
    cluster.runUntil(() => isListed(others, next), 20_000, "it is listed");
    cluster.run(120_000);
    assert.equal(next.engine.state, "alive");
    assert.ok(isListed(others, next));
  });
}

Deno.test("a node that became a suspect during its restart does not fail", () => {
  const { cluster, others, a, d } = four();
  d.isUp = false;
  const isSuspect = () =>
    others.every(({ engine }) => engine.swim.member("d")?.state === "suspect");
  cluster.runUntil(isSuspect, 10_000, "it is a suspect");
  const next = cluster.start("d");
  replace(cluster, d, next);
  d.isUp = true;
  cluster.finish(next, cluster.join(next, a));
  cluster.runUntil(() => isListed(others, next), 2_000, "it is listed");
  assert.deepEqual(a.events, [
    "member-leave: d(left)",
    "member-join: d(alive)",
  ]);
});

Deno.test("a namesake that only other members can reach keeps its name", () => {
  const { cluster, others, a, d } = four();
  const clone = cluster.start("d");
  cluster.block(clone, d);
  cluster.block(d, clone);
  cluster.finish(clone, cluster.join(clone, a));
  cluster.runUntil(() => clone.hasStopped, 4_000, "the clone loses");
  cluster.run(60_000);
  assert.ok(isListed(others, d));
  assert.deepEqual(a.events, []);
});

Deno.test("a clone whose own packets for the original stay on its machine loses the vote", () => {
  const { cluster, others, a, d } = four();
  const clone = cluster.start("d");
  const { engine } = d;
  const handlePacket = engine.handlePacket.bind(engine);
  engine.handlePacket = (from, bytes, nowMs) =>
    from.startsWith(`${clone.place.ip}:`)
      ? cluster.call(clone, (own, ms) => own.handlePacket(from, bytes, ms))
      : handlePacket(from, bytes, nowMs);
  cluster.finish(clone, cluster.join(clone, a));
  cluster.runUntil(() => clone.hasStopped, 4_000, "the clone loses");
  cluster.run(60_000);
  assert.ok(isListed(others, d));
  assert.deepEqual(a.events, []);
});

Deno.test("a namesake that answers only over TCP keeps its name", () => {
  const { cluster, a, d } = four();
  d.engine.handlePacket = () => {};
  const clone = cluster.start("d");
  cluster.finish(clone, cluster.join(clone, a));
  cluster.runUntil(() => clone.hasStopped, 4_000, "the clone loses");
});

Deno.test("a namesake that is silent during one vote keeps its name", () => {
  const { cluster, others, a, d } = four();
  const clone = cluster.start("d");
  d.isUp = false;
  cluster.finish(clone, cluster.join(clone, a));
  cluster.run(2_000);
  d.isUp = true;
  cluster.runUntil(() => clone.hasStopped, 60_000, "the clone loses");
  assert.ok(isListed(others, d));
  assert.deepEqual(a.events, []);
});

Deno.test("two namesakes do not mistake each other's pings for their own", () => {
  // Both are new, so their pings have the same sequence number.
  const { cluster, nodes } = joined(["a"]);
  const first = nodes[0] as Node;
  const second = cluster.start("a");
  cluster.finish(second, cluster.join(second, first));
  cluster.run(10_000);
  for (const { log } of [first, second]) {
    assert.match(log.join("\n"), /no quorum in name conflict resolution/);
    assert.doesNotMatch(log.join("\n"), /former address/);
  }
});
