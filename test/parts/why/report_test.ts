import assert from "node:assert/strict";
import { FactKind } from "../../../lib/facts/kinds.ts";
import type { Testimony, TimedFact } from "../../../lib/facts/observations.ts";
import type { ConnectivityResult } from "../../../lib/parts/why/symptoms.ts";
import { reportOf } from "../../../lib/parts/why/report.ts";

function fact(kind: FactKind, other = "", agoS = 1): TimedFact {
  const ms = agoS * 1_000;
  return { kind, firstAgoMs: ms, lastAgoMs: ms, count: 1, other, value: 0 };
}

/** @param notes to which addresses the member has moved, and how long ago, s */
function observationsWith(...notes: readonly [string, number][]): Testimony {
  return {
    state: "dead",
    live: 2,
    known: 3,
    facts: notes.map(([other, agoS]) => fact(FactKind.moved, other, agoS)),
    tallies: [],
    lost: [],
    back: [],
  };
}

Deno.test("what several members noted at about one time is one line", () => {
  const { timeline } = reportOf({
    subject: "x",
    originator: "a",
    observations: new Map([
      [
        "a",
        observationsWith(["10.0.0.1", 90], ["10.0.0.2", 60], ["10.0.0.1", 20]),
      ],
      ["b", observationsWith(["10.0.0.1", 80], ["10.0.0.1", 30])],
    ]),
  });
  assert.deepEqual(timeline.map(({ text, count }) => [text, count]), [
    ["a and b saw x move to 10.0.0.1", 2],
    ["a saw x move to 10.0.0.2", 1],
    ["b and a saw x move to 10.0.0.1", 2],
  ]);
});

Deno.test("the timeline tells from where a member writes that does not answer", () => {
  const facts = [
    fact(FactKind.heard, "10.0.0.33", 1),
    fact(FactKind.heard, "", 90),
  ];
  const observations = new Map([["a", { ...observationsWith(), facts }]]);
  const { timeline } = reportOf({
    subject: "x",
    originator: "a",
    observations,
  });
  assert.deepEqual(timeline.map(({ text }) => text), [
    "a got pings from x, but no answer to its own pings",
    "a got pings from x (source address 10.0.0.33), but no answer to its own pings",
  ]);
});

Deno.test("a refused connection proves that the network of the originator works", () => {
  const nothing = { shortMs: undefined, longMs: undefined };
  const refused: ConnectivityResult = { ...nothing, stream: "refused" };
  const failed: ConnectivityResult = { ...nothing, stream: "failed" };
  const verdictOf = (
    testResult: ConnectivityResult,
    companion: ConnectivityResult,
  ) => {
    const { cause, blamed } = reportOf({
      subject: "x",
      originator: "a",
      observations: new Map([["a", observationsWith()]]),
      testResults: new Map([
        ["x", testResult],
        ["b", companion],
        ["c", companion],
      ]),
    });
    return `${cause} ${blamed}`;
  };
  // If all refuse, a firewall here may do that, so nobody is blamed.
  assert.equal(verdictOf(refused, refused), "crashed ");
  assert.equal(verdictOf(refused, failed), "crashed x");
  assert.equal(verdictOf(failed, refused), "silent x");
  assert.equal(verdictOf(failed, failed), "isolated a");
});

Deno.test("a thousand observers may say forty different things each", () => {
  const witnesses = Array.from({ length: 1_000 }, (_, i) => `n${i}`);
  const { timeline } = reportOf({
    subject: "x",
    originator: "n0",
    // If each line were compared with all others, this would take a minute.
    observations: new Map(witnesses.map((name) => [
      name,
      observationsWith(
        ...Array.from(
          { length: 40 },
          (_, i): [string, number] => [`${name} ${i}`, i],
        ),
      ),
    ])),
  });
  assert.equal(timeline.length, 100);
});

Deno.test("advice names its member, unless it is shared or the name needs quotes", () => {
  const facts = [fact(FactKind.unanswered), fact(FactKind.failed)];
  const adviceFor = (subject: string, isShared = false): string => {
    const observations = new Map([["a", { ...observationsWith(), facts }]]);
    return reportOf({ subject, originator: "a", observations }, isShared)
      .advice;
  };
  assert.match(adviceFor("web1"), /`serf force-leave -prune web1`/);
  assert.match(adviceFor("web1", true), /`serf force-leave -prune NODE`/);
  for (const name of ["a; reboot", "-prune", "$&"]) {
    assert.match(adviceFor(name), /`serf force-leave -prune NODE`/);
  }
});
