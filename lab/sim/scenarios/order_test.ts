/**
 * User events arrive in the order in which they were sent, in clusters with agents of both
 * kinds.
 *
 * Goal: each of our engines delivers two events that follow each other in their order,
 * whoever has sent them and however long they are. The others reverse no more of them than
 * in a cluster of their own, where they do so only if the first event is the longer one.
 * Method: four of nine members are our engines, the others follow the upstream rules
 * (`upstream_engine.ts`).
 *
 * @slow it simulates many clusters, or large ones
 */

import assert from "node:assert/strict";
import {
  ALL_UPSTREAM,
  MIXED,
  OF_ALL_LENGTHS,
  reversedPairs,
  SAME_LENGTH,
} from "./order.ts";

for (const loss of [0, 0.2]) {
  Deno.test(`pairs of events keep their order with ${100 * loss} % packet loss`, () => {
    const alike = reversedPairs({ kinds: MIXED, names: SAME_LENGTH, loss });
    assert.deepEqual([alike.ours, alike.missed], [[], 0]);
    assert.ok(alike.theirs <= loss / 10, `${alike.theirs} at the others`);

    const names = OF_ALL_LENGTHS;
    const mixed = reversedPairs({ kinds: MIXED, names, loss });
    const alone = reversedPairs({ kinds: ALL_UPSTREAM, names, loss });
    assert.deepEqual([mixed.ours, mixed.missed], [[], 0]);
    assert.ok(
      mixed.theirs < alone.theirs,
      `${mixed.theirs} at the others, ${alone.theirs} in a cluster of their own`,
    );
  });
}
