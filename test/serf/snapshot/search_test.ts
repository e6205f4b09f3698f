/** Where a node that starts again with a snapshot looks for the members in it. */

import assert from "node:assert/strict";
import { EngineCluster, type Node } from "../../tools/serf/cluster.ts";
import { nodeOf } from "../../tools/serf/parts.ts";
import { AutoJoinerBench } from "../member/auto_join_bench.ts";
import { readText } from "../../tools/serf/snapshots.ts";

const EMPTY = { snapshot: { restored: readText("") } };

function members(count: number, kind: "alive" | "failed" = "alive"): string {
  const line = (i: number) =>
    kind === "alive"
      ? `alive: n${i} 10.0.1.${i}:7946\n`
      : `# failed: failed${i} 10.0.2.${i}:7946\n`;
  return Array.from({ length: count }, (_, i) => line(i)).join("");
}

/** A cluster whose members have snapshots, and know each other. */
function formed(count: number) {
  const cluster = new EngineCluster();
  const nodes = Array.from(
    { length: count },
    (_, i) => cluster.start(`n${i}`, EMPTY, { logLevel: "WARN" }),
  );
  for (const node of nodes.slice(1)) cluster.join(node, nodes[0] as Node);
  cluster.runUntil(() => knowEachOther(nodes), 60_000, "all know each other");
  cluster.run(5_000);
  return { cluster, nodes };
}

function knowEachOther(nodes: readonly Node[]): boolean {
  return nodes.every(({ engine }) => engine.swim.liveCount === nodes.length);
}

Deno.test("SerfEngine: a restart downloads two states, for the handshake and the join", () => {
  const { cluster, nodes } = formed(10);
  cluster.crash(nodes[3] as Node);
  cluster.run(10_000);
  const again = cluster.revive(nodes[3] as Node);
  cluster.run(5_000);
  assert.equal(again.engine.swim.liveCount, 10);
  const exchanges = again.log.filter((line) =>
    line.includes("Initiating push/pull")
  );
  assert.equal(exchanges.length, 2);
});

Deno.test("SerfEngine: members that restart at the same instant do not form islands", () => {
  for (let count = 4; count <= 16; count += 2) {
    const { cluster, nodes } = formed(count);
    for (const node of nodes) cluster.crash(node);
    const again = nodes.map((node) => cluster.revive(node));
    cluster.runUntil(
      () => knowEachOther(again),
      3_000,
      `${count} members meet`,
    );
  }
});

Deno.test("AutoJoiner tries up to four silent members of a snapshot, half a second apart", () => {
  const bench = new AutoJoinerBench(members(30));
  bench.waitInSilence();
  assert.deepEqual(bench.tries.map(([atMs]) => atMs), [0, 500, 1_000, 1_500]);
});

Deno.test("AutoJoiner waits two seconds for a member that falls silent after the handshake", () => {
  const bench = new AutoJoinerBench(members(30));
  bench.passHandshake();
  bench.waitInSilence();
  assert.deepEqual(bench.tries.map(([atMs]) => atMs), [0, 2_000, 2_500, 3_000]);
});

Deno.test("AutoJoiner does not scan the member table for each member that a slow join has brought", () => {
  const bench = new AutoJoinerBench(members(200));
  const { memberTable } = bench.parts;
  bench.passHandshake();
  for (let i = 0; i < 200; i++) memberTable.joined(nodeOf(`n${i}`, i));
  const entryAt = memberTable.entryAt.bind(memberTable);
  let scans = 0;
  memberTable.entryAt = (address) => {
    scans++;
    return entryAt(address);
  };
  bench.waitInSilence();
  assert.equal(bench.tries.length, 1);
  assert.equal(scans, 0);
});

