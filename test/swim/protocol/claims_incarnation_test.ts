/** What happens when a member's incarnation reaches its end, and begins again. */

import assert from "node:assert/strict";
import { Claims } from "../../../lib/swim/protocol/claims.ts";
import type { SwimCore } from "../../../lib/swim/protocol/core.ts";
import {
  INCARNATION_MAX,
  isNewer,
  isOlder,
  nextIncarnation,
} from "../../../lib/swim/protocol/member.ts";
import { coreOf, type Node } from "../arena.ts";

interface Side {
  readonly core: SwimCore;
  readonly claims: Claims;
  readonly host: Node;
}

Deno.test("isNewer() agrees with the order in which incarnations are announced", () => {
  let held = INCARNATION_MAX - 500;
  for (let i = 0; i < 1_000; i++) {
    const next = nextIncarnation(held);
    assert.ok(isNewer(next, held), `${next} after ${held}`);
    assert.ok(!isNewer(held, held) && !isOlder(held, held));
    held = next;
  }
  assert.ok(isOlder(INCARNATION_MAX - 1, INCARNATION_MAX));
  assert.ok(isNewer(1, INCARNATION_MAX));
  assert.ok(!isNewer(0, INCARNATION_MAX), "0 means unknown");
  assert.ok(isNewer(2 ** 31, 1) && isOlder(1, 2 ** 31));
});

Deno.test("a member at the last incarnation can still change its tags and refute", () => {
  const [a, b] = ["a", "b"].map((name) => {
    const { core, host } = coreOf(name);
    return { core, claims: new Claims(core), host };
  }) as [Side, Side];
  b.claims.announce();
  const tell = () => {
    const { self, incarnation } = a.core;
    assert.ok(self !== undefined);
    const { node } = self;
    b.claims.alive({ kind: "alive", incarnation, node });
  };
  const seen = () => b.core.members.get("a");
  a.core.raiseIncarnation(INCARNATION_MAX - 2);
  a.claims.announce();
  tell();
  assert.equal(seen()?.incarnation, INCARNATION_MAX);
  a.host.meta = Uint8Array.of(1);
  a.claims.announce();
  tell();
  assert.deepEqual(seen()?.node.meta, Uint8Array.of(1));
  // An accusation of before the end is refused, and one of now is refuted.
  const accuse = (incarnation: number) =>
    b.claims.suspect({ kind: "suspect", incarnation, node: "a", from: "x" });
  assert.ok(b.claims.refusesIncarnation("a", INCARNATION_MAX));
  accuse(1);
  assert.equal(seen()?.state, "suspect");
  a.claims.suspect({ kind: "suspect", incarnation: 1, node: "a", from: "x" });
  tell();
  assert.equal(seen()?.state, "alive");
  assert.equal(seen()?.incarnation, 2);
});
