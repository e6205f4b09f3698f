/** The rules by which `serf why` judges. The agent a is asked about x; b and c are companions. */

import assert from "node:assert/strict";
import { shortExaminedText } from "../../../lib/parts/why/examined.ts";
import { FactKind, type FactName } from "../../../lib/facts/kinds.ts";
import type { Testimony, TimedFact } from "../../../lib/facts/observations.ts";
import type { DiagnosisInput } from "../../../lib/parts/why/evidence.ts";
import { reportOf, type WhyReport } from "../../../lib/parts/why/report.ts";
import type { ConnectivityResult } from "../../../lib/parts/why/symptoms.ts";

const GOOD: ConnectivityResult = {
  shortMs: 1,
  longMs: 1,
  stream: "answered",
  pings: { sent: 20, answered: 20, lost: 0 },
};
const SILENT: ConnectivityResult = {
  shortMs: undefined,
  longMs: undefined,
  stream: "failed",
  pings: { sent: 15, answered: 0, lost: 0 },
};
const REFUSED: ConnectivityResult = { ...SILENT, stream: "refused" };
const CONNECTED: ConnectivityResult = { ...SILENT, stream: "connected" };
const TCP_ONLY: ConnectivityResult = { ...SILENT, stream: "answered" };
const SHORT_ONLY: ConnectivityResult = { ...GOOD, longMs: undefined };
const LOSSY: ConnectivityResult = {
  ...GOOD,
  pings: { sent: 24, answered: 15, lost: 9 },
};

function fact(
  name: FactName,
  agoSeconds: number,
  more: Partial<TimedFact> = {},
): TimedFact {
  const ms = agoSeconds * 1_000;
  const kind = FactKind[name];
  return {
    kind,
    firstAgoMs: ms,
    lastAgoMs: ms,
    count: 1,
    other: "",
    value: 0,
    ...more,
  };
}

function observations(
  facts: readonly TimedFact[] = [],
  more: Partial<Testimony> = {},
): Testimony {
  return {
    state: "alive",
    live: 4,
    known: 4,
    facts,
    tallies: [],
    lost: [],
    back: [],
    ...more,
  };
}

function ask(
  testResults: Readonly<Record<string, ConnectivityResult>>,
  byObserver: Readonly<Record<string, Testimony>> = {},
  more: Partial<DiagnosisInput> = {},
): WhyReport {
  return reportOf({
    subject: "x",
    originator: "a",
    testResults: new Map(Object.entries(testResults)),
    observations: new Map(Object.entries({ a: observations(), ...byObserver })),
    ...more,
  });
}

/** The cause, and who is blamed for it. */
function judge(...given: Parameters<typeof ask>): string {
  const { cause, blamed } = ask(...given);
  return `${cause}: ${blamed.join() || "nobody"}`;
}

Deno.test("a member that answered late is not slow once it is dead", () => {
  const late = [fact("answeredLate", 3, { count: 4 })];
  const dead = { a: observations(late, { state: "dead" }) };
  assert.equal(
    judge({ x: REFUSED, b: GOOD }, { a: observations(late) }),
    "crashed: x",
  );
  assert.equal(judge({ x: SILENT, b: GOOD }, dead), "silent: x");
  assert.equal(judge({ x: CONNECTED, b: GOOD }, dead), "hung: x");
  const undecided = ask({ x: CONNECTED, b: GOOD }, { a: observations(late) });
  assert.match(
    undecided.verdict,
    /answers late\. But .* may also have stopped/,
  );
});

Deno.test("the current connectivity test overrules other old facts, too", () => {
  const wrongKey = { a: observations([fact("keyDiffers", 20)]) };
  assert.equal(judge({ x: REFUSED, b: GOOD }, wrongKey), "crashed: x");
  const reachedOnce = { a: observations([fact("answeredAround", 400)]) };
  assert.equal(judge({ x: SILENT, b: GOOD }, reachedOnce), "silent: x");
  const tallies = [{ kind: FactKind.answeredAround, count: 9, members: 3 }];
  const lost = observations([], { tallies });
  assert.equal(
    judge({ x: GOOD, b: GOOD }, { a: lost, b: lost }),
    "healthy: nobody",
  );
});

