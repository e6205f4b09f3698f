/** A restarted node lists the members of its snapshot that it does not meet again. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { UNKNOWN_TAGS } from "../../../lib/serf/member/member.ts";
import { EngineCluster, type Node } from "../../tools/serf/cluster.ts";
import { readText } from "../../tools/serf/snapshots.ts";

const MINUTE_MS = 60_000;
const WORKER = new Map([["role", "worker"], ["__proto__", 'a "b"\nleave']]);

/** The member `dead` has failed ten minutes ago, and `us`, which has a snapshot, has just crashed. */
function afterFailure(): { cluster: EngineCluster; peer: Node; us: Node } {
  const cluster = new EngineCluster({ hasWallClock: true });
  const peer = cluster.start("peer");
  const us = cluster.start("us", { snapshot: { restored: readText("") } });
  const dead = cluster.start("dead", { tags: new Map([["role", "new"]]) });
  for (const node of [us, dead]) cluster.finish(node, cluster.join(node, peer));
  cluster.settle();
  cluster.call(dead, (engine, nowMs) => engine.setTags(WORKER, nowMs));
  cluster.run(5_000);
  cluster.crash(dead);
  cluster.run(10 * MINUTE_MS);
  cluster.crash(us);
  return { cluster, peer, us };
}

function forceLeave(cluster: EngineCluster, at: Node, prune: boolean): void {
  cluster.call(
    at,
    (engine, nowMs) => engine.forceLeave("dead", { prune }, nowMs),
  );
  cluster.run(10_000);
}

Deno.test("a member that only the snapshot knows is listed as failed, with its last tags", () => {
  const { cluster, us } = afterFailure();
  const again = cluster.revive(us);
  assert.deepEqual(again.statuses(), ["us: alive"], "before it has rejoined");
  cluster.run(5_000);
  assert.deepEqual(again.statuses(), [
    "dead: failed",
    "peer: alive",
    "us: alive",
  ]);
  assert.deepEqual(again.engine.member("dead")?.tags, WORKER);
  const goneForMs = again.engine.goneForMs("dead", cluster.nowMs) ?? 0;
  assert.equal(Math.round(goneForMs / MINUTE_MS), 10);
  assert.equal(again.engine.metMember("dead"), undefined);
});

Deno.test("it is reaped `reconnect_timeout` after its failure, without an event", () => {
  const { cluster, us } = afterFailure();
  const again = cluster.revive(us, {
    serf: { reconnectTimeoutMs: 15 * MINUTE_MS },
  });
  cluster.run(4 * MINUTE_MS);
  assert.equal(again.engine.member("dead")?.status, "failed");
  cluster.run(2 * MINUTE_MS);
  assert.deepEqual(again.statuses(), ["peer: alive", "us: alive"]);
  assert.equal(readText(again.disk).failed.size, 0);
  assert.deepEqual(again.events.filter((line) => line.includes("dead")), []);
});

for (const prune of [false, true]) {
  for (const when of ["at this node", "elsewhere", "while this node is down"]) {
    Deno.test(`a forced leave ${when} removes it (prune: ${prune})`, () => {
      const { cluster, peer, us } = afterFailure();
      if (when === "while this node is down") forceLeave(cluster, peer, prune);
      const again = cluster.revive(us);
      cluster.run(5_000);
      if (when === "at this node") forceLeave(cluster, again, prune);
      if (when === "elsewhere") forceLeave(cluster, peer, prune);
      cluster.run(90_000);
      assert.deepEqual(again.statuses(), ["peer: alive", "us: alive"]);
      assert.equal(readText(again.disk).failed.size, 0);
      assert.notEqual(peer.engine.member("dead")?.status, "failed");
    });
  }
}

