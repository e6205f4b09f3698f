import assert from "node:assert/strict";
import { FactKind } from "../../lib/facts/kinds.ts";
import { FactRing } from "../../lib/facts/fact_ring.ts";

const whos = (ring: FactRing) => [...ring.newestFirst()].map(({ who }) => who);

Deno.test("FactRing counts a repetition for ten seconds, then begins anew", () => {
  const ring = new FactRing(8);
  ring.add(FactKind.unanswered, 0, "a", "", 100);
  ring.add(FactKind.unanswered, 1_000, "b");
  ring.add(FactKind.unanswered, 9_000, "a", "", 300);
  ring.add(FactKind.unanswered, 11_000, "a");
  const facts = [...ring.newestFirst()];
  assert.deepEqual(facts.map(({ who, count }) => `${who} ${count}`), [
    "a 1",
    "b 1",
    "a 2",
  ]);
  const { firstMs, lastMs, value } = facts[2] as typeof facts[0];
  assert.deepEqual([firstMs, lastMs, value], [0, 9_000, 300]);
});

Deno.test("a flood of forged facts leaves most of the ring alone", () => {
  const ring = new FactRing(100);
  for (let i = 0; i < 50; i++) ring.add(FactKind.joined, 0, `m${i}`);
  for (let i = 0; i < 10_000; i++) {
    ring.addForgeable(FactKind.keyDiffers, i / 1_000, "", `10.0.0.1:${i}`);
  }
  assert.equal(whos(ring).filter((who) => who !== "").length, 50);
  assert.ok(ring.size <= 50 + 32 + 10);
});

Deno.test("FactRing does not keep names that no member can have", () => {
  const ring = new FactRing(1);
  ring.add(FactKind.accused, 0, "a", "x".repeat(60_000));
  assert.equal([...ring.newestFirst()][0]?.other, "");
});
