/**
 * A running cluster turns on encryption, one member after the other.
 *
 * Goal: nobody is suspected because of it, also not those that get the key last, as
 * HashiCorp's agents do.
 */

import assert from "node:assert/strict";
import type { SerfEngine } from "../../lib/serf/engine.ts";
import { Checkers } from "../../lib/sim/check/checkers.ts";
import { Views } from "../../lib/sim/check/views.ts";
import { Cluster } from "../../lib/sim/cluster.ts";
import type { SimNode } from "../../lib/sim/node.ts";
import { startPlan } from "../../lib/sim/runs/simulate.ts";
import type { EncryptionRules } from "../../lib/wire/codec_config.ts";
import { Keyring } from "../../lib/wire/keyring.ts";

const NODES = 20;
const KEY = new Uint8Array(32).fill(7);

const PREPARED = { verifyIncoming: false, verifyOutgoing: false };
const SENDING = { verifyIncoming: false, verifyOutgoing: true };
const ENCRYPTED = { verifyIncoming: true, verifyOutgoing: true };

class Scenario {
  readonly cluster: Cluster;
  readonly views: Views;
  readonly checkers: Checkers;
  /** Most members that somebody took for dead at any time. */
  wrongMax = 0;

  constructor(seed: number) {
    this.cluster = new Cluster({ seed });
    this.cluster.addNodes(NODES);
    this.views = new Views(this.cluster);
    this.checkers = new Checkers(this.cluster);
    this.cluster.schedule(startPlan(NODES, { overMs: 100 }));
    const { cluster, views } = this;
    const isWhole = () =>
      cluster.nodes.every(({ isUp }) => isUp) && views.wrong === 0;
    assert.ok(cluster.runUntil(30_000, isWhole), "all have started");
  }

  /** Has these nodes take a step, 0.1 s apart, and lets a minute pass. */
  step(nodes: readonly SimNode[], rules: EncryptionRules): void {
    const { cluster } = this;
    for (const node of nodes) {
      cluster.call(node, (simulated) => {
        const engine = simulated as SerfEngine;
        if (engine.swim.keyring === undefined) {
          engine.provideKeyring(new Keyring([KEY]), { isSaved: false });
        }
        engine.setEncryptionRules(rules);
      });
      this.#pass(100);
    }
    this.#pass(60_000);
  }

  #pass(ms: number): void {
    const endMs = this.cluster.nowMs + ms;
    this.cluster.runUntil(endMs, () => {
      this.wrongMax = Math.max(this.wrongMax, this.views.wrong);
      return false;
    });
  }
}

Deno.test("no member is lost while a cluster turns on encryption", () => {
  const scenario = new Scenario(1);
  const { nodes } = scenario.cluster;
  const [late, ours] = [nodes.slice(0, 5), nodes.slice(5)];
  scenario.step(ours, PREPARED);
  scenario.step(ours, { ...SENDING, speaksBoth: true });
  // They refuse plaintext from the start, as HashiCorp's agents do.
  scenario.step(late, ENCRYPTED);
  scenario.step(ours, ENCRYPTED);
  assert.equal(scenario.wrongMax, 0);
  assert.deepEqual(scenario.checkers.violations, []);
});