Deno.test("a snapshot of an earlier release gives members with unknown tags", () => {
  const { cluster, us } = afterFailure();
  const disk = utf8Bytes(us.disk.replaceAll(/^# details: .*\n/gm, ""));
  const again = cluster.revive(us, { disk });
  cluster.run(5_000);
  const { status, tags } = again.engine.member("dead") ?? {};
  assert.equal(status, "failed");
  assert.equal(tags, UNKNOWN_TAGS);
  const { details } = readText(again.disk);
  assert.equal(details?.get("dead")?.tags, UNKNOWN_TAGS, "at the next start");
  assert.notEqual(details?.get("peer")?.tags, UNKNOWN_TAGS);
});

Deno.test("the snapshot says once an hour that the node is in its cluster, also after a leave", () => {
  const { cluster, us } = afterFailure();
  const again = cluster.revive(us);
  cluster.run(150 * MINUTE_MS);
  assert.equal(again.disk.match(/^# ran: \d+$/gm)?.length, 3);
  const { ranMs } = readText(again.disk);
  assert.ok(ranMs !== undefined);
  assert.equal(readText(`${again.disk}leave\n# ran: soon\n`).ranMs, ranMs);
});

Deno.test("readSnapshot() uses only the details directly after a member's last line", () => {
  const member = "alive: a 1.1.1.1:1\n";
  const details = '# details: {"tags":{"role":"web"}}\n';
  const roleOf = (text: string) =>
    readText(text).details?.get("a")?.tags.get("role");
  assert.equal(roleOf(member + details), "web");
  assert.equal(roleOf((member + details).replaceAll("\n", "\r\n")), "web");
  const unused = [
    member + details + member,
    `${member}clock: 1\n${details}`,
    `${member}\0\0${details}`,
    `${member}${details}leave\n`,
    ...["null", "{", '{"tags":{"role":1}}'].map((json) =>
      `${member}# details: ${json}\n`
    ),
  ];
  for (const text of unused) assert.equal(roleOf(text), undefined, text);
});

/** The members that rollouts, drains, rotations, queries and pushes expect back. */
function expectedAt({ engine }: Node): string[] {
  return [...engine.awaySince("failed"), ...engine.awaySince("left")]
    .map(([name]) => name).sort();
}

function leave(cluster: EngineCluster, node: Node): void {
  const operation = cluster.call(node, (engine, nowMs) => engine.leave(nowMs));
  cluster.finish(node, operation);
  cluster.crash(node);
  cluster.run(10_000);
}

/** Starts `peer` and these members, all with snapshots. */
function startWith(...names: string[]): [EngineCluster, ...Node[]] {
  const cluster = new EngineCluster({ hasWallClock: true });
  const nodes = ["peer", ...names].map((name) =>
    cluster.start(name, { snapshot: { restored: readText("") } })
  );
  for (const node of nodes.slice(1)) {
    cluster.finish(node, cluster.join(node, nodes[0]!));
  }
  cluster.settle();
  return [cluster, ...nodes];
}

for (const prune of [false, true]) {
  for (const order of [["dead", "us"], ["us", "dead"]]) {
    Deno.test(`a node learns of a missed forced leave as it rejoins (${order}, prune: ${prune})`, () => {
      const [cluster, peer, ...nodes] = startWith(...order, "rebooting");
      for (const node of nodes) {
        if (node.name === "us") cluster.crash(node);
        else leave(cluster, node);
      }
      forceLeave(cluster, peer!, prune);
      const again = cluster.revive(nodes[order.indexOf("us")]!);
      cluster.run(1_000);
      assert.deepEqual(expectedAt(again), ["rebooting"]);
      assert.deepEqual(
        [...readText(again.disk).left?.keys() ?? []],
        ["rebooting"],
      );
    });
  }

  Deno.test(`so does a node that was cut off (prune: ${prune})`, () => {
    const [cluster, peer, us, dead] = startWith("us", "dead");
    leave(cluster, dead!);
    peer!.partition = 1;
    cluster.run(MINUTE_MS);
    forceLeave(cluster, peer!, prune);
    cluster.run(MINUTE_MS);
    peer!.partition = 0;
    cluster.run(2 * MINUTE_MS);
    assert.deepEqual(expectedAt(us!), []);
  });

  Deno.test(`a node passes on the forced leave of a restored member (prune: ${prune})`, () => {
    const [cluster, peer, us, dead] = startWith("us", "dead");
    leave(cluster, dead!);
    for (const node of [us!, peer!]) cluster.crash(node);
    const restarted = cluster.revive(peer!);
    cluster.run(MINUTE_MS);
    forceLeave(cluster, restarted, prune);
    cluster.run(10 * MINUTE_MS);
    const again = cluster.revive(us!);
    cluster.run(5_000);
    assert.deepEqual(expectedAt(again), []);
  });

  Deno.test(`a forced member that has returned counts again, although a peer has missed that (prune: ${prune})`, () => {
    const [cluster, peer, us, dead] = startWith("us", "dead");
    leave(cluster, dead!);
    forceLeave(cluster, peer!, prune);
    peer!.partition = 1;
    const returned = cluster.revive(dead!);
    cluster.finish(returned, cluster.join(returned, us!));
    cluster.run(MINUTE_MS);
    leave(cluster, returned);
    peer!.partition = 0;
    cluster.run(2 * MINUTE_MS);
    assert.deepEqual(expectedAt(us!), ["dead"]);
    // The peer gossips its prune again for a restored member, which looks like a new one.
    if (prune) return;
    cluster.crash(us!);
    const again = cluster.revive(us!);
    cluster.run(2 * MINUTE_MS);
    assert.deepEqual(expectedAt(again), ["dead"], "after a restart");
  });
}

Deno.test("a restarted node that has heard of a member's return ignores its earlier prune", () => {
  const [cluster, peer, us, dead, other] = startWith("us", "dead", "other");
  leave(cluster, dead!);
  cluster.crash(us!);
  forceLeave(cluster, peer!, true);
  cluster.run(MINUTE_MS);
  peer!.partition = 1;
  const returned = cluster.revive(dead!);
  cluster.finish(returned, cluster.join(returned, other!));
  cluster.run(MINUTE_MS);
  cluster.crash(returned);
  cluster.run(MINUTE_MS);
  const again = cluster.revive(us!);
  cluster.finish(again, cluster.join(again, other!));
  cluster.run(10_000);
  peer!.partition = 0;
  cluster.finish(peer!, cluster.join(peer!, again));
  cluster.run(10_000);
  assert.deepEqual(expectedAt(again), ["dead"]);
});

/** The events about members that have gone. */
function departuresAt({ events }: Node): string[] {
  return events.flatMap((line) =>
    /^member-(?:failed|leave): [^(]+/.exec(line) ?? []
  );
}

const DEPARTURES = [
  ["fails", "member-failed"],
  ["leaves", "member-leave"],
  ["is forced to leave", "member-leave"],
  ["is pruned", "member-leave"],
] as const;

for (const [how, type] of DEPARTURES) {
  Deno.test(`a member that ${how} while a node is down causes one ${type}`, () => {
    const [cluster, peer, us, dead] = startWith("us", "dead", "other");
    cluster.crash(us!);
    if (how === "leaves") leave(cluster, dead!);
    else cluster.crash(dead!);
    cluster.run(10 * MINUTE_MS);
    if (how.startsWith("is")) forceLeave(cluster, peer!, how === "is pruned");
    const again = cluster.revive(us!);
    cluster.run(2 * MINUTE_MS);
    assert.deepEqual(departuresAt(again), [`${type}: dead`]);
    cluster.crash(again);
    const third = cluster.revive(again);
    cluster.run(2 * MINUTE_MS);
    assert.deepEqual(departuresAt(third), [], "after another restart");
  });
}

Deno.test("so does the failure of the first member, which has never sent a join intent", () => {
  const [cluster, first, us] = startWith("us", "other");
  for (const node of [us!, first!]) cluster.crash(node);
  cluster.run(10 * MINUTE_MS);
  const again = cluster.revive(us!);
  cluster.run(2 * MINUTE_MS);
  assert.deepEqual(departuresAt(again), ["member-failed: peer"]);
});

Deno.test("members that return one by one after a power cut cause no departures", () => {
  const [cluster, ...nodes] = startWith("a", "b", "c");
  for (const node of nodes) cluster.crash(node);
  const revived = nodes.map((node) => {
    cluster.run(2 * MINUTE_MS);
    return cluster.revive(node);
  });
  cluster.run(10 * MINUTE_MS);
  assert.deepEqual(revived.flatMap(departuresAt), []);
});

Deno.test("a member that the peer only suspects causes an event once it has failed", () => {
  const [cluster, peer, us, dead] = startWith("us", "dead");
  cluster.crash(dead!);
  const isSuspected = () => peer!.log.some((line) => /Suspect dead/.test(line));
  cluster.runUntil(isSuspected, MINUTE_MS, "the suspicion");
  cluster.crash(us!);
  const again = cluster.revive(us!);
  cluster.run(200);
  assert.equal(peer!.engine.member("dead")?.status, "alive");
  assert.equal(again.engine.member("dead")?.status, "failed");
  assert.deepEqual(departuresAt(again), []);
  cluster.run(2 * MINUTE_MS);
  assert.deepEqual(departuresAt(again), ["member-failed: dead"]);
});

Deno.test("a member whose address a live member has taken causes no event", () => {
  const [cluster, , us, dead, next] = startWith("us", "dead", "next");
  for (const node of [us!, dead!]) cluster.crash(node);
  cluster.run(10 * MINUTE_MS);
  const disk = utf8Bytes(us!.disk.replaceAll(dead!.address, next!.address));
  const again = cluster.revive(us!, { disk });
  cluster.run(2 * MINUTE_MS);
  assert.equal(again.engine.member("dead")?.status, "failed");
  assert.deepEqual(departuresAt(again), []);
});
