/** What claims leave in the facts for `serf why`, in the metrics, and in memberlist's log lines. */

import assert from "node:assert/strict";
import type { Message } from "../../../lib/wire/messages.ts";
import { alive, dead, left, LoneEngine, suspect } from "./lone_engine.ts";

Deno.test("each change in the life of a member is one fact", () => {
  const a = new LoneEngine("");
  a.receive([
    alive("b", 1),
    alive("b", 2),
    suspect("b", 2, "c"),
    alive("b", 3),
    dead("b", 3, "d"),
  ]);
  // Equal facts within 10 s would be merged.
  a.advance(11_000);
  a.receive(alive("b", 4));
  a.receive([alive("b", 5), left("b", 5)]);
  a.receive(alive("b", 1, { port: 8000 }));
  assert.deepEqual(a.facts(), [
    "joined b 1",
    "accused b c",
    "refuted b",
    "failed b d",
    "joined b 4",
    "left b b",
    "moved b 10.0.0.2:8000",
  ]);
  assert.deepEqual(a.logs(/Updating/), [
    "INFO Updating address for left or failed node b from 10.0.0.2:7946 to 10.0.0.2:8000",
  ]);
});

Deno.test("a refutation is a warning, except soon after a planned restart in which we were not declared dead", () => {
  const rows: [Message, afterMs: number, string][] = [
    [suspect("a", 1), 999, "INFO Refuting a suspect message (from: x)"],
    [suspect("a", 1), 1_001, "WARN Refuting a suspect message (from: x)"],
    [dead("a", 1), 999, "WARN Refuting a dead message (from: x)"],
    [
      alive("a", 2),
      999,
      "INFO Refuting an alive message for 'a' (10.0.0.1:7946)",
    ],
  ];
  for (const [claim, afterMs, line] of rows) {
    const a = new LoneEngine("");
    a.engine.expectRefutations(1_000);
    a.advance(afterMs);
    a.receive(claim);
    assert.deepEqual(a.logs(/Refuting/), [line]);
  }
});

Deno.test("a refuted alive message is counted, and only a refuted accusation is a fact", () => {
  const a = new LoneEngine("");
  const before = a.engine.metrics.msgAlive.value;
  a.receive([alive("a", 2), suspect("a", 3, "c")]);
  assert.equal(a.engine.metrics.msgAlive.value - before, 1);
  assert.deepEqual(a.facts(), ["refuted a c"]);
});

Deno.test("a suspicion that expires with too few confirmations counts as degraded", () => {
  for (const [accusers, degraded] of [["cd", 1], ["cde", 0]] as const) {
    const a = new LoneEngine("bcde");
    a.receive([...accusers].map((from) => suspect("b", 1, from)));
    a.until(() => a.stateOf("b") === "dead");
    assert.equal(a.engine.metrics.degradedTimeout.value, degraded);
    const confirmations = accusers.length - 1;
    assert.deepEqual(a.logs(/Marking/), [
      `INFO Marking b as failed, suspect timeout reached (${confirmations} peer confirmations)`,
    ]);
  }
});
