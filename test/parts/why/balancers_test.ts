/** What `serf why` says when load balancers have a verdict of their own. */

import assert from "node:assert/strict";
import { FactKind } from "../../../lib/facts/kinds.ts";
import type { Testimony } from "../../../lib/facts/observations.ts";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import {
  type AgentFinding,
  ReportedFindings,
} from "../../../lib/parts/why/balancers.ts";
import type { DiagnosisInput } from "../../../lib/parts/why/evidence.ts";
import { reportOf, type WhyReport } from "../../../lib/parts/why/report.ts";

const ALIVE: Testimony = {
  state: "alive",
  live: 2,
  known: 2,
  facts: [],
  tallies: [],
  lost: [],
  back: [],
};
const DOWN: AgentFinding = {
  agent: "lb",
  plugin: "web",
  level: "fail",
  text: "HAProxy has x DOWN",
};
const UP: AgentFinding = {
  agent: "lb2",
  plugin: "web",
  level: "ok",
  text: "HAProxy has x UP",
};

function reportWith(more: Partial<DiagnosisInput>): WhyReport {
  return reportOf({
    subject: "x",
    originator: "lb",
    observations: new Map([["lb", ALIVE], ["x", ALIVE]]),
    testResults: new Map([["x", {
      shortMs: 1,
      longMs: 1,
      stream: "answered",
    }]]),
    traffic: { getsTraffic: true, lists: ["web"] },
    ...more,
  });
}

Deno.test("a member that a balancer has down is not well", () => {
  const { cause, verdict, work } = reportWith({ balancers: [DOWN] });
  assert.equal(cause, "balancerDown");
  assert.equal(
    verdict,
    "The agent of x answers, but HAProxy has x DOWN (plug-in web at lb)",
  );
  assert.equal(work?.gets_work, false);
  assert.equal(reportWith({ balancers: [UP] }).cause, "healthy");
});

Deno.test("it still gets traffic if another program has it", () => {
  const { cause, work } = reportWith({ balancers: [DOWN, UP] });
  assert.deepEqual([cause, work?.gets_work], ["balancerDown", true]);
  assert.match(work?.text ?? "", /HAProxy has x UP \(plug-in web at lb2\)$/);
  const both = { getsTraffic: true, lists: ["web", "nginx"] };
  assert.equal(
    reportWith({ balancers: [DOWN], traffic: both }).work?.gets_work,
    true,
  );
});

Deno.test("a held list gives no traffic to a server that is down", () => {
  const { verdict, advice, work } = reportWith({
    balancers: [DOWN],
    checks: [{ name: "http", isCritical: true, output: "500", since: "" }],
    traffic: {
      getsTraffic: true,
      obstacle: "check",
      retained: "because no server is healthy",
      lists: ["web"],
    },
  });
  assert.match(verdict, /DOWN .*; its check http has failed, with "500"$/);
  assert.match(advice, /^Look at that service and its log/);
  assert.doesNotMatch(`${verdict} ${work?.text}`, /still gets traffic/);
});

Deno.test("if one of two lists has a kept server down, only the other is said to send it traffic", () => {
  const retained = "because no server is healthy";
  const { work } = reportWith({
    balancers: [DOWN],
    checks: [{ name: "http", isCritical: true, output: "", since: "" }],
    traffic: {
      getsTraffic: true,
      obstacle: "check",
      retained,
      lists: ["web", "nginx"],
    },
  });
  assert.equal(
    work?.text,
    `Only plug-in nginx may still send it traffic, ${retained}`,
  );
});

Deno.test("a silent member whose service port answers is not said to be down", () => {
  const causeWith = (more: { readonly portAnswers?: true }) =>
    reportWith({
      observations: new Map([["lb", ALIVE]]),
      testResults: new Map([["x", {
        shortMs: undefined,
        longMs: undefined,
        stream: "failed",
      }]]),
      traffic: { getsTraffic: false, obstacle: "gone", lists: [], ...more },
    }).cause;
  assert.equal(causeWith({}), "silent");
  assert.equal(causeWith({ portAnswers: true }), "gossipBlocked");
});

Deno.test("a crash explains more than the verdict of a balancer", () => {
  const { cause, work } = reportWith({
    balancers: [DOWN],
    observations: new Map([["lb", ALIVE]]),
    testResults: new Map([["x", {
      shortMs: undefined,
      longMs: undefined,
      stream: "refused",
    }]]),
  });
  assert.equal(cause, "crashed");
  assert.match(work?.text ?? "", /HAProxy has x DOWN/);
});

Deno.test("ReportedFindings takes only findings, and only those of others", () => {
  const { agent: _, ...note } = DOWN;
  const notes = [null, { ...note, level: "odd" }, { ...note, agent: "forged" }];
  const told = new ReportedFindings("self");
  for (const from of ["self", "lb"]) {
    told.add(from, utf8Bytes(JSON.stringify([1, { notes }])));
  }
  assert.deepEqual(told.all, [DOWN]);
});

