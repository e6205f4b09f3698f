/**
 * How long a suspicion lasts; see sections 4.6 and 4.7 of `docs/internals/protocol/memberlist.md`.
 */

import assert from "node:assert/strict";
import { Deadlines } from "../../../lib/kit/deadlines.ts";
import { Suspicion } from "../../../lib/swim/protocol/suspicion.ts";
import { LoneEngine, suspect } from "./lone_engine.ts";

Deno.test("an unconfirmed suspicion has the longest timeout, unless too few members could confirm it", () => {
  const rows = [
    { peers: "bc", suspicionMult: 4, expectedMs: 4_000 },
    { peers: "bcd", suspicionMult: 4, expectedMs: 24_000 },
    { peers: "b", suspicionMult: 3, expectedMs: 3_000 },
    { peers: "bc", suspicionMult: 3, expectedMs: 18_000 },
  ];
  for (const { peers, suspicionMult, expectedMs } of rows) {
    const a = new LoneEngine(peers, { profile: { suspicionMult } });
    a.receive(suspect("b", 1));
    assert.equal(a.until(() => a.stateOf("b") === "dead"), expectedMs, peers);
  }
});

Deno.test("our own pause does not count towards a suspicion, up to the longest timeout", () => {
  for (const [pauseMs, deadAtMs] of [[1_500, 5_500], [22_000, 24_000]]) {
    const a = new LoneEngine("bc", { hasExtensions: true });
    a.receive(suspect("b", 1));
    // The engine gets no input until long after its next deadline, as in a stopped process.
    a.nowMs = (a.engine.nextDeadlineMs() as number) + (pauseMs as number);
    a.until(() => a.stateOf("b") === "dead");
    assert.equal(a.nowMs, deadAtMs);
  }
});

Deno.test("Suspicion.confirm() remembers a few accusers beyond those that shorten the timeout", () => {
  for (const [expected, remembered] of [[0, 4], [6, 7]] as const) {
    const timer = new Deadlines().add(Infinity, () => {});
    const suspicion = new Suspicion(expected, 1_000, 6_000, 0, "a", timer);
    const shortening = [..."bcdefghij"].filter((name) =>
      suspicion.confirm(name)
    );
    assert.equal(shortening.length, expected);
    assert.equal(suspicion.confirmations, expected);
    assert.equal(suspicion.accusersOtherThan("z"), remembered);
    assert.equal(suspicion.accusersOtherThan("a"), remembered - 1);
  }
});