Deno.test("AutoJoiner tries the next member of a snapshot when one refuses, each once, in random order", () => {
  const bench = new AutoJoinerBench(members(30));
  for (let i = 1; i <= 30; i++) {
    assert.equal(bench.tried.length, i);
    bench.end(i, 0);
  }
  assert.equal(new Set(bench.tried).size, 30);
  const order = bench.tried.map((address) => Number(address.split(/[.:]/)[3]));
  const sorted = order.toSorted((a, b) => a - b);
  assert.notDeepEqual(order, sorted);
  assert.notDeepEqual(order, sorted.toReversed());
  const log = bench.parts.takeLog();
  assert.equal(log.length, 32);
  assert.deepEqual(log.slice(-2), [
    "[WARN] serf: Failed to re-join any previously known node",
    "[INFO] serf: Will keep trying to re-join 30 previously known node(s)",
  ]);
});

const MINUTE_MS = 60_000;

Deno.test("AutoJoiner looks for the members of a snapshot again, quickly at first", () => {
  const bench = new AutoJoinerBench(members(3));
  bench.failAll();
  bench.run(25_000);
  const quick = bench.tried.length;
  assert.ok(quick >= 75 && quick <= 135, `${quick}`);
  bench.run(60 * MINUTE_MS);
  bench.tries.length = 0;
  bench.run(120 * MINUTE_MS);
  const perMember = bench.tried.length / 3;
  assert.ok(perMember >= 10 && perMember <= 15, "every five minutes");
  // Not a line for each of them at the usual level.
  const log = bench.parts.takeLog().filter((line) => line.startsWith("[INFO]"));
  assert.equal(log.length, 4);
});

Deno.test("AutoJoiner tries a few of very many missing members at a time", () => {
  const bench = new AutoJoinerBench(members(200) + members(100, "failed"));
  bench.failAll();
  assert.equal(bench.tried.length, 300);
  // Who was alive is tried before who had failed.
  assert.ok(bench.tried.slice(0, 200).every((a) => a.startsWith("10.0.1.")));
  bench.run(60 * MINUTE_MS);
  bench.tries.length = 0;
  bench.run(24 * 60 * MINUTE_MS);
  const perRound = bench.tried.length / (23 * 12);
  assert.ok(perRound >= 14 && perRound <= 18, `${perRound}`);
  assert.equal(new Set(bench.tried).size, 300, "all have their turn");
});

Deno.test("AutoJoiner forgets members of a snapshot that are members again, under any name", () => {
  const bench = new AutoJoinerBench(members(3) + members(1, "failed"));
  bench.failAll();
  const { memberTable, core } = bench.parts;
  memberTable.joined(nodeOf("n0", 100));
  memberTable.joined(nodeOf("failed0", 101));
  memberTable.gone("failed0");
  memberTable.joined({ ...nodeOf("new"), addr: Uint8Array.of(10, 0, 1, 1) });
  bench.tries.length = 0;
  bench.run(10 * MINUTE_MS);
  assert.deepEqual(new Set(bench.tried), new Set(["10.0.1.2:7946"]));
  memberTable.joined(nodeOf("n2", 102));
  bench.tries.length = 0;
  bench.run(20 * MINUTE_MS);
  assert.deepEqual(bench.tried, []);
  assert.equal(core.deadlines.nextMs(), undefined);
  assert.deepEqual(bench.givenUp, []);
});

Deno.test("AutoJoiner gives up when failed members would be forgotten, and at a leave", () => {
  const bench = new AutoJoinerBench(members(1) + members(1, "failed"));
  bench.failAll();
  bench.run(24 * 60 * MINUTE_MS - 1);
  assert.deepEqual(bench.givenUp, []);
  bench.run(24 * 60 * MINUTE_MS + 7 * MINUTE_MS);
  assert.deepEqual(bench.givenUp.toSorted(), ["failed0", "n0"]);
  assert.equal(bench.parts.core.deadlines.nextMs(), undefined);
  const leaving = new AutoJoinerBench(members(1));
  leaving.failAll();
  leaving.parts.core.become("leaving");
  leaving.run(MINUTE_MS);
  assert.equal(leaving.tried.length, 1);
  assert.equal(leaving.parts.core.deadlines.nextMs(), undefined);
});

