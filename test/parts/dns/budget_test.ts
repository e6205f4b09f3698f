import assert from "node:assert/strict";
import { DnsBudget } from "../../../lib/parts/dns/budget.ts";

/** How often `take` succeeds in ten seconds of 20,000 attempts each. */
function successes(take: (nowMs: number) => boolean): number {
  let count = 0;
  for (let i = 0; i < 200_000; i++) if (take(i / 20)) count++;
  return count;
}

Deno.test("a flood from one source leaves answers for others, and TCP", () => {
  const budget = new DnsBudget();
  let others = 0;
  const flood = successes((nowMs) => {
    if (nowMs % 10 === 0 && budget.udp.take("10.0.0.2", nowMs)) others++;
    return budget.udp.take("10.0.0.1", nowMs);
  });
  assert.ok(flood < 21_000, `${flood} answers`);
  assert.equal(others, 1_000);
  assert.ok(budget.tcp.take("10.0.0.1", 10_000));
});

Deno.test("a flood from forged sources gets a limited number of answers", () => {
  const budget = new DnsBudget();
  let i = 0;
  const flood = successes((nowMs) => budget.udp.take(`s${i++}`, nowMs));
  assert.ok(flood < 42_000, `${flood} answers`);
});

Deno.test("long answers to an address that may be forged are limited", () => {
  const budget = new DnsBudget();
  const sent = successes((nowMs) =>
    budget.takeExcess("10.0.0.1", 1_200, nowMs)
  );
  assert.ok(sent * 1_200 < 11 * 65_536 + 1_200, `${sent} answers`);
  // An answer that is no longer than its question harms nobody.
  assert.ok(budget.takeExcess("10.0.0.1", 0, 10_000));
});

Deno.test("packets are read in small groups", () => {
  const budget = new DnsBudget();
  let inRow = 0;
  while (budget.pauseMs(0) === 0) inRow++;
  assert.ok(inRow <= 50);
});