Deno.test("a list that is not in step comes first, and is not said to have the member", () => {
  const text = "the list is not in step: nginx does not run";
  const { verdict, work } = reportWith({
    balancers: [{ ...DOWN, level: "warn", text }],
  });
  assert.equal(
    verdict,
    `The agent of x answers, but ${text} (plug-in web at lb)`,
  );
  assert.equal(work?.text, "");
});

Deno.test("a member is healthy only if it gets traffic, or is not meant to", () => {
  const causeOf = (traffic: Partial<DiagnosisInput["traffic"]>) =>
    reportWith({ traffic: { getsTraffic: false, lists: [], ...traffic } })
      .cause;
  assert.equal(causeOf({ obstacle: "port" }), "noPort");
  assert.equal(causeOf({ obstacle: "unreachable" }), "unreachable");
  assert.equal(
    causeOf({ getsTraffic: true, emptyLists: ["web"] }),
    "unselected",
  );
  assert.equal(causeOf({ obstacle: "weight" }), "healthy");
  assert.equal(causeOf({ obstacle: "standby" }), "healthy");
  const { cause, work } = reportWith({
    traffic: { getsTraffic: true, lists: [], emptyLists: [] },
  });
  assert.deepEqual(
    [cause, work?.text],
    ["healthy", "No load balancer at lb selects it"],
  );
});

Deno.test("the verdict says that this agent has lately taken the member out", () => {
  const facts = [{
    kind: FactKind.unreachable,
    firstAgoMs: 80_000,
    lastAgoMs: 20_000,
    count: 3,
    other: "",
    value: 0,
  }];
  const { verdict, blamed } = reportWith({
    observations: new Map([["lb", { ...ALIVE, facts }], ["x", ALIVE]]),
  });
  assert.equal(
    verdict,
    "x answers now, but lb removed it from its server lists as unreachable 3 times, last 20 s ago",
  );
  assert.deepEqual(blamed, []);
});

Deno.test("a drain comes first, without a promise that the balancer has got it", () => {
  const { cause, also, verdict } = reportWith({
    traffic: { getsTraffic: false, obstacle: "drain", lists: [] },
    balancers: [{ ...DOWN, level: "warn", text: "the list is not in step" }],
  });
  assert.deepEqual([cause, also?.[0]?.cause], ["drained", "notInStep"]);
  assert.equal(verdict, "x should get no traffic: it is drained");
});

Deno.test("a finding that stands alone begins a sentence", () => {
  const { work } = reportWith({
    observations: new Map([["lb", { ...ALIVE, state: "dead" }]]),
    testResults: new Map([["x", {
      shortMs: undefined,
      longMs: undefined,
      stream: "refused",
    }]]),
    balancers: [{ ...DOWN, level: "warn", text: "the list is not in step" }],
  });
  assert.equal(work?.text, "The list is not in step (plug-in web at lb)");
});

Deno.test("a member of a cache pool keeps its traffic in spite of a drain", () => {
  const text = "the cache pool retains it";
  const { cause, verdict, advice, work } = reportWith({
    traffic: { getsTraffic: false, obstacle: "drain", lists: [] },
    balancers: [{ ...UP, text, isPool: true }],
  });
  assert.equal(cause, "held");
  assert.equal(verdict, "x still gets traffic, although it is drained");
  assert.match(advice, /^A cache pool ignores drains/);
  assert.deepEqual(work, {
    gets_work: true,
    lists: [],
    text: "The cache pool retains it (plug-in web at lb2)",
  });
});

Deno.test("the advice for a member of a pool covers the other lists", () => {
  const agent = "lb";
  const pool = { ...UP, agent, plugin: "cache", isPool: true } as const;
  const adviceWith = (
    idleLists: string[],
    ...balancers: AgentFinding[]
  ): string =>
    reportWith({
      traffic: { getsTraffic: false, obstacle: "drain", lists: [], idleLists },
      balancers,
    }).advice;
  assert.match(adviceWith([], pool), /force-leave -prune x/);
  const both = adviceWith(["web"], pool);
  assert.match(both, /no new traffic \(plug-in web at lb\)\. .*drain -undo x/);
  assert.doesNotMatch(both, /force-leave/);
  const behind = { ...UP, agent, plugin: "web", level: "warn" } as const;
  assert.doesNotMatch(adviceWith(["web"], pool, behind), /no new traffic/);
  // This agent does not know the other lists of the pool's agent.
  assert.doesNotMatch(adviceWith([], { ...pool, agent: "lb2" }), /force-leave/);
});

Deno.test("a member gets no traffic only if every load balancer has answered", () => {
  for (const obstacle of ["drain", "port", "unreachable", "weight"] as const) {
    const textWith = (...liveBalancers: string[]) => {
      const traffic = { getsTraffic: false, obstacle, lists: [] };
      const { verdict, work } = reportWith({ traffic, liveBalancers });
      return `${verdict}. ${work?.text}`;
    };
    assert.match(textWith("lb"), /gets no traffic/);
    assert.match(textWith("lb", "lb2"), /should get no traffic/);
    assert.doesNotMatch(textWith("lb", "lb2"), /gets no traffic/);
  }
});