Deno.test("AutoJoiner tries members of a snapshot once if the reconnect interval is 0", () => {
  const bench = new AutoJoinerBench(members(3), { reconnectIntervalMs: 0 });
  bench.failAll();
  assert.equal(bench.parts.core.deadlines.nextMs(), undefined);
  assert.equal(bench.parts.takeLog().length, 4);
});

Deno.test("SerfEngine: two halves that start apart with their snapshots meet", () => {
  const cluster = new EngineCluster();
  const names = ["a", "b", "c", "d"] as const;
  const nodes = names.map((name) => cluster.start(name, EMPTY));
  for (const node of nodes.slice(1)) {
    cluster.finish(node, cluster.join(node, nodes[0] as Node));
  }
  cluster.runUntil(
    () => nodes.every(({ engine }) => engine.members().length === 4),
    20_000,
    "all know each other",
  );
  cluster.run(1_000);
  for (const node of nodes) cluster.crash(node);
  const halves = nodes.map((node, i) => {
    const again = cluster.revive(node);
    again.partition = i < 2 ? 1 : 2;
    return again;
  });
  cluster.run(60_000);
  for (const node of halves) {
    const alive = node.statuses().filter((each) => each.endsWith("alive"));
    assert.equal(alive.length, 2, "its own half");
    node.partition = 0;
  }
  cluster.runUntil(
    () =>
      halves.every((node) =>
        node.statuses().join().match(/alive/g)?.length === 4
      ),
    10 * 60_000,
    "all have met",
  );
});

Deno.test("AutoJoiner ends when we leave or shut down", () => {
  for (const state of ["leaving", "left", "shutdown"] as const) {
    const bench = new AutoJoinerBench(members(30));
    bench.waitInSilence();
    bench.parts.core.become(state);
    bench.parts.takeLog();
    for (let i = 1; i <= 4; i++) bench.end(i, i % 2);
    assert.equal(bench.tried.length, 4);
    assert.deepEqual(bench.parts.takeLog(), []);
  }
});

Deno.test("AutoJoiner, after a restart, stops at the first success", () => {
  const bench = new AutoJoinerBench(members(30));
  bench.waitInSilence();
  for (let i = 0; i < 30; i++) {
    const addr = Uint8Array.of(10, 0, 1, i);
    bench.parts.memberTable.joined({ ...nodeOf(`n${i}`), addr });
  }
  bench.parts.takeLog();
  bench.end(2, 1);
  for (const other of [1, 3, 4]) bench.end(other, other % 2);
  bench.end(99, 1);
  assert.equal(bench.tried.length, 4);
  const said = bench.parts.takeLog().filter((line) =>
    !line.includes("Attempting")
  );
  assert.equal(said.length, 1);
  assert.match(said[0] as string, /INFO.*Re-joined/);
});

Deno.test("AutoJoiner, after a restart, tries three members that the first state lacks", () => {
  const bench = new AutoJoinerBench(members(30));
  bench.end(1, 1);
  bench.failAll();
  assert.equal(new Set(bench.tried).size, 1 + 3);
});

Deno.test("AutoJoiner skips invalid addresses, and logs only a few of them", () => {
  const bad = ["", "x", "1.1.1.1", "host:7946", "1.1.1.1:0", "1.1.1.1:x"];
  const lines = bad.map((address, i) => `alive: n${i} ${address}\n`);
  const bench = new AutoJoinerBench(
    lines.join("") + "alive: v6 [FD00:0::1]:07946\nalive: v4 [10.0.1.1]:7946\n",
  );
  bench.waitInSilence();
  assert.deepEqual(bench.tried.toSorted(), [
    "10.0.1.1:7946",
    "[fd00::1]:7946",
  ]);
  const warnings = bench.parts.takeLog().filter((line) =>
    line.startsWith("[WARN]")
  );
  assert.equal(warnings.length, 6);
  assert.ok(
    warnings.includes(
      '[WARN] serf: Cannot re-join "n3", whose address in the snapshot is "host:7946"',
    ),
  );
  const many = new AutoJoinerBench(
    Array.from({ length: 500 }, (_, i) => `alive: n${i} x\n`).join(""),
  );
  assert.ok(many.parts.takeLog().length <= 11);
});
