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
  const story = keyRotationScenario({ seed: SEED, nodes: NODES });
  assert.deepEqual(story.violations, []);
  for (const { name, tookMs, falseFailures } of story.chapters) {
    assert.notEqual(tookMs, undefined, `${name}: never`);
    assert.equal(falseFailures, 0, name);
  }
  assert.deepEqual(story.suspicions, []);
  assert.deepEqual(story.complaints, []);

  assert.deepEqual(
    story.changes.map(({ kind }) => kind),
    ["install", "use", "remove", "list"],
  );
  assert.equal(new Set(story.changes.map(({ by }) => by)).size, 4);
  for (const { kind, error, report } of story.changes) {
    assert.equal(error, undefined, kind);
    const { nodes, responses, errors, messages } = report;
    assert.deepEqual(
      [nodes, responses, errors, messages.size],
      [NODES, NODES, 0, 0],
      kind,
    );
  }
  const counts = new Map([[NEW_KEY.toBase64(), NODES]]);
  assert.deepEqual(story.changes.at(-1)?.report.keyCounts, counts);
  assert.deepEqual(story.changes.at(-1)?.report.primaryCounts, counts);
  assert.equal(story.renewed, NODES);

  assert.ok(story.delivered.size > 30, `${story.delivered.size} events`);
  for (const [name, nodes] of story.delivered) {
    assert.equal(nodes, NODES, `${name} was delivered by ${nodes} nodes`);
  }
});
