/**
 * A member that is away while the cluster changes its key comes back with the old key.
 *
 * Goal: as long as the others still accept the old key, the member is let in, receives
 * events, and can be given the new key. Once the old key is removed, it stays out. The
 * last test shows that the first would fail without `lib/swim/transport/other_keys.ts`: nobody
 * answers in a removed key.
 */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import { Checkers } from "../../lib/sim/check/checkers.ts";
import { Views } from "../../lib/sim/check/views.ts";
import { Cluster } from "../../lib/sim/cluster.ts";
import { startPlan } from "../../lib/sim/runs/simulate.ts";
import type { KeyRequestParams } from "../../lib/serf/engine.ts";

const OLD_KEY = new Uint8Array(16).fill(1);
const NEW_KEY = new Uint8Array(16).fill(2);
const NODES = 6;

class Scenario {
  readonly cluster: Cluster;
  readonly views: Views;
  readonly checkers: Checkers;

  constructor(seed: number) {
    this.cluster = new Cluster({ seed, keys: [OLD_KEY] });
    this.cluster.addNodes(NODES);
    this.views = new Views(this.cluster);
    this.checkers = new Checkers(this.cluster);
    this.cluster.schedule(startPlan(NODES, { overMs: 100 }));
    this.runUntil("all have started", 30_000, () => this.isWhole);
  }

  get isWhole(): boolean {
    return this.cluster.nodes.every(({ isUp }) => isUp) &&
      this.views.wrong === 0;
  }

  get sleeper() {
    return this.cluster.node(NODES - 1);
  }

  runUntil(what: string, withinMs: number, condition: () => boolean): void {
    const { cluster } = this;
    assert.ok(cluster.runUntil(cluster.nowMs + withinMs, condition), what);
  }

  /** Repeats a request until it holds, as an operator would. */
  change(params: KeyRequestParams, isDone: () => boolean): void {
    for (let attempt = 0; attempt < 5 && !isDone(); attempt++) {
      this.cluster.call(
        this.cluster.node(0),
        (engine, nowMs) => engine.changeKeys(params, nowMs),
      );
      this.cluster.runUntil(this.cluster.nowMs + 5_000, isDone);
    }
    assert.ok(isDone(), params.kind);
  }

  /** Whether all nodes that run have so many keys, the new one first if `isUsed`. */
  haveKeys(count: number, isUsed: boolean): boolean {
    return this.cluster.nodes.filter(({ isUp }) => isUp).every((node) => {
      const keys = node.keyring?.keys() ?? [];
      return keys.length === count && (keys[0]?.[0] === 2) === isUsed;
    });
  }

  sleepThroughChange(): void {
    this.cluster.crash(this.sleeper);
    this.runUntil("the others notice", 60_000, () => this.views.wrong === 0);
    this.change(
      { kind: "install", key: NEW_KEY },
      () => this.haveKeys(2, false),
    );
    this.change({ kind: "use", key: NEW_KEY }, () => this.haveKeys(2, true));
  }
}

Deno.test("a member with the old key comes back and is given the new one", () => {
  const scenario = new Scenario(1);
  const { cluster, sleeper, views } = scenario;
  scenario.sleepThroughChange();
  cluster.restart(sleeper);
  scenario.runUntil("it is let in", 60_000, () => scenario.isWhole);
  assert.equal(sleeper.keyring?.size, 1, "it knows only the old key");
  cluster.call(cluster.node(0), (engine, nowMs) => {
    engine.userEvent("back", utf8Bytes(""), { coalesce: false }, nowMs);
  });
  scenario.runUntil(
    "it gets events",
    30_000,
    () => views.delivered("back") === NODES,
  );
  scenario.change(
    { kind: "install", key: NEW_KEY },
    () => sleeper.keyring?.size === 2,
  );
  scenario.change(
    { kind: "use", key: NEW_KEY },
    () => scenario.haveKeys(2, true),
  );
  scenario.change(
    { kind: "remove", key: OLD_KEY },
    () => scenario.haveKeys(1, true),
  );
  cluster.runUntil(cluster.nowMs + 60_000);
  assert.ok(scenario.isWhole, "nobody is lost afterwards");
  assert.deepEqual(scenario.checkers.violations, []);
});

Deno.test("a member with a removed key stays out", () => {
  const scenario = new Scenario(1);
  const { cluster, sleeper } = scenario;
  scenario.sleepThroughChange();
  scenario.change(
    { kind: "remove", key: OLD_KEY },
    () => scenario.haveKeys(1, true),
  );
  cluster.restart(sleeper);
  cluster.runUntil(cluster.nowMs + 60_000);
  assert.ok(!scenario.isWhole);
});
