/**
 * Changing the key of a large cluster while it runs.
 *
 * Goal: install, use and remove, each started at a different one of 50 nodes,
 * succeed on all nodes. No node misses a user event or refuses a packet, no
 * node is ever called failed, and at the end all nodes have only the new key.
 * `key_rotation.ts` has the run. Another test leaves out a step, to show that
 * this one can fail. A third uses a key that only one node has.
 */

import assert from "node:assert/strict";
import { keyRotationScenario } from "./key_rotation.ts";

const NODES = 50;
const SEED = 1;
const NEW_KEY = new Uint8Array(16).fill(2);

Deno.test(`${NODES} nodes change their key under load without any loss`, () => {
  const scenario = keyRotationScenario({ seed: SEED, nodes: NODES });
  assert.deepEqual(scenario.violations, []);
  for (const { name, tookMs, falseFailures } of scenario.chapters) {
    assert.notEqual(tookMs, undefined, `${name}: never`);
    assert.equal(falseFailures, 0, name);
  }
  assert.deepEqual(scenario.suspicions, []);
  assert.deepEqual(scenario.complaints, []);

  assert.deepEqual(
    scenario.changes.map(({ kind }) => kind),
    ["install", "use", "remove", "list"],
  );
  assert.equal(new Set(scenario.changes.map(({ by }) => by)).size, 4);
  for (const { kind, error, report } of scenario.changes) {
    assert.equal(error, undefined, kind);
    const { nodes, responses, errors, messages } = report;
    assert.deepEqual(
      [nodes, responses, errors, messages.size],
      [NODES, NODES, 0, 0],
      kind,
    );
  }
  const counts = new Map([[NEW_KEY.toBase64(), NODES]]);
  assert.deepEqual(scenario.changes.at(-1)?.report.keyCounts, counts);
  assert.deepEqual(scenario.changes.at(-1)?.report.primaryCounts, counts);
  assert.equal(scenario.renewed, NODES);

  assert.ok(scenario.delivered.size > 30, `${scenario.delivered.size} events`);
  for (const [name, nodes] of scenario.delivered) {
    assert.equal(nodes, NODES, `${name} was delivered by ${nodes} nodes`);
  }
});
