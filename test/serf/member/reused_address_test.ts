/** Addresses that pass from one cluster to another, and clusters with a name, in the simulator. */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import { SerfEngine } from "../../../lib/serf/engine.ts";
import { Cluster, type ClusterOptions } from "../../../lib/sim/cluster.ts";
import type { SimNode } from "../../../lib/sim/node.ts";

const MINUTE_MS = 60_000;

/** A network on which a machine can run one node after the other, of any cluster. */
class Machines {
  /** The user events that have run, as `node: event`. */
  readonly ran: string[] = [];
  readonly #roles = new Map<string, { name: string; clusterName: string }>();
  readonly sim: Cluster;

  constructor(options: Pick<ClusterOptions, "keys" | "settings"> = {}) {
    this.sim = new Cluster({
      ...options,
      seed: 1,
      snapshots: { rejoinAfterLeave: false },
      makeEngine: (config, seeds) => {
        const role = this.#roles.get(config.swim.name) ?? assert.fail();
        const clusterName = role.clusterName || config.clusterName;
        const tags = new Map(clusterName ? [["cluster", clusterName]] : []);
        const swim = { ...config.swim, name: role.name };
        return new SerfEngine({ ...config, clusterName, tags, swim }, seeds);
      },
    });
    this.sim.observers.push({
      onEvent: (node, event) => {
        if (event.type !== "user") return;
        this.ran.push(`${this.#roles.get(node.name)?.name}: ${event.name}`);
      },
    });
  }

  /** Starts a node with an empty disk, on a new machine unless one is given. */
  start(
    name: string,
    options: { on?: SimNode; via?: SimNode; clusterName?: string } = {},
  ): SimNode {
    const { sim } = this;
    const { on = sim.addNode(`m${sim.nodes.length}`), via, clusterName = "" } =
      options;
    this.#roles.set(on.name, { name, clusterName });
    on.disk = "";
    sim.start(on, via ? [via] : []);
    this.run(100);
    return on;
  }

  setSeeds(node: SimNode, seeds: readonly SimNode[]): void {
    const targets = seeds.map(({ address }) => ({ address }));
    const options = { intervalMs: 30_000, ignoreOld: true };
    this.sim.call(node, (engine, nowMs) => {
      engine.setSeeds?.(targets, options, nowMs);
    });
  }

  send(node: SimNode, name: string): void {
    this.sim.call(node, (engine, nowMs) => {
      engine.userEvent(name, EMPTY_BYTES, { coalesce: false }, nowMs);
    });
  }

  run(ms: number): void {
    this.sim.runUntil(this.sim.nowMs + ms);
  }
}

function alive({ engine }: SimNode): string {
  return (engine?.members() ?? []).filter(({ status }) => status === "alive")
    .map(({ name }) => name).join(" ");
}

/** How a2 comes to look for a1, which is gone: the test goes on with the machine of a1. */
type Departure = (net: Machines, a1: SimNode, a2: SimNode) => void;

const leaveAsSeed: Departure = (net, a1, a2) => {
  net.setSeeds(a2, [a1]);
  net.sim.leave(a1);
};

const LEAVES: Record<string, Departure> = {
  "a seed that has left": leaveAsSeed,
  "a seed that was pruned before a reload": (net, a1, a2) => {
    net.setSeeds(a2, [a1]);
    net.sim.crash(a1);
    net.run(MINUTE_MS);
    net.sim.call(a2, (engine, nowMs) => {
      engine.forceLeave("a1", { prune: true }, nowMs);
    });
    net.setSeeds(a2, []);
    net.setSeeds(a2, [a1]);
  },
};

const FAILURES: Record<string, Departure> = {
  "a failed member": (net, a1) => net.sim.crash(a1),
  "a failed seed that was reaped": (net, a1, a2) => {
    net.setSeeds(a2, [a1]);
    net.sim.crash(a1, "machineCrash");
    net.run(25 * 60 * MINUTE_MS);
  },
  "a member of the snapshot": (net, a1, a2) => {
    net.sim.crash(a1);
    net.sim.crash(a2);
    net.sim.start(a2);
  },
};

/**
 * Replaces a1 by a node with another name or the same one, which may have met b1 first.
 *
 * @returns the live members at a2, and at the successor
 */
function afterReplacement(
  net: Machines,
  depart: Departure,
  { name, hasPeer }: { name: string; hasPeer: boolean },
): string[] {
  const a1 = net.start("a1");
  const a2 = net.start("a2", { via: a1 });
  depart(net, a1, a2);
  net.run(2 * MINUTE_MS);
  net.start(name, { on: a1, ...hasPeer && { via: net.start("b1") } });
  net.run(10 * MINUTE_MS);
  return [alive(a2), alive(a1)];
}

