/**
 * Hundreds of members are forgotten on request while a part of the cluster is away that
 * still believes in them.
 *
 * Goal: within an hour of exchanges after that part is back, none of them returns to the
 * others, and the part forgets each as soon as it finds it failed.
 *
 * @slow it simulates an hour with hundreds of members
 */

import assert from "node:assert/strict";
import type { SerfEvent } from "../../lib/serf/event.ts";
import { Views } from "../../lib/sim/check/views.ts";
import { Cluster } from "../../lib/sim/cluster.ts";
import { startPlan } from "../../lib/sim/runs/simulate.ts";
import { encodeMessage } from "../../lib/wire/messages.ts";

const NODES = 6;
/** The others are away. */
const PRESENT = 4;
const GHOSTS = 400;
const ALONE = Uint8Array.of(0x80);
const HOUR_MS = 3_600_000;

Deno.test(`${GHOSTS} forgotten members do not return with a part that knew them`, () => {
  const cluster = new Cluster({ seed: 3 });
  cluster.addNodes(NODES);
  const views = new Views(cluster);
  cluster.schedule(startPlan(NODES, { overMs: 100 }));
  assert.ok(
    cluster.runUntil(
      60_000,
      () => cluster.nodes.every(({ isUp }) => isUp) && views.wrong === 0,
    ),
  );
  const names = Array.from({ length: GHOSTS }, (_, i) => `ghost-${i}`);
  const { swim } = cluster.node(0).engine ?? {};
  const vsn = swim?.member("n0")?.node.vsn;
  assert.ok(vsn !== undefined);
  for (const [i, name] of names.entries()) {
    const bytes = encodeMessage({
      kind: "alive",
      incarnation: 1,
      node: {
        name,
        addr: Uint8Array.of(10, 99, i >> 8, i & 0xff),
        port: 7946,
        meta: ALONE,
        vsn,
      },
    });
    for (const node of cluster.nodes) {
      cluster.call(
        node,
        (engine, nowMs) => engine.handlePacket("10.0.0.1:7946", bytes, nowMs),
      );
    }
  }
  const countOf = (status: string, from: number, to: number) =>
    cluster.nodes.slice(from, to).map(({ engine }) =>
      engine?.members().filter((member) =>
        member.name.startsWith("ghost") && member.status === status
      ).length
    );
  assert.deepEqual(countOf("alive", 0, NODES), Array(NODES).fill(GHOSTS));
  cluster.partition(cluster.nodes.map((_, i) => i < PRESENT ? 0 : 1));
  const present = cluster.nodes.slice(0, PRESENT);
  // To find out by probing would take these few nodes hours.
  for (const name of names) {
    const claim = { incarnation: 1, node: name, from: "n1" };
    const bytes = encodeMessage({ kind: "dead", ...claim });
    for (const node of present) {
      cluster.call(
        node,
        (engine, nowMs) => engine.handlePacket("10.0.0.1:7946", bytes, nowMs),
      );
    }
  }
  const areFailed = () =>
    countOf("failed", 0, PRESENT).every((count) => count === GHOSTS);
  assert.ok(
    cluster.runUntil(cluster.nowMs + 60_000, areFailed),
    `all ghosts are failed: ${countOf("failed", 0, PRESENT)}`,
  );
  for (const name of names) {
    cluster.call(
      cluster.node(0),
      (engine, nowMs) => engine.forceLeave(name, { prune: true }, nowMs),
    );
  }
  const areForgotten = (nodes: number) => () =>
    cluster.nodes.slice(0, nodes).every(({ engine }) =>
      engine?.members().every(({ name }) => !name.startsWith("ghost"))
    );
  assert.ok(
    cluster.runUntil(cluster.nowMs + HOUR_MS, areForgotten(PRESENT)),
    "all present members forget them",
  );
  // Now the SWIM layer has forgotten them too.
  cluster.runUntil(cluster.nowMs + 300_000);
  const returned: string[] = [];
  cluster.observers.push({
    onEvent(node, event: SerfEvent) {
      if (event.type !== "member-join" || !present.includes(node)) return;
      for (const { name } of event.members) {
        if (name.startsWith("ghost")) returned.push(name);
      }
    },
  });
  const believed = countOf("alive", PRESENT, NODES);
  assert.ok(believed.every((count = 0) => count > GHOSTS / 4), `${believed}`);
  cluster.heal();
  cluster.runUntil(cluster.nowMs + HOUR_MS);
  assert.equal(returned.length, 0, `${returned.slice(0, 5)} ...`);
  // Those who were away find out one by one that the rest are gone, and forget each then.
  const left = countOf("alive", PRESENT, NODES);
  assert.ok(left.every((count = 0, i) => count < (believed[i] ?? 0)));
  const listed = countOf("failed", PRESENT, NODES);
  assert.ok(listed.every((count = 0) => count < 50), `failed: ${listed}`);
});