Deno.test("a member that has answered the question of all has not crashed", () => {
  assert.equal(
    judge({ x: REFUSED, b: GOOD }, { x: observations() }),
    "link: x,a",
  );
});

Deno.test("loss is counted, and is no filter or small MTU", () => {
  for (
    const x of [
      LOSSY,
      { ...LOSSY, longMs: undefined },
      { ...LOSSY, stream: "failed" },
    ] as const
  ) {
    assert.equal(judge({ x, b: GOOD, c: GOOD }), "lossy: x");
  }
  assert.match(ask({ x: LOSSY, b: GOOD }).verdict, /9 of 24 pings/);
  // A member that stands still during the connectivity test has lost nothing, but is not surely
  // well.
  const stalled = ask({
    x: { ...GOOD, pings: { sent: 15, answered: 6, lost: 0 } },
    b: GOOD,
  });
  assert.deepEqual([stalled.blamed, stalled.certain], [[], false]);
  const once = { ...GOOD, pings: { sent: 60, answered: 59, lost: 1 } };
  assert.equal(judge({ x: once, b: GOOD }), "healthy: nobody");
  assert.equal(judge({ x: GOOD, b: LOSSY }), "healthy: nobody");
  assert.equal(judge({ x: LOSSY, b: once, c: once }), "lossy: nobody");
  assert.match(
    ask({ x: LOSSY, b: LOSSY }).verdict,
    /its own link or in the whole network/,
  );
});

Deno.test("a blocked path is blamed on the end that the other connectivity tests single out", () => {
  const symptoms: Readonly<Record<string, ConnectivityResult>> = {
    mtu: SHORT_ONLY,
    udpFiltered: TCP_ONLY,
    tcpFiltered: { ...GOOD, stream: "failed" },
    refusal: { ...GOOD, stream: "refused" },
  };
  for (const [cause, bad] of Object.entries(symptoms)) {
    assert.equal(judge({ x: bad, b: GOOD, c: GOOD }), `${cause}: x`);
    assert.equal(judge({ x: bad, b: bad, c: bad }), `${cause}: a`);
    assert.doesNotMatch(ask({ x: bad, b: bad }).verdict, /\bx\b/);
    // A dead member tells nothing either way.
    assert.equal(judge({ x: bad, b: bad, c: REFUSED }), `${cause}: a`);
    assert.equal(judge({ x: bad, b: bad, c: GOOD }), `${cause}: nobody`);
    assert.equal(judge({ x: bad }), `${cause}: nobody`);
    assert.equal(
      judge({ b: bad, c: bad }, {}, { subject: "a" }),
      `${cause}: a`,
    );
  }
});

Deno.test("a refusal is no crash if running members refuse, too", () => {
  const refusing: ConnectivityResult = { ...GOOD, stream: "refused" };
  const { cause, also } = ask({ x: REFUSED, b: refusing, c: refusing });
  assert.deepEqual([cause, also?.[0]?.cause], ["silent", "refusal"]);
});

Deno.test("one late answer does not make an agent that is cut off overloaded", () => {
  const tallies = [{ kind: FactKind.answeredLate, count: 1, members: 1 }];
  const own = { a: observations([], { tallies }) };
  assert.equal(judge({ x: SILENT, b: SILENT }, own), "isolated: a");
});

Deno.test("failures seen by the originator do not count as silence of the member", () => {
  const sendError = {
    address: "[fd00::2]:7946",
    text: "network is unreachable",
  };
  const heard = { a: observations([fact("heard", 1, { other: "10.0.0.2" })]) };
  for (const testResult of [SILENT, TCP_ONLY]) {
    const { verdict, blamed } = ask(
      { x: { ...testResult, sendError }, b: GOOD },
      heard,
    );
    assert.equal(
      verdict,
      "a cannot send to the IPv6 address [fd00::2]:7946: network is unreachable",
    );
    assert.deepEqual(blamed, ["a"]);
  }
  assert.equal(
    judge({ x: GOOD, b: { ...SILENT, sendError } }),
    "healthy: nobody",
  );
  assert.equal(
    judge({ x: { ...CONNECTED, isTurnedAway: true }, b: GOOD }),
    "turnsAway: x",
  );
});