const WITH_A_PEER = { name: "b2", hasPeer: true };
const MERGED = ["a2 b1 b2", "a2 b1 b2"];

for (const [what, depart] of Object.entries(LEAVES)) {
  Deno.test(`at the address of ${what}, a node joins that name or a lone node, but no other cluster`, () => {
    for (
      const [name, hasPeer, ours, theirs] of [
        ["b2", true, "a2", "b1 b2"],
        ["a1", true, "a1 a2 b1", "a1 a2 b1"],
        ["a3", false, "a2 a3", "a2 a3"],
      ] as const
    ) {
      const seen = afterReplacement(new Machines(), depart, { name, hasPeer });
      assert.deepEqual(seen, [ours, theirs]);
    }
  });
}

for (const [what, depart] of Object.entries(FAILURES)) {
  Deno.test(`at the address of ${what}, a node joins whatever answers`, () => {
    const seen = afterReplacement(new Machines(), depart, WITH_A_PEER);
    assert.deepEqual(seen, MERGED);
  });
}

Deno.test("with a key, a label or a name, a node joins the successor of a seed that has left", () => {
  for (
    const options of [
      { keys: [new Uint8Array(16).fill(1)] },
      { settings: { swim: { label: "blue" } } },
      { settings: { clusterName: "production" } },
    ]
  ) {
    const net = new Machines(options);
    assert.deepEqual(afterReplacement(net, leaveAsSeed, WITH_A_PEER), MERGED);
  }
});

Deno.test("a node finds seeds that were all replaced, and have met each other first", () => {
  const net = new Machines();
  const s1 = net.start("s1");
  const s2 = net.start("s2", { via: s1 });
  const client = net.start("client", { via: s1 });
  net.setSeeds(client, [s1, s2]);
  for (const seed of [s1, s2]) net.sim.leave(seed);
  net.run(2 * MINUTE_MS);
  net.start("t2", { on: s2, via: net.start("t1", { on: s1 }) });
  net.run(10 * MINUTE_MS);
  assert.equal(alive(client), "client t1 t2");
});

Deno.test("islands that start apart from the same seeds find each other", () => {
  const net = new Machines();
  const seeds = [net.start("s1"), net.start("s2")];
  const clients = seeds.map((via, i) => net.start(`c${i + 1}`, { via }));
  net.sim.partition([0, 1, 0, 1]);
  for (const node of [...seeds, ...clients]) net.setSeeds(node, seeds);
  net.run(2 * MINUTE_MS);
  net.sim.heal();
  net.run(10 * MINUTE_MS);
  assert.deepEqual(clients.map(alive), ["c1 c2 s1 s2", "c1 c2 s1 s2"]);
});

Deno.test("a named cluster runs nothing that another one sends to the address of its dead member", () => {
  const clusterName = "staging";
  for (const name of ["b2", "a2"]) {
    const net = new Machines();
    const a1 = net.start("a1", { clusterName });
    const a2 = net.start("a2", { via: a1, clusterName });
    const b1 = net.start("b1", { clusterName: "production" });
    net.sim.crash(a2, "machineCrash");
    net.start(name, { on: a2, via: b1, clusterName: "production" });
    net.send(a1, "deploy");
    net.sim.call(a1, (engine, nowMs) => {
      engine.forceLeave("b1", { prune: true }, nowMs);
    });
    net.run(2 * MINUTE_MS);
    assert.deepEqual(net.ran, ["a1: deploy"]);
    const production = ["b1", name].sort().join(" ");
    assert.deepEqual([a1, a2, b1].map(alive), ["a1", production, production]);
  }
});

Deno.test("a name is introduced and removed one member at a time", () => {
  const net = new Machines();
  const first = net.start("n0");
  const nodes = [
    first,
    ...["n1", "n2"].map((n) => net.start(n, { via: first })),
  ];
  for (const clusterName of ["production", ""]) {
    for (const [i, on] of nodes.entries()) {
      net.sim.crash(on);
      const via = nodes[(i + 1) % 3] as SimNode;
      net.start(`n${i}`, { on, via, clusterName });
      net.run(2_000);
      for (const sender of nodes) {
        net.ran.length = 0;
        net.send(sender, `${clusterName} ${i} ${sender.name}`);
        net.run(300);
        assert.equal(net.ran.length, 3, net.ran.join());
        assert.equal(alive(sender), "n0 n1 n2");
      }
    }
  }
});
