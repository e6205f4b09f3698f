import assert from "node:assert/strict";
import {
  ConnectionBudget,
  GOSSIP_STREAMS_MAX,
} from "../../lib/net/connection_budget.ts";

const PORTS = { rpc: 1_088, http: 1_024, dns: 256, files: 256 };

/** The sizes of the tables when all ports are open, the gossip port first. */
function sizesAt(limit: number, budget = new ConnectionBudget()): number[] {
  budget.setLimit(limit);
  const sizes = Object.entries(PORTS).map(([port, max]) => {
    const fit = budget.claim(port, max);
    return () => fit(max);
  });
  return [budget.fitGossip(GOSSIP_STREAMS_MAX), ...sizes.map((size) => size())];
}

Deno.test("the ports together leave descriptors for the agent's own work", () => {
  for (let limit = 256; limit < 5_000; limit += 7) {
    const taken = sizesAt(limit).reduce((sum, size) => sum + size);
    assert.ok(limit - taken >= 120, `${taken} of ${limit}`);
  }
});

Deno.test("no table shrinks from the wanted limit on", () => {
  const usual = [GOSSIP_STREAMS_MAX, ...Object.values(PORTS)];
  const budget = new ConnectionBudget();
  assert.deepEqual(sizesAt(Infinity, budget), usual);
  assert.ok(budget.wantedLimit <= 4_096);
  assert.deepEqual(sizesAt(budget.wantedLimit), usual);
  assert.notDeepEqual(sizesAt(budget.wantedLimit - 8), usual);
});

Deno.test("only open ports get a share, and each gets one", () => {
  const budget = new ConnectionBudget();
  budget.setLimit(1_024);
  const fit = budget.claim("rpc", 1_024);
  assert.equal(fit(1_024), 512);
  budget.claim("http", 1_024);
  budget.claim("http", 1_024);
  assert.equal(fit(1_024), 256);
  assert.equal(budget.fitGossip(GOSSIP_STREAMS_MAX), 256);
});

Deno.test("every port takes a few connections, however low the limit is", () => {
  assert.deepEqual(sizesAt(64), [8, 8, 8, 8, 8]);
});
