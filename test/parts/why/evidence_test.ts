import assert from "node:assert/strict";
import { FactKind } from "../../../lib/facts/kinds.ts";
import type { Testimony } from "../../../lib/facts/observations.ts";
import { explain } from "../../../lib/parts/why/hypotheses.ts";
import { ObservationCollector } from "../../../lib/parts/why/evidence.ts";

/** Says that something of this kind happened, so long ago, and perhaps more. */
function observations(
  kind: FactKind,
  agoMs: number,
  ...others: Testimony["facts"]
): Testimony {
  const fact = { kind, count: 1, other: "", value: 0 };
  return {
    state: "alive",
    live: 2,
    known: 2,
    facts: [...others, { ...fact, firstAgoMs: agoMs, lastAgoMs: agoMs }],
    tallies: [],
    lost: [],
    back: [],
  };
}

Deno.test("an answer that was on its way for seconds makes no restart of a first start", () => {
  /** b has started 5 s ago. Before that, a may have seen another process of it. */
  const causeOf = (joinedAgoMs: number, answerMs: number) => {
    const collector = new ObservationCollector("b", "a", 0);
    collector.add("b", observations(FactKind.started, 5_000), answerMs);
    const own = observations(FactKind.joined, joinedAgoMs + answerMs);
    return explain(collector.end(own, answerMs))[0].cause;
  };
  assert.equal(causeOf(4_900, 10), "healthy");
  assert.equal(causeOf(4_900, 3_000), "healthy");
  assert.equal(causeOf(60_000, 10), "restartedBlank");
  assert.equal(causeOf(60_000, 3_000), "restartedBlank");
});

Deno.test("a member that was restarted on a busy machine was restarted", () => {
  /** b has started 5 s ago, and soon stood still for so long. a has known it for a minute. */
  const causeOf = (stillMs: number) => {
    const collector = new ObservationCollector("b", "a", 0);
    const late = {
      kind: FactKind.late,
      count: 1,
      other: "",
      value: stillMs,
      firstAgoMs: 4_000,
      lastAgoMs: 4_000,
    };
    collector.add("b", observations(FactKind.started, 5_000, late), 10);
    return explain(collector.end(observations(FactKind.joined, 60_000), 10))[0]
      .cause;
  };
  assert.equal(causeOf(600), "restartedBlank");
  assert.equal(causeOf(3_000), "paused");
});
