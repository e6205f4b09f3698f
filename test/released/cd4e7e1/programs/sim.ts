/** The manual's simulation: a crash is noticed although packets are lost. */

import assert from "node:assert/strict";
import { Cluster, startPlan } from "@serf/serf/sim";

const cluster = new Cluster({ seed: 1, link: { loss: 0.1 } });
const nodes = cluster.addNodes(5);
cluster.schedule(startPlan(5, { overMs: 1_000 }));
cluster.runUntil(10_000);
cluster.crash(cluster.node(3));
const isSeen = () => nodes[0]?.engine?.members()[3]?.status === "failed";
assert.equal(cluster.runUntil(60_000, isSeen), true);
