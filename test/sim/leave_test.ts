/**
 * Leaving while the cluster is busy.
 *
 * Goal: a moment after the process of a leaving node has ended, all others list it
 * as left, and none ever lists it as failed. Method: in virtual time, a member of a
 * settled cluster leaves while 100 nodes join within a second and a hundred
 * user events a second are sent. Then half of a cluster leaves at the same
 * instant. If members did not acknowledge it, a leave in such a storm would end
 * with a timeout.
 *
 * @slow it simulates 120 nodes in a storm of events
 */

import assert from "node:assert/strict";
import { Random } from "../../lib/kit/random.ts";
import { Cluster } from "../../lib/sim/cluster.ts";
import type { SimNode } from "../../lib/sim/node.ts";

const SETTLED_MS = 40_000;
/** Longest time of a leave on SIGINT; beyond it the agent gives up. */
const LEAVE_LIMIT_MS = 3_000;
/** Longest time from the end of the process until all others know, ms. */
const SPREAD_LIMIT_MS = 1_000;
/** By then a false suspicion would have become a failure, ms. */
const SUSPICION_LIMIT_MS = 20_000;

/** Nodes that joined the first one, one after the other, and have settled. */
function settle(cluster: Cluster, nodes: readonly SimNode[]): void {
  const [first] = nodes as [SimNode];
  for (const [i, node] of nodes.entries()) {
    cluster.clock.at(i * 20, () => cluster.start(node, i === 0 ? [] : [first]));
  }
  cluster.runUntil(SETTLED_MS);
}

/** The outcome for nodes that leave. */
class Leaves {
  /** Those who said of a leaver that it failed, with what it was. */
  readonly failures: string[] = [];
  readonly errors: string[] = [];
  readonly tookMs: number[] = [];

  constructor(cluster: Cluster, leavers: readonly SimNode[]) {
    const names = new Set(leavers.map(({ name }) => name));
    let startMs = 0;
    cluster.observers.push({
      onLifecycle: (node, change) => {
        if (!leavers.includes(node)) return;
        if (change === "leaving") startMs = cluster.nowMs;
        if (change === "stopped") this.tookMs.push(cluster.nowMs - startMs);
      },
      onEvent: (node, event) => {
        if (event.type !== "member-failed") return;
        for (const { name } of event.members) {
          if (names.has(name)) this.failures.push(`${node.name}: ${name}`);
        }
      },
      onDone: (node, { error }) => {
        if (node.isLeaving && error !== undefined) this.errors.push(error);
      },
    });
  }
}

/** Counts the statuses in which the other nodes list a member. */
function opinionsOf(
  cluster: Cluster,
  subject: SimNode,
): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const node of cluster.nodes) {
    if (node === subject || node.engine === undefined) continue;
    const known = node.engine.members().find((member) =>
      member.name === subject.name
    );
    const status = known?.status ?? "unknown";
    counts[status] = (counts[status] ?? 0) + 1;
  }
  return counts;
}

const OLD_NODES = 20;
const JOINERS = 100;

function leaveInStorm(seed: number, loss: number): {
  opinions: Record<string, number>;
  leaves: Leaves;
} {
  const cluster = new Cluster({ seed, link: { loss } });
  const nodes = cluster.addNodes(OLD_NODES + JOINERS);
  const old = nodes.slice(0, OLD_NODES);
  const leaver = old.at(-1) as SimNode;
  const random = new Random(seed);
  const anyOld = () => old[random.below(OLD_NODES - 1)] as SimNode;
  settle(cluster, old);
  for (const joiner of nodes.slice(OLD_NODES)) {
    cluster.clock.at(
      SETTLED_MS + random.below(1_000),
      () => cluster.start(joiner, [anyOld()]),
    );
  }
  for (let i = 0; i < 300; i++) {
    cluster.clock.at(
      SETTLED_MS + i * 10,
      () =>
        cluster.call(anyOld(), (engine, nowMs) => {
          const payload = new Uint8Array(300);
          engine.userEvent(`event${i}`, payload, { coalesce: false }, nowMs);
        }),
    );
  }
  const leaves = new Leaves(cluster, [leaver]);
  cluster.clock.at(SETTLED_MS + 750, () => cluster.leave(leaver));
  const hasEnded = cluster.runUntil(
    SETTLED_MS + 30_000,
    () => leaves.tookMs.length > 0,
  );
  assert.ok(hasEnded, "the leave ends");
  cluster.runUntil(cluster.nowMs + SPREAD_LIMIT_MS);
  const opinions = opinionsOf(cluster, leaver);
  cluster.runUntil(cluster.nowMs + SUSPICION_LIMIT_MS);
  return { opinions, leaves };
}

for (
  const { loss, share } of [{ loss: 0, share: 1 }, { loss: 0.1, share: 0.95 }]
) {
  Deno.test(`a node that leaves while many join is listed as left in time, with ${100 * loss} % packet loss`, () => {
    const { opinions, leaves } = leaveInStorm(1, loss);
    assert.deepEqual([leaves.failures, leaves.errors], [[], []]);
    assert.ok(Math.max(...leaves.tookMs) < LEAVE_LIMIT_MS, `${leaves.tookMs}`);
    const { left = 0, unknown = 0, failed } = opinions;
    const text = JSON.stringify(opinions);
    assert.equal(failed, undefined, text);
    // Nodes that join after it has left never hear of it.
    assert.ok(unknown < JOINERS / 3, text);
    // With loss, gossip reaches a few later.
    assert.ok(left >= share * (OLD_NODES + JOINERS - 1 - unknown), text);
  });
}

Deno.test("half of a cluster leaves at the same instant, and no node is called failed", () => {
  const NODES = 60;
  const cluster = new Cluster({ seed: 1 });
  const nodes = cluster.addNodes(NODES);
  settle(cluster, nodes);
  const leavers = nodes.slice(NODES / 2);
  const leaves = new Leaves(cluster, leavers);
  for (const leaver of leavers) cluster.leave(leaver);
  cluster.runUntil(
    SETTLED_MS + 10_000,
    () => leaves.tookMs.length === leavers.length,
  );
  cluster.runUntil(cluster.nowMs + SPREAD_LIMIT_MS);
  for (const leaver of leavers) {
    assert.deepEqual(opinionsOf(cluster, leaver), { left: NODES / 2 });
  }
  cluster.runUntil(cluster.nowMs + SUSPICION_LIMIT_MS);
  assert.deepEqual([leaves.failures, leaves.errors], [[], []]);
  assert.ok(Math.max(...leaves.tookMs) < LEAVE_LIMIT_MS, `${leaves.tookMs}`);
});
