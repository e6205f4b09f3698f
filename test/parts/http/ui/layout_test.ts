import assert from "node:assert/strict";
import { distanceNs } from "../../../../lib/coordinate/coordinate.ts";
import { layoutAround, rttMsOf } from "../../../../lib/parts/http/ui/layout.js";

function at(x: number, y: number) {
  return { vec: [x, y, 0], height: 0.0001, adjustment: 0, error: 0.1 };
}

/** Two near, two far away in one place, one far away in another. */
const COORDINATES = new Map([
  ["a", at(0, 0)],
  ["b", at(0.0005, 0)],
  ["far1", at(0.03, 0.001)],
  ["far2", at(0.03, 0.0011)],
  ["west", at(-0.03, 0.02)],
]);

Deno.test("rttMsOf() estimates as the agent does", () => {
  const a = { ...at(0.01, 0.02), adjustment: 0.002 };
  const b = { ...at(0.03, 0.01), adjustment: -0.001 };
  assert.ok(Math.abs(rttMsOf(a, b) - distanceNs(a, b) / 1e6) < 1e-5);
  const odd = { ...b, adjustment: -1 };
  assert.ok(Math.abs(rttMsOf(a, odd) - distanceNs(a, odd) / 1e6) < 1e-5);
});

Deno.test("layoutAround() shows true distances from the middle", () => {
  const { positions, radiusOf, circles } = layoutAround(COORDINATES, "a");
  assert.deepEqual(positions.map(({ name }) => name), [...COORDINATES.keys()]);
  for (const { x, y, rttMs } of positions) {
    assert.ok(Math.abs(Math.hypot(x, y) - radiusOf(rttMs)) < 1e-9);
    assert.ok(Math.hypot(x, y) < 1 + 1e-9);
  }
  assert.ok(circles.length > 1);
  assert.ok(circles.every((ms) => radiusOf(ms) < 1.1));
});

Deno.test("layoutAround() puts members near each other in one direction, side by side", () => {
  const { positions } = layoutAround(COORDINATES, "a");
  const [far1, far2, west] = ["far1", "far2", "west"].map((wanted) => {
    const position = positions.find(({ name }) => name === wanted);
    assert.ok(position !== undefined);
    return position;
  });
  assert.ok(far1 && far2 && west);
  const apart = Math.hypot(far1.x - far2.x, far1.y - far2.y);
  assert.ok(apart > 0.09 && apart < 0.2, `${apart}`);
  assert.ok(Math.hypot(far1.x - west.x, far1.y - west.y) > 1);
});

Deno.test("layoutAround() bears members at the same point", () => {
  const same = new Map(["a", "b", "c"].map((name) => [name, at(0, 0)]));
  const { positions } = layoutAround(same, "b");
  for (const { x, y } of positions) assert.ok(Number.isFinite(x + y));
});