Deno.test("two readings, and two faults, are both given", () => {
  const verdictOf = (...given: Parameters<typeof ask>) => ask(...given).verdict;
  assert.match(
    verdictOf({ x: SILENT, b: SILENT, c: GOOD }),
    /is cut, or their machines are down/,
  );
  assert.match(verdictOf({ x: SILENT }), /may also be at a$/);
  assert.match(ask({ x: SILENT, b: GOOD }).advice, /crashed behind a firewall/);
  const checks = [{ name: "web", isCritical: true, output: "", since: "" }];
  const { cause, also } = ask({ x: SHORT_ONLY, b: SHORT_ONLY }, {}, { checks });
  assert.deepEqual(
    [cause, also?.map((each) => each.cause)],
    ["checkFails", [
      "mtu",
    ]],
  );
});

Deno.test("is healthy says what was looked at", () => {
  assert.match(
    ask({ x: GOOD }).examined ?? "",
    /^Checked: the network paths from a \(20 of 20 pings answered, .*Not checked: .*what the other members saw/,
  );
  assert.match(
    ask({ b: GOOD }, {}, { subject: "a" }).examined ?? "",
    /Not checked: the network paths from other members to it/,
  );
  assert.equal(ask({ x: { ...GOOD, stream: "connected" } }).certain, false);
  assert.equal(ask({ x: REFUSED }).examined, undefined);
  assert.equal(
    shortExaminedText(ask({ x: GOOD }).examined ?? ""),
    "Checked from a: 20 of 20 pings, TCP, its checks.",
  );
  assert.match(
    shortExaminedText(
      ask({ x: { ...GOOD, stream: "connected" } }).examined ?? "",
    ),
    /pings, no answer over TCP, /,
  );
});

Deno.test("a planned or an old restart needs no action", () => {
  const adviceAfter = (end: FactName, agoSeconds: number) =>
    ask(
      { x: GOOD },
      {
        a: observations([fact(end, agoSeconds + 5)]),
        x: observations([fact("started", agoSeconds, { value: 1 })]),
      },
    ).advice;
  assert.equal(adviceAfter("failed", 10), "Its log says why it exited.");
  assert.equal(
    adviceAfter("left", 10),
    "Nothing to do: it had left gracefully.",
  );
  assert.equal(
    adviceAfter("failed", 300),
    "Nothing to do now: that was 5 min ago.",
  );
});

Deno.test("a dead member gets no traffic from a list that nobody has", () => {
  const textWith = (lists: readonly string[], hasLists = true) =>
    ask(
      { x: REFUSED },
      {},
      {
        hasLists,
        traffic: {
          getsTraffic: true,
          retained: "because no server is healthy",
          lists,
        },
      },
    ).work?.text ?? "";
  assert.match(
    textWith([]),
    /^No plug-in at a has it in a server list\. A server list for its role would retain it/,
  );
  assert.match(textWith(["web"]), /^It still gets traffic/);
  assert.equal(textWith([], false), "");
});

Deno.test("a lost member is gone if a live member has its address", () => {
  const { cause, verdict, certain } = ask(
    { x: REFUSED },
    {},
    { traffic: { getsTraffic: false, addressOwner: "api", lists: [] } },
  );
  assert.deepEqual(
    [cause, verdict, certain],
    [
      "replaced",
      "x is gone, and the live member api has its address now",
      true,
    ],
  );
});

Deno.test("a member that answers is not healthy while it is listed as leaving", () => {
  assert.equal(judge({ x: GOOD, b: GOOD }), "healthy: nobody");
  const { cause, verdict } = ask({ x: GOOD, b: GOOD }, {}, { isLeaving: true });
  assert.equal(cause, "leaving");
  assert.match(verdict, /^x answers, but this agent lists it as leaving/);
  assert.equal(
    judge({ x: REFUSED, b: GOOD }, {}, { isLeaving: true }),
    "crashed: x",
  );
});
