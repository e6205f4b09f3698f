/** What `serf why` says of a member that is reached: whether it gets traffic, and why not. */

import assert from "node:assert/strict";
import type { Testimony } from "../../lib/facts/observations.ts";
import { reportOf } from "../../lib/parts/why/report.ts";
import {
  type DescribedTraffic,
  type FailingCheck,
  trafficReport,
  trafficText,
} from "../../lib/views/traffic_text.ts";

const ALIVE: Testimony = {
  state: "alive",
  live: 2,
  known: 2,
  facts: [],
  tallies: [],
  lost: [],
  back: [],
};
const WORKS: DescribedTraffic = { getsTraffic: true, lists: [] };
const IDLE: DescribedTraffic = { getsTraffic: false, lists: [] };

const WEB: FailingCheck = {
  name: "web",
  isCritical: true,
  output: "HTTP 500\nmore",
  since: "08:46 UTC",
};
const DISK: FailingCheck = {
  name: "disk",
  isCritical: false,
  output: "95% full",
  since: "14:02 UTC",
};
const KEPT =
  "because no server is healthy (check critical, port answers), until one is healthy";
const FLAPPING =
  "failed its checks 3 times within 10 min, and stays out until it has been healthy for 1 min";

function whyOf(
  traffic?: DescribedTraffic,
  ...checks: readonly FailingCheck[]
) {
  return reportOf({
    subject: "x",
    originator: "a",
    observations: new Map([["a", ALIVE], ["x", ALIVE]]),
    testResults: new Map([["x", {
      shortMs: 1,
      longMs: 1,
      stream: "answered",
    }]]),
    checks,
    traffic,
  });
}

function verdictOf(...given: Parameters<typeof whyOf>): string {
  const { cause, verdict, certain } = whyOf(...given);
  return `${certain ? "" : "maybe "}${cause}: ${verdict}`;
}

Deno.test("serf why says whether a member whose check fails gets traffic", () => {
  const failed = 'its check web has failed since 08:46 UTC, with "HTTP 500"';
  const check = { ...IDLE, obstacle: "check" } as const;
  assert.equal(
    verdictOf(check, WEB),
    `checkFails: x gets no traffic: ${failed}`,
  );
  assert.equal(
    verdictOf({ ...check, flapping: FLAPPING }, WEB),
    `checkFails: x gets no traffic: ${failed}; it ${FLAPPING}`,
  );
  assert.equal(
    verdictOf({ ...check, getsTraffic: true, retained: KEPT }, WEB),
    `held: x still gets traffic, although ${failed}. The server lists retain it ${KEPT}`,
  );
  assert.equal(
    verdictOf(WORKS, { ...WEB, name: "login", service: "admin", output: "" }),
    "checkFails: x gets no traffic for admin: its check login has failed since 08:46 UTC",
  );
});

Deno.test("serf why does not say that a check has failed which is healthy again", () => {
  const check = { ...IDLE, obstacle: "check" } as const;
  assert.equal(
    verdictOf(check, { ...WEB, heldUntil: "09:00 UTC" }),
    "checkFails: x gets no traffic: its check web, which passes now, " +
      "counts as failed until 09:00 UTC, because it kept failing",
  );
  assert.match(
    whyOf(check, { ...WEB, heldUntil: "09:00 UTC" }).advice,
    /^Nothing to repair now/,
  );
});

Deno.test("serf why says that a failed deploy has left a member drained", () => {
  const drainReason = "rollout deploy did not succeed";
  const drained = { ...IDLE, obstacle: "drain", drainReason } as const;
  assert.equal(
    verdictOf(drained, WEB),
    `drained: x gets no traffic: a failed deploy has left it drained (${drainReason}); ` +
      'its check web has failed since 08:46 UTC, with "HTTP 500"',
  );
  assert.match(whyOf(drained).advice, /^Deploy a release that works/);
});

Deno.test("serf why tells drains, flapping and warnings apart", () => {
  assert.equal(
    verdictOf({ ...IDLE, obstacle: "drain", drainsSince: "08:40 UTC" }),
    "drained: x gets no traffic: it has been drained since 08:40 UTC",
  );
  assert.match(
    verdictOf({ ...IDLE, obstacle: "drain" }, WEB),
    /it is drained; its check web has failed/,
  );
  const flaps = { ...IDLE, obstacle: "flapping", flapping: FLAPPING } as const;
  assert.equal(
    verdictOf({ ...flaps, until: "08:51 UTC" }, DISK),
    `flaps: x is healthy again, but it ${FLAPPING} (08:51 UTC)`,
  );
  assert.equal(
    verdictOf(WORKS, DISK),
    'checkWarns: x is up, but its check disk has warned since 14:02 UTC, with "95% full"',
  );
  assert.equal(verdictOf(WORKS), "healthy: x is healthy");
  assert.equal(verdictOf(), "healthy: x is healthy");
});

Deno.test("trafficText() ends a sentence about the trouble of a member", () => {
  const check = { ...IDLE, obstacle: "check" } as const;
  assert.equal(trafficText(check), "it gets no traffic");
  assert.equal(
    trafficText({ ...check, getsTraffic: true, retained: KEPT }),
    `it still gets traffic ${KEPT}`,
  );
  assert.equal(trafficText(WORKS), "it gets traffic");
});

Deno.test("the report has what the verdict does not say", () => {
  const crashed = {
    ...WORKS,
    obstacle: "gone",
    retained: KEPT,
  } as const;
  assert.deepEqual(trafficReport(crashed, "crashed"), {
    gets_work: true,
    lists: [],
    text: `It still gets traffic ${KEPT}`,
  });
  const one = trafficReport({ ...WORKS, lists: ["haproxy"] }, "healthy");
  assert.equal(one.text, "Plug-in haproxy has it in its server list");
  const lists = ["haproxy", "nginx"];
  assert.equal(
    trafficReport({ ...crashed, lists }, "held").text,
    "Plug-ins haproxy, nginx have it in their server lists",
  );
  assert.equal(trafficReport(WORKS, "healthy").text, "");
});

Deno.test("serf why knows a server that only a list remembers", () => {
  const { verdict, work } = reportOf({
    subject: "x",
    originator: "a",
    observations: new Map([["a", { ...ALIVE, state: "none" }]]),
    testResults: new Map(),
    checks: [],
    traffic: {
      getsTraffic: true,
      obstacle: "gone",
      retained: KEPT,
      lists: ["web"],
    },
  });
  assert.match(
    verdict,
    /^x is not in contact with this agent, but is still recorded in this agent's server lists/,
  );
  assert.equal(
    work?.text,
    `It still gets traffic ${KEPT}; plug-in web has it in its server list`,
  );
});
