/**
 * The parts of Lifeguard have the effects that the paper describes, on a small
 * scale.
 *
 * @slow it simulates many slow members, with and without Lifeguard
 */

import assert from "node:assert/strict";
import { defined } from "../../../lib/kit/assert.ts";
import {
  countFalsePositives,
  LIFEGUARD_CONFIGS,
  timeDetections,
} from "./lifeguard.ts";

const NODES = 40;

const CONFIGS = [LIFEGUARD_CONFIGS[0], LIFEGUARD_CONFIGS.at(-1)].map((parts) =>
  defined(parts, "configuration")
);

Deno.test("Lifeguard reduces false failures", () => {
  const [swim = 0, lifeguard = 0] = CONFIGS.map((parts) =>
    countFalsePositives({
      seed: 1,
      nodes: NODES,
      parts,
      slow: 8,
      blockedMs: 8_192,
      openMs: 64,
    }).all
  );
  assert.ok(swim > 50 && lifeguard < swim / 20, `${swim}, ${lifeguard}`);
});

Deno.test("members that fall silent for good are detected with and without Lifeguard", () => {
  for (const parts of CONFIGS) {
    const found = timeDetections({ seed: 1, nodes: NODES, parts, slow: 4 });
    assert.equal(found.slow, 4);
    assert.equal(found.firstMs.length, 4);
    assert.equal(found.allMs.length, 4);
    // The shortest suspicion of 40 members is 6.4 s.
    assert.ok(Math.min(...found.firstMs) > 6_400);
    assert.ok(Math.max(...found.allMs) < 40_000);
  }
});
